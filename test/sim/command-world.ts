/** Runs the code of `coterie backup` and `coterie restore`, with real clients, in a simulated world. */
import * as assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { ownersOf } from '../../src/cli/admin/ring.ts';
import type { ClusterAccess } from '../../src/cli/backup/cluster-access.ts';
import { Copier } from '../../src/cli/backup/copier.ts';
import { rowsIn } from '../../src/cli/backup/holder.ts';
import type { Entries, RecordFiles, Written } from '../../src/cli/backup/records-writer.ts';
import { Batches } from '../../src/cli/backup/restore-batches.ts';
import type { Batch } from '../../src/cli/backup/restore-batches.ts';
import { Delivery } from '../../src/cli/backup/restore-delivery.ts';
import { Merge } from '../../src/cli/backup/restore-merge.ts';
import { RestoreNodes, reasonOf, restorePlanOf } from '../../src/cli/backup/restore-nodes.ts';
import { Sources } from '../../src/cli/backup/sources.ts';
import { strongTestOf } from '../../src/cli/backup/strong-keys.ts';
import { Progress } from '../../src/cli/shared/progress.ts';
import { SendWindow } from '../../src/cli/shared/send-window.ts';
import type { Client } from '../../src/client/api/client.ts';
import { connectOn } from '../../src/client/api/connect.ts';
import type { BackupRow } from '../../src/core/backup/backup.ts';
import type { CoterieError } from '../../src/core/base/errors.ts';
import type { Key } from '../../src/core/base/ids.ts';
import type { RecordOfKey } from '../../src/core/record/record.ts';
import { positionOf } from '../../src/core/ring/position.ts';
import { recordThroughLog } from '../../src/node/storage/log/write-log.ts';
import { decodeStored, recordKey } from '../../src/node/storage/rows/stored.ts';
import type { Connection, ConnectionEvents } from '../../src/ports/links.ts';
import type { Random } from '../../src/ports/random.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { PARTITIONS } from '../../src/sim/world/world.ts';
import type { Host, World } from '../../src/sim/world/world.ts';

export type Backup = { readonly rows: readonly BackupRow[]; readonly skipped: readonly string[] };

const TIMEOUT_MS = 2000;
const COMMAND_MS_MAX = 300_000;
const BROKEN = 1006;

/** The machine on which an operator runs commands. */
export class CommandHost {
  /** No frame passes between this machine and these hosts. */
  readonly cutFrom: Set<Host> = new Set();
  /** A frame takes a random time up to this. */
  delayMsMax = 1;
  /** All that this machine sends and receives shares one link of this rate. */
  bytesPerMs = Infinity;
  /** Stories delay or fail an admin command for one node here, before it is sent. */
  before: (node: string, command: string) => unknown = () => undefined;
  readonly clock: LifeClock;
  readonly #world: World;
  readonly #random: Random;
  readonly #hangUps = new Map<() => void, Host>();
  #linkFreeAtMs = 0;

