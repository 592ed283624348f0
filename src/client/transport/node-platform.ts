/** What a client needs of Node. */
import { nodeClock, nodeHeed, nodeMd5, nodeRandom, nodeSockets, nodeWarn } from './node-socket.ts';
import { nodeTracing } from './node-tracing.ts';

export const NODE_PLATFORM = {
  sockets: nodeSockets,
  clock: nodeClock,
  random: nodeRandom,
  md5: nodeMd5,
  coordination: 'owner',
  heed: nodeHeed,
  warn: nodeWarn,
  tracing: nodeTracing,
} as const;
