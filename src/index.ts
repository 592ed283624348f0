/**
 * `coterie`: a node inside any Node.js program. Here the composition in `src/node` gets its real
 * adapters: time, chance, disk and network.
 */
import './adapters/bundle-warning.ts';
import { totalmem } from 'node:os';
import { openCredentials } from './adapters/credentials.ts';
import { lockDataDirectory } from './adapters/data-lock.ts';
import { luaEngine } from './adapters/lua/lua-engine.ts';
import { pinoTrace } from './adapters/pino-trace.ts';
import { containerBytes, heapLimitBytes, residentBytes } from './adapters/process-memory.ts';
import { nodeDigest } from './adapters/node-digest.ts';
import { once } from './adapters/once.ts';
import { isWildcard } from './adapters/strangers.ts';
import { loopBusyMs, systemClock } from './adapters/system-clock.ts';
import { systemRandom } from './adapters/system-random.ts';
import { openWsLinks } from './adapters/ws-links.ts';
import type { WsLinks } from './adapters/ws-links.ts';
import { openAdmin } from './server/admin.ts';
import type { Client } from './client/api/client.ts';
import { clientOver } from './client/direct-transport.ts';
import { Stamps } from './client/api/stamps.ts';
import { FEATURES } from './core/ring/features.ts';
import type { NodeId } from './core/base/ids.ts';
import { VERSION } from './core/base/version.ts';
import { isPartitionCount } from './core/ring/ring.ts';
import { claimDataDirectory, claimOf } from './server/data-directory.ts';
import { exitWith, unlockAfterWriting } from './server/ending.ts';
import { storyCommands } from './inspector/story-commands.ts';
import { faultCommands } from './inspector/fault-commands.ts';
import { Faults } from './inspector/faults.ts';
import type { KnownSites } from './inspector/faults.ts';
import { createInspector } from './inspector/inspector.ts';
import type { Inspector } from './inspector/inspector.ts';
import { pipedLinks } from './inspector/peer-pipes.ts';
import { RECORDER_LIMITS } from './inspector/recorder/recorder.ts';
import { hostsOf, isLoopback, parseListen } from './server/listen.ts';
import { logMemory } from './server/memory.ts';
import { accessBy } from './node/clients/client-api/client-access.ts';
import type { Config } from './node/runtime/config/config.ts';
import type { NodeOptions } from './server/node-options.ts';
import { Node } from './node/node.ts';
import type { NodeParts } from './node/compose/node-parts.ts';
import { configWith } from './node/runtime/config/settings.ts';
import { parsePrefixDefaults } from './node/requests/coordinator/prefix-defaults.ts';
import { Incidents } from './node/runtime/telemetry/incidents.ts';
import { rateLimitedTrace } from './node/runtime/telemetry/log-rate.ts';
import type { Status } from './node/runtime/telemetry/status.ts';
import { doubtsOfOptions, readOptions } from './server/option-values.ts';
import type { Clock } from './ports/clock.ts';
import type { SecurityFiles } from './ports/credentials.ts';
import type { Links } from './ports/links.ts';
import type { Storage } from './ports/storage.ts';
import { openRedis, redisAddressOf } from './server/redis.ts';
import type { RedisListener } from './server/redis.ts';
import { chromiumNote, reloadNote } from './server/security-notes.ts';
import { warnOfPartitions, warnOfSettled } from './server/settled-settings.ts';
import { openStorage, readStored } from './server/storage.ts';
import { withHomeSite } from './server/strong-prefixes.ts';
import { planStrongStart, runStrongStart } from './server/strong-start.ts';
import { startTemporary } from './server/temporary-node.ts';
import type { TemporaryNodeOptions } from './server/temporary-node.ts';

export { CoterieError } from './core/base/errors.ts';
export { DataDirectoryError } from './adapters/data-lock.ts';
export type { NodeOptions } from './server/node-options.ts';
export type { TemporaryNodeOptions } from './server/temporary-node.ts';
export type { NodeStatus, Status } from './node/runtime/telemetry/status.ts';
export type { SecurityFiles } from './ports/credentials.ts';