  constructor(world: World) {
    this.#world = world;
    this.#random = world.random('commands');
    this.clock = new LifeClock(world.clock);
    world.observe((event) => {
      if (event.type !== 'died') return;
      for (const [hangUp, host] of this.#hangUps) if (host === event.host) hangUp();
    });
  }

  /**
   * Runs the world until `task` ends. All promises settle between two of the world's steps, so real
   * time has no part in their order.
   */
  async run<T>(host: Host, task: (access: ClusterAccess) => Promise<T>): Promise<T> {
    const { clock } = this.#world;
    const deadlineMs = clock.nowMs + COMMAND_MS_MAX;
    const client = this.#connect(host.address);
    const result = task({ client, clock: this.clock, reach: this.#reach });
    const ended = result.finally(() => client.close('now'));
    let hasEnded = false;
    void Promise.allSettled([ended]).then(() => (hasEnded = true));
    for (;;) {
      await nextTurn();
      if (hasEnded) return ended;
      assert.ok(clock.step() && clock.nowMs < deadlineMs, 'the command never ends');
    }
  }

  readonly #reach: ClusterAccess['reach'] = async (cluster, { id }) => {
    const client = this.#connect(this.#world.hostOf(id).address, { cluster, node: id });
    const admin = client.admin.bind(client);
    client.admin = async (command, args, options) => {
      await this.before(id, command);
      return admin(command, args, options);
    };
    try {
      await client.status();
      return { client };
    } catch (error) {
      await client.close('now');
      return { unreachable: reasonOf(error as CoterieError) };
    }
  };

  #connect(address: string, meant = {}): Client {
    const ports = { sockets: this, clock: this.clock, random: this.#random, md5: nodeDigest.md5 };
    const options = { timeoutMs: TIMEOUT_MS, addresses: 'given', quorumRetriesMax: 1 } as const;
    return connectOn({ ...ports, coordination: 'server' }, address, { ...options, ...meant });
  }

  /** As in TCP, frames keep their order, and wait for the end of a cut. */
  dial(address: string, client: ConnectionEvents): Pick<Connection, 'send' | 'close'> {
    const host = this.#world.hosts.find((each) => each.address === address)!;
    const [toNode, toClient] = [this.#wayTo(host), this.#wayTo(host)];
    const { node } = host;
    let session: ConnectionEvents | undefined;
    let isOpen = true;
    const hangUp = (code = BROKEN, reason = ''): void => {
      if (!this.#hangUps.delete(hangUp)) return;
      toNode(() => {
        if (host.node === node) session?.closed(code, reason);
        session = undefined;
      });
      toClient(() => {
        if (isOpen) client.closed(code, reason);
        isOpen = false;
      });
    };
    this.#hangUps.set(hangUp, host);
    toNode(() => {
      if (node === undefined || host.node !== node || node.state === 'stopped') return hangUp();
      toClient(() => isOpen && client.opened());
      session = node.clientPort.accept({
        remote: 'command',
        send: (frame) => {
          const copy = new Uint8Array(frame);
          toClient(() => isOpen && client.received(copy), this.#sendingMs(copy));
        },
        greeted: () => undefined,
        bufferedBytes: () => 0,
        close: hangUp,
        terminate: hangUp,
      });
    });
    return {
      send: (frame) =>
        toNode(() => host.node === node && session?.received(frame), this.#sendingMs(frame)),
      close: () => {
        isOpen = false;
        hangUp();
      },
    };
  }

  #sendingMs({ length }: Uint8Array): number {
    const nowMs = this.clock.monotonicMs();
    this.#linkFreeAtMs = Math.max(nowMs, this.#linkFreeAtMs) + length / this.bytesPerMs;
    return this.#linkFreeAtMs - nowMs;
  }

  #wayTo(host: Host): (arrival: () => unknown, sendingMs?: number) => void {
    const arrivals: (() => unknown)[] = [];
    const next = (): unknown =>
      this.cutFrom.has(host) ? this.clock.setTimeout(next, 200) : arrivals.shift()!();
    return (arrival, sendingMs = 0) => {
      arrivals.push(arrival);
      this.clock.setTimeout(next, sendingMs + this.delayMsMax * this.#random.fraction());
    };
  }
}

async function* eachOf<T>(items: readonly T[]): AsyncGenerator<T> {
  yield* items;
}

const filesIn = (memory: Map<string, (readonly BackupRow[])[]>): RecordFiles => {
  const write = async (file: string, pages: AsyncIterable<Entries>): Promise<Written> => {
    const batches: (readonly BackupRow[])[] = [];
    for await (const page of pages) batches.push(rowsIn(page));
    memory.set(file, batches);
    return { records: batches.flat().length, bytes: 0, sha256: '' };
  };
  return { write, rewrite: (file, change) => write(file, change(eachOf(memory.get(file)!))) };
};

/** Takes a backup into memory. It rejects where the command fails. */
export const backUp = async (
  access: ClusterAccess,
  partitions: readonly number[] = Array.from({ length: PARTITIONS }, (_, at) => at),
): Promise<Backup> => {
  const memory = new Map<string, (readonly BackupRow[])[]>();
  const sources = new Sources(access, () => undefined);
  await sources.open();
  const ports = { clock: access.clock, files: filesIn(memory) };
  const copier = new Copier(ports, sources, partitions, { json: true });
  await copier.run().finally(() => sources.close());
  const rows = copier.files.flatMap(({ file }) => memory.get(file)!.flat());
  return { rows, skipped: [...sources.skipped].toSorted() };
};

type Listeners = {
  readonly refuse?: (key: Key, reason: string) => void;
  readonly delivered?: (batch: Batch) => void;
};

/** Restores `rows`. It rejects where the command fails, and by default if a key is refused. */
export const restore = async (
  access: ClusterAccess,
  rows: readonly BackupRow[],
  {
    refuse = (key, reason) => assert.fail(`${key} is refused: ${reason}`),
    delivered,
  }: Listeners = {},
): Promise<Merge> => {
  const { client, clock } = access;
  const ring = await ownersOf(client);
  const window = new SendWindow(clock, TIMEOUT_MS);
  const batches = new Batches(ring.partitions, await strongTestOf(client), window);
  const nodes = new RestoreNodes(access, window, undefined);
  const delivery = new Delivery(nodes, clock, ring, await restorePlanOf(client), TIMEOUT_MS);
  const deliver = delivery.deliver.bind(delivery);
  delivery.deliver = async (batch) => {
    const outcome = await deliver(batch);
    if (outcome.type === 'delivered') delivered?.(batch);
    return outcome;
  };
  const source = { batches: () => eachOf([{ rows, read: rows.length }]), refuse };
  const merge = new Merge(source, delivery, new Progress('records', rows.length, false));
  await nodes.open();
  await merge.run(batches).finally(() => nodes.close());
  return merge;
};

/** What a power loss would leave of `key` on that host. */
export const onDisk = (world: World, { disk }: Host, key: Key): RecordOfKey | undefined => {
  const name = recordKey(world.partitionOf(key), positionOf(nodeDigest.md5, key), key);
  const row = recordThroughLog(disk.platter, nodeDigest, name);
  const stored = row && decodeStored(nodeDigest, row, name);
  assert.ok(stored !== 'corrupt');
  return stored?.record;
};
