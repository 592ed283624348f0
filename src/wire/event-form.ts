/**
 * The binary form of a membership event. Events come in lists, so none can gain a field: one that
 * names a site or strong prefixes is a variant of its own, which only that feature allows (RULES B6).
 * The cluster's id comes from the creation event with its fields in this order.
 */
import { isStartId } from '../core/base/ids.ts';
import { isFeatureName } from '../core/ring/features.ts';
import { namesSite } from '../core/ring/members.ts';
import type { Founder, MembershipEvent, StrongPrefix } from '../core/ring/members.ts';
import { isSiteId, isSiteName } from '../core/ring/sites.ts';
import type { Site } from '../core/ring/sites.ts';
import {
  finite,
  key,
  list,
  node,
  object,
  oneOf,
  optional,
  text,
  textOf,
  uint,
  variants,
} from './binary.ts';
import type { Form } from './binary.ts';

export const start = textOf('a start id', isStartId);
export const features = list(textOf('a feature name', isFeatureName));
export const siteId = textOf('a site id', isSiteId);
export const siteName = textOf('a site name', isSiteName);

/** The events that exist both with and without a site. */
const EITHER: ReadonlySet<string> = new Set(['create', 'join', 'set-n']);
const SITED = ' with site';
const STRONG_CREATION = 'create with strong';

type Sited<Event> = Event extends { readonly type: infer Type extends 'create' | 'join' | 'set-n' }
  ? Omit<Event, 'type' | 'strong'> & { readonly type: `${Type}${typeof SITED}` }
  : never;
type Plain<Event> = Event extends { readonly type: 'create' | 'join' | 'set-n' }
  ? Omit<Event, 'site' | 'sites' | 'strong'>
  : Event;
type Creation = Extract<MembershipEvent, { readonly type: 'create' }>;
type WireEvent =
  | Plain<MembershipEvent>
  | Sited<MembershipEvent>
  | (Omit<Creation, 'type'> & { readonly type: typeof STRONG_CREATION });

const head = {
  lamport: uint,
  issuer: node,
  life: optional(start),
  sequence: uint,
  issuedAtMs: finite,
};
const place = { zone: text, weight: finite };
const founder = object<Omit<Founder, 'site'>>({ id: node, ...place });
const settings = { clusterName: text, n: uint, partitions: uint, placement: oneOf(1) };

const sitedCreation = {
  ...head,
  ...settings,
  founders: list(object<Founder>({ id: node, ...place, site: optional(siteName) })),
  sites: optional(list(object<Pick<Site, 'name' | 'n'>>({ name: siteName, n: uint }))),
};
const strongPrefix = { prefix: key, home: siteId };

const wireEvent = variants<WireEvent>({
  create: { ...head, ...settings, founders: list(founder) },
  join: { ...head, node, ...place },
  leave: { ...head, node },
  remove: { ...head, node },
  left: { ...head, node },
  replace: { ...head, node, by: node },
  'set-weight': { ...head, node, weight: finite },
  'set-zone': { ...head, node, zone: text },
  'set-n': { ...head, n: uint },
  gone: { ...head, node },
  enable: { ...head, features },
  'create with site': sitedCreation,
  'join with site': { ...head, node, ...place, site: optional(siteName) },
  'set-n with site': { ...head, n: uint, site: optional(siteName) },
  'add-site': { ...head, site: siteName, n: uint, nodes: list(founder) },
  'leave-site': { ...head, site: siteName },
  'remove-site': { ...head, site: siteName },
  [STRONG_CREATION]: {
    ...sitedCreation,
    strong: optional(list(object<StrongPrefix>(strongPrefix))),
  },
  'strong-propose': { ...head, id: text, ...strongPrefix },
  'strong-declare': { ...head, id: text, ...strongPrefix },
  'strong-withdraw': { ...head, id: text },
  'strong-floor': { ...head, version: uint },
  'strong-founded': { ...head, home: siteId },
});

export const event: Form<MembershipEvent> = {
  write: (writer, item) => {
    const isSited = EITHER.has(item.type) && namesSite(item);
    const type = 'strong' in item ? STRONG_CREATION : item.type + (isSited ? SITED : '');
    wireEvent.write(writer, { ...item, type } as WireEvent);
  },
  read: (reader) => {
    const item = wireEvent.read(reader);
    return { ...item, type: item.type.split(' ')[0] } as MembershipEvent;
  },
};