export type RunningNode = {
  readonly id: string;
  /** Where it listens: `ws://host:port`. */
  readonly url: string;
  /** The inspector's address for browsers; undefined without an admin listener. */
  readonly inspectorUrl: string | undefined;
  /** `redis://host:port`, or `rediss://…` with TLS; undefined without the option `redis`. */
  readonly redisUrl: string | undefined;
  /** What the node knows of the cluster and itself. */
  status(): Status;
  /** The client API on this node, without a socket. */
  client(): Client;
  /** Reads the files of `security` again. Throws RangeError, and changes nothing, if one is invalid. */
  reload(): void;
  /** Finishes requests in flight, commits buffered writes, and closes. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
};

/**
 * Starts a node. Without `bootstrap` and `seeds`, an empty `dataDir` founds a cluster of this one
 * node. Throws RangeError for invalid options, DataDirectoryError if the directory is in use or
 * belongs to another node or cluster, and the system's error if it cannot listen on the address.
 */
export const startNode = async (
  given: NodeOptions | TemporaryNodeOptions,
): Promise<RunningNode> => {
  if (given.temporary === true) return startTemporary(given, startNode);
  const options = readOptions(given);
  const { host, port } = parseListen(options.listen ?? '127.0.0.1:0');
  const { security = {} } = options;
  const credentials = openCredentials(security);
  const doors = isLoopback(host) ? [] : openDoors(security);
  if (doors.length > 0 && options.insecure !== true) {
    throw new RangeError(`listen: beyond loopback on ${host} ${doors.join('; ')}; or say insecure`);
  }
  const redisAddress = redisAddressOf(options);
  const { n = 3, partitions = 256, clusterName = 'coterie', seeds = [] } = options;
  if (!Number.isInteger(n) || n < 1 || n > 16) throw new RangeError(`n must be 1-16, found ${n}`);
  if (!isPartitionCount(partitions)) {
    throw new RangeError(`partitions must be a power of two up to 65536, found ${partitions}`);
  }
  const claim = claimOf(options);
  const budgetBytes = Number(options.memory ?? 0);
  const config = configWith(options.config ?? {}, budgetBytes);
  const prefixDefaults = parsePrefixDefaults(options.defaults ?? []);
  const unlock = lockDataDirectory(options.dataDir);
  let storage: Storage | undefined;
  let links: WsLinks | undefined;
  let redis: RedisListener | undefined;
  try {
    storage = openStorage(options.dataDir, config.replica.logBytes, options.readAhead === true);
    const opened = storage;
    const { id, founders } = claimDataDirectory(storage, claim);
    const strong = founders && withHomeSite(claim.strong, options.strongSite, founders);
    const log = pinoTrace(options.logLevel ?? 'info', { node: id }, options.logTo, () =>
      incidents.add('logLinesDropped'),
    );
    const sites: KnownSites = {
      names: () => node.ringView.sites().map(({ site }) => site.name),
      siteOf: (each) => node.ringView.siteNameOf(each as NodeId),
    };
    const faults = faultsOf(id, options, sites);
    const inspector = inspectorOf(id, options, faults, config);
    const spared = rateLimitedTrace(log, systemClock);
    const trace = inspector?.recorder.listening(spared) ?? spared;
    const incidents: Incidents = new Incidents(systemClock, trace);
    const refusedHost = (name: string): void => incidents.refusedHost(name);
    const tls = credentials.tls();
    links = await openWsLinks({
      host,
      port,
      limits: config.links,
      tls,
      origins: options.origins,
      pageOrigins: () => credentials.issuers().origins,
      crowded: (how) => incidents.add(how),
      refusedOrigin: (origin) => incidents.refusedOrigin(origin),
      refusedHost,
      failed: (path, error) =>
        trace.log('error', 'node.http-failed', { path, error: String(error) }),
      dialCrashed: (remote, error) =>
        trace.log('error', 'peer.dial-crashed', { remote, error: String(error) }),
      ...hostsOf(host, options),
    });
    const { renewTls, checkOrigins } = links;
    const url = links.address();
    trace.log('info', 'node.starting', { version: VERSION });
    if (options.advertise === undefined && isWildcard(host)) {
      trace.log('warn', 'advertise.missing', {
        url,
        why: 'other machines cannot connect to this address: set advertise',
      });
    }
    if (founders !== undefined && claim.founders === undefined) {
      // Its directory may have been lost: then it would split the clients of its old cluster.
      trace.log('warn', 'cluster.new', {
        why: 'creating a new cluster: the data directory is empty, and neither seed nor bootstrap is set',
      });
    }
    const advertise = options.advertise ?? url;
    const certificateFault = (): string | undefined =>
      credentials.certificateFault(systemClock.wallMs(), advertise);
    let failedReload: string | false = false;
    const parts: NodeParts = {
      self: id,
      config,
      clock: faults?.clock() ?? systemClock,
      busyMs: loopBusyMs,
      memory: { budgetBytes, residentBytes },
      random: systemRandom,
      digest: nodeDigest,
      scripts: luaEngine(),
      storage: faults?.storage(storage) ?? storage,
      links: withSiteDelay(faults?.links(links) ?? links, id, sites, config.links.siteDelayMs),
      trace,
      logLevels: log.levels,
      incidents,
      commands: { ...faultCommands(id, faults), ...storyCommands(id, inspector?.recorder) },
      advertise,
      certificateFault,
      securityNotes: () => [failedReload, chromiumNote(id, options, credentials)],
      place: { site: options.site, zone: options.zone, weight: options.weight },
      watch: inspector?.recorder,
      seeds,
      stopping: options.stopping,
      featureSupport: { features: FEATURES, holdsFeatures: options.holdFeatures === true },
      logKeys: options.logKeys,
      actorHost: options.coordinators === 'xstate' ? 'stock' : 'light',
      peerTrust: {
        secrets: () => credentials.secrets(),
        certificates: security.tlsCa === undefined ? 'not-asked' : 'required',
      },
      admit:
        security.tokensFile === undefined
          ? undefined
          : accessBy(() => credentials.tokens(), { clock: systemClock, digest: nodeDigest }),
      signedTokens: credentials,
      prefixDefaults,
      founding: founders && { clusterName, n, partitions, founders, siteN: options.siteN, strong },
      isRestored: options.restored === true,
      failed: (reason, end) => {
        const whole = end === 'retired' ? `${reason}. ${wayBack(options.dataDir)}` : reason;
        // With `onFailure` the process goes on, and has the files open until it calls `stop`.
        if (options.onFailure !== undefined) return options.onFailure(whole, end);
        unlockAfterWriting(opened, unlock);
        exitWith(whole, end, opened);
      },
    };
    // It loads what the last life stored: trees, registers, what it knew of its peers.
    const node: Node = readStored(options.dataDir, () => new Node(parts));
    const strongStart = planStrongStart(node, id, claim.strong, options);
    warnOfSettled(node.ringView.inForce, id, options, trace);
    if (founders !== undefined) warnOfPartitions(node.ringView.inForce, trace);
    const limits = {
      heapBytes: heapLimitBytes(),
      containerBytes: containerBytes(),
      machineBytes: totalmem(),
    };
    logMemory(budgetBytes, config, limits, trace);
    for (const door of doors) trace.log('warn', 'security.open', { door });
    const warnOf = (doubts: readonly string[]): void => {
      for (const why of doubts) trace.log('warn', 'node.ambiguous-setting', { why });
    };
    warnOf([...doubtsOfOptions(options), ...credentials.doubts()]);
    const warnOfTls = (): void => {
      const why = certificateFault();
      if (why !== undefined) trace.log('warn', 'certificate.invalid', { why });
      const note = chromiumNote(id, options, credentials);
      if (note !== false) trace.log('warn', 'security.pages-blocked', { why: note });
    };
    warnOfTls();
    redis = redisAddress && (await openRedis(redisAddress, node, parts, tls));
    // The last step that may throw here: a node already started would go on without its caller.
    const admin = await openAdmin(
      options,
      node,
      storage,
      inspector,
      credentials,
      trace,
      refusedHost,
    );
    node.start();
    const clock = clockOfClients(node);
    const handler = handlerOf(node);
    const stop = once(async () => {
      await new Promise<void>((resolve) => node.stop(resolve));
      admin?.close();
      unlockAfterWriting(opened, unlock);
      await redis?.close();
    });
    const running: RunningNode = {
      id,
      url,
      inspectorUrl: admin?.inspectorUrl,
      redisUrl: redis?.url,
      status: () => node.status(),
      client: () => clientOver(handler, { clock, random: systemRandom }),
      reload: () => {
        try {
          credentials.reload();
          const renewed = credentials.tls();
          if (renewed !== undefined) renewTls(renewed);
        } catch (error) {
          failedReload = reloadNote(id, error as Error);
          trace.log('error', 'security.unchanged', { why: (error as Error).message });
          throw error;
        }
        failedReload = false;
        checkOrigins();
        node.clientPort.checkTokens();
        redis?.reload(credentials.tls());
        trace.log('info', 'security.reloaded');
        warnOf(credentials.doubts());
        warnOfTls();
      },
      stop,
      [Symbol.asyncDispose]: stop,
    };
    // This is not awaited, since `stop` closes a started node, and the `catch` below must not.
    return runStrongStart(node, strongStart, trace).then(
      () => running,
      (error: unknown) => stop().then(() => Promise.reject(error)),
    );
  } catch (error) {
    void redis?.close();
    links?.close(() => undefined);
    storage?.close(() => undefined);
    unlock();
    throw error;
  }
};

/** A client in this process has no other node to ask, so once this one stops it need not retry. */
const handlerOf = (node: Node): Node['handler'] => ({
  ...node.handler,
  handle: (request, reply, deadline) => {
    const hear: typeof reply = (answer) => {
      const isLast = node.state === 'draining' || node.state === 'stopped';
      if (answer.type !== 'failed' || !isLast) return reply(answer);
      reply({ ...answer, details: { ...answer.details, retryable: false } });
    };
    node.handler.handle(request, hear, deadline);
  },
});

/** As clients with a connection do, those in this process date their writes by the nodes' time. */
const clockOfClients = (node: Node): Clock => {
  const stamps = new Stamps(systemClock);
  const wallMs = (): number => {
    stamps.heard(node.agreedMs());
    return stamps.nowMs();
  };
  return { ...systemClock, wallMs };
};

/** Faults are allowed only if the inspector's page cannot be reached from other machines. */
const faultsOf = (
  self: NodeId,
  { faults, admin }: NodeOptions,
  sites: KnownSites,
): Faults | undefined => {
  if (faults === undefined) return undefined;
  if (admin === undefined || admin === 'off' || !isLoopback(parseListen(admin, 'admin').host)) {
    throw new RangeError('allow-faults: only with an admin listener on loopback');
  }
  return new Faults(self, systemClock, faults === 'allowed' ? undefined : faults, sites);
};

const withSiteDelay = (
  links: Links,
  self: NodeId,
  { siteOf }: KnownSites,
  delayMs: number,
): Links => {
  if (delayMs === 0) return links;
  const delayMsOf = (peer: string): number => {
    const [ours, theirs] = [siteOf(self), siteOf(peer)];
    return ours === undefined || theirs === undefined || ours === theirs ? 0 : delayMs;
  };
  return pipedLinks(links, { clock: systemClock, delayMsOf });
};

const inspectorOf = (
  self: NodeId,
  options: NodeOptions,
  faults: Faults | undefined,
  { slowRequestMs }: Config,
): Inspector | undefined =>
  options.admin === undefined || options.admin === 'off'
    ? undefined
    : createInspector({
        self,
        clock: systemClock,
        random: systemRandom,
        values: options.showValues === true ? 'shown' : 'hidden',
        // Every request that the log calls slow has a story.
        limits: { slowMs: Math.min(RECORDER_LIMITS.slowMs, slowRequestMs) },
        faults,
      });

/** What strangers could do on an address beyond loopback, and the option that prevents it. */
const openDoors = ({ tlsCa, secretFile, tokensFile }: SecurityFiles): readonly string[] => [
  ...(tlsCa === undefined && secretFile === undefined
    ? ['any program could join as a node: give secretFile or tls.ca']
    : []),
  ...(tokensFile === undefined ? ['anyone could read and write: give tokensFile'] : []),
];

/** Only a person should delete what a node holds. */
const wayBack = (dataDir: string): string =>
  `To use this machine again: empty ${dataDir}, start the node with another --id and with --seed, ` +
  'then let it in: coterie node join <the new id>';
