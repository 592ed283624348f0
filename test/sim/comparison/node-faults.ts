/** What can go wrong at one node. Each fault resolves once it has been undone. */
import type { Host } from '../../../src/sim/world/world.ts';
import type { Testbed } from '../latency/testbed.ts';

type Fault = (testbed: Testbed, host: Host) => Promise<unknown>;

/** It outlasts the last call's start by more than the default timeout. */
export const FAULT_MS = 8000;
const MIB = 2 ** 20;

/** `begin` returns the function that undoes the fault. */
const lasting =
  (begin: (testbed: Testbed, host: Host) => () => void, ms = FAULT_MS): Fault =>
  async (testbed, host) => {
    const end = begin(testbed, host);
    await testbed.sleep(ms);
    end();
  };

const ofDisk = (faults): Fault =>
  lasting((testbed, host) => {
    const usual = { ...host.disk.faults };
    Object.assign(host.disk.faults, faults);
    return () => {
      Object.assign(host.disk.faults, usual);
      if (host.node === undefined) testbed.start(host);
    };
  });

const pauses =
  (ms: number, everyMs: number): Fault =>
  async (testbed, { clock }) => {
    for (let atMs = 0; atMs < FAULT_MS; atMs += everyMs) {
      clock.pause(ms);
      await testbed.sleep(everyMs);
    }
  };

const dies = (how: 'kill' | 'power-loss', ms: number, { isWiped = false } = {}): Fault =>
  lasting((testbed, host) => {
    testbed.world.crash(host, how);
    if (isWiped) testbed.world.wipe(host);
    return () => testbed.start(host);
  }, ms);

export const restart: Fault = async (testbed, host) => {
  await new Promise((stopped) => testbed.world.stop(host, stopped));
  await testbed.sleep(500);
  testbed.start(host);
};

export const NODE_FAULTS = {
  'pauses of 150 ms': pauses(150, 1000),
  'a pause of 700 ms': pauses(700, FAULT_MS),
  'a freeze': pauses(FAULT_MS, FAULT_MS),
  'a CPU quota': pauses(80, 100),
  'a restart': restart,
  'a kill': dies('kill', 1000),
  'a power loss': dies('power-loss', FAULT_MS),
  'a wiped disk': dies('kill', 200, { isWiped: true }),
  'a slow disk': ofDisk({ commitMs: [150, 150] }),
  'a cold disk': ofDisk({ readMs: [2, 20] }),
  'a failing disk': ofDisk({ failing: true }),
  // The disk is below its floor, so it accepts only deletes.
  'a full disk': ofDisk({ freeBytes: 32 * MIB }),
  'a network partition': lasting(({ world }, host) => world.cutOff([host])),
  'a broken link': lasting(({ world: { network, hosts } }, { name }) => {
    network.cut(name, hosts[1].name);
    network.cut(hosts[1].name, name);
    return () => network.heal();
  }),
  'a slow link': lasting(({ world: { network } }, { name }) => {
    network.narrow(name, { bytesPerMs: 1000, delayMs: 30 });
    return () => network.heal();
  }),
  'reset connections': async ({ world }, { name }) => world.network.resetAllOf(name),
  'a clock 30 s ahead': lasting((_, { clock }) => {
    clock.skewMs = 30_000;
    return () => (clock.skewMs = 0);
  }),
  'stepping aside': lasting(({ world }, host) => {
    const request = { type: 'admin', command: 'node.aside', timeoutMs: 1000 };
    const order = (end) => world.ask(host, { ...request, args: { end } }, () => {});
    order(false);
    return () => order(true);
  }),
} as const satisfies Record<string, Fault>;
