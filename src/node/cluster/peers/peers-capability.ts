/** Reports on the links to other nodes, their failures, and the peers' clocks. */
import { ageText } from '../../../core/base/age-text.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { PeerLoad } from '../../../core/load/admission.ts';
import type { TlsRefusal } from '../../../wire/status.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import { counter, gauge, total } from '../../runtime/telemetry/metric-kinds.ts';
import type { Deadlines } from './deadlines.ts';
import type { PeerClocks } from './peer-clocks.ts';
import type { Route } from './peer-route.ts';
import type { Peers } from './peers.ts';

type Dependencies = Pick<NodeBasics, 'self' | 'meters'> & {
  readonly advertise: string;
  readonly certificateFault?: (() => string | undefined) | undefined;
  readonly peers: Peers;
  readonly clocks: PeerClocks;
  readonly deadlines: Deadlines;
  readonly admission: { readonly told: PeerLoad | undefined };
};

export const peerLinks = ({
  self,
  meters,
  advertise,
  certificateFault,
  peers,
  clocks,
  deadlines,
  admission,
}: Dependencies): Capability => {
  let triedFault: string | undefined;
  // A proxy may show another certificate, so the node dials its own address to see what others see.
  const tryOwnAddress = (): void => {
    const fault = certificateFault?.();
    if (fault !== undefined && fault !== triedFault) peers.tryOwnAddress(advertise);
    triedFault = fault;
  };
  const tlsRefusals = (): readonly TlsRefusal[] =>
    peers.routes.flatMap(({ address, node: announced, tlsRefusal: reason }) => {
      const node = address === advertise ? self : announced;
      return reason === undefined ? [] : { address, ...(node !== undefined && { node }), reason };
    });
  return {
    on: { linksChanged: tryOwnAddress, housekeeping: tryOwnAddress },
    messages: {
      ping: (_, message, reply) =>
        reply({ ...clocks.answerTo(message), clockMs: deadlines.nowMs(), load: admission.told }),
      pong: (from, message) => {
        clocks.heard(from, message);
        if (message.clockMs !== undefined) deadlines.heard(from, message.clockMs);
      },
      late: (from, { clockMs }) => deadlines.heard(from, clockMs),
    },
    status: () => ({
      peerMailDropped: peers.dropped,
      shutOut: peers.isShutOut,
      tlsRefusals: tlsRefusals(),
    }),
    notes: () => ({
      'release-too-old':
        peers.outdated !== undefined &&
        `the other nodes refuse ${self}: ${peers.outdated}. Upgrade ${self}.`,
      'peer-too-old': [...new Set(peers.routes.map((route) => outdatedNote(self, route)))],
      'clock-skew': clockNote(self, clocks.aheadMs),
      'certificate-invalid': certificateNote(self, certificateFault?.()),
      'tls-refused': tlsRefusals().map((refusal) => tlsNote(self, refusal)),
      'peer-refused': peers.routes.map((route) => refusalNote(self, route)),
      'other-cluster': peers.routes.map((route) => otherClusterNote(self, route)),
    }),
    metrics: () => {
      // The answers arrive in time for the next scrape.
      for (const peer of peers.linked) peers.send(peer, clocks.question());
      return [
        total(
          'coterie_peer_mail_dropped_total',
          'Messages to peers that were dropped because the link was down or its send queue was full.',
          peers.dropped,
        ),
        counter(
          'coterie_peer_nonsense_total',
          'Invalid peer messages ignored, by subject.',
          [...meters.nonsense].map(([about, value]) => ({ labels: { about }, value })),
        ),
        gauge(
          'coterie_peer_clock_offset_seconds',
          "How far a peer's clock is ahead of this node's, measured at the previous scrape.",
          [...clocks.offsets(peers.linked)].map(([peer, ms]) => ({
            labels: { peer },
            value: ms / 1000,
          })),
        ),
      ];
    },
  };
};

const certificateNote = (self: NodeId, fault: string | undefined): string | false =>
  fault !== undefined &&
  `the certificate of ${self} is invalid: ${fault}. Replace it, and reload ${self} with ` +
    `\`kill -HUP\`. Ignore this if a proxy in front of ${self} presents another certificate.`;

const tlsNote = (self: NodeId, { address, node, reason }: TlsRefusal): string => {
  if (node === self) return `TLS refuses connections to ${self} at ${address} (${reason})`;
  return (
    `TLS refuses the link from ${self} to ${node ?? 'the seed'} at ${address} (${reason}). Give ` +
    `that node a valid certificate for this address, from an authority that ${self} trusts ` +
    '(NODE_EXTRA_CA_CERTS or --tls-ca).'
  );
};

const clockNote = (self: NodeId, aheadMs: number): string | false => {
  const way = aheadMs > 0 ? 'ahead of' : 'behind';
  return (
    aheadMs !== 0 &&
    `the clock of ${self} is ${ageText(Math.abs(aheadMs))} ${way} most others. Fix the time synchronisation on its machine.`
  );
};

const refusalNote = (self: NodeId, { address, isUnproved }: Route): string | false =>
  isUnproved &&
  `${address} and ${self} refuse each other: authentication failed. Give all nodes the same ` +
    'cluster secret, and certificates from the same CA.';

const outdatedNote = (self: NodeId, { outdated }: Route): string | false =>
  outdated !== undefined && `${self} refuses ${outdated.node}: ${outdated.reason}.`;

const otherClusterNote = (
  self: NodeId,
  { address, otherCluster, isUnproved }: Route,
): string | false =>
  !isUnproved &&
  otherCluster !== undefined &&
  `${address} is in another cluster, ${otherCluster}. Check the --seed, --bootstrap and --cluster ` +
    `of that node and of ${self}. If one was founded by mistake, see "A cluster bootstrapped ` +
    'twice" in the manual.';
