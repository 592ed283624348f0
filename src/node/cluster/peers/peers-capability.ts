/** Links to other nodes, why they fail, and what they tell of the time. */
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
    notes: () => [
      peers.outdated !== undefined && `the others refuse ${self}: ${peers.outdated}`,
      clockNote(self, clocks.aheadMs),
      certificateNote(self, certificateFault?.()),
      ...tlsRefusals().map((refusal) => tlsNote(self, refusal)),
      ...peers.routes.map((route) => routeNote(self, route)),
    ],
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
  `the certificate of ${self} is invalid: ${fault}; unless a proxy in front of ${self} shows ` +
    'another, give it a new one and reload it with `kill -HUP`';

const tlsNote = (self: NodeId, { address, node, reason }: TlsRefusal): string => {
  if (node === self) return `TLS refuses connections to ${self} at ${address} (${reason})`;
  return (
    `TLS refuses the link from ${self} to ${node ?? 'the seed'} at ${address} (${reason}): that ` +
    `node needs a valid certificate for this address, from an authority that ${self} trusts ` +
    '(NODE_EXTRA_CA_CERTS or --tls-ca)'
  );
};

const clockNote = (self: NodeId, aheadMs: number): string | false => {
  const way = aheadMs > 0 ? 'ahead of' : 'behind';
  return (
    aheadMs !== 0 &&
    `the clock of ${self} is ${ageText(Math.abs(aheadMs))} ${way} most others: set it`
  );
};

/** Says who answers at an address where a node of this cluster should be. */
const routeNote = (self: NodeId, { address, otherCluster, isUnproved }: Route): string | false => {
  if (isUnproved) {
    const advice = 'give all nodes the same cluster secret, and certificates of one CA';
    return `${address} and ${self} refuse each other: ${advice}`;
  }
  if (otherCluster === undefined) return false;
  const advice =
    'if that was founded by mistake, back it up, restore it here, and start its nodes on empty ' +
    'directories without --bootstrap';
  return `${address} is in another cluster, ${otherCluster}: ${advice}`;
};
