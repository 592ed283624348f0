/** The status belongs to the client protocol. Layers that do not import `wire` get it here. */
export * from '../../../wire/status.ts';
