/**
 * Divides the stated limits and the budget of a turn by one number. `HEAVY_SCALE=1` runs the cases
 * at their real sizes, which takes most of an hour. The cases themselves keep to the limits that
 * are not settings.
 */
import { DEFAULT_CONFIG } from '../../../src/node/runtime/config/config.ts';

const SCALE = Number(process.env.HEAVY_SCALE ?? 32);

export const scaled = (limit) => Math.floor(limit / SCALE);

const withScaled = (settings, names) => ({
  ...settings,
  ...Object.fromEntries(names.split(' ').map((name) => [name, scaled(settings[name])])),
});

const { collections, links, replica, watches } = DEFAULT_CONFIG;

export const CONFIG = {
  ...withScaled(DEFAULT_CONFIG, 'turnStepsMax valueBytesMax clientBufferBytesMax'),
  collections: withScaled(collections, 'membersMax bytesMax cacheBytes'),
  links: withScaled(links, 'clientFrameBytesMax'),
  replica: withScaled(replica, 'recordBytesMax'),
  watches: withScaled(watches, 'perConnectionMax perNodeMax'),
  // This is the limit that `--memory 512MiB` gives.
  allClientsBytesMax: scaled(128 * 2 ** 20),
  // A pipeline of 16 has to fit.
  inFlightMax: 16,
};
