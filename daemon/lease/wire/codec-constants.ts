/** Constants and limits of the wire protocol between guards. Only append to these lists, and never reuse a number. */

export const codecLimits = Object.freeze({
  /**
   * Limits on how many repeated values (such as lease names) one direction of a connection may define for later
   * reference by index. The sender resets all tables before any would overflow.
   */
  envsMax: 64,
  linksMax: 256,
  ownersMax: 1024,
  namesMax: 8192,
  /** Maximum total number of lease names in the `watch` messages of one frame. */
  watchedMax: 48 << 10,
  watchNamesMax: 1024,
  /**
   * Maximum number of commas and opening brackets in a frame's JSON, so that a small input cannot allocate a lot of
   * memory.
   */
  marksMax: 48 << 10,
  reasonCharsMax: 200,
});

// Enum values are sent as indexes into these lists, so only append. Send a new value only to guards that know it,
// because others skip the whole message.
export const purposes = ['acquire', 'renew', 'park', 'unpark'] as const;
export const rejectReasons = [
  'ballot',
  'busy',
  'epoch',
  'parked',
  'denied',
  'ttl',
  'limit',
] as const;
export const learnStates = ['active', 'parked', 'released'] as const;
export const steps = [
  'ask',
  'prepare',
  'ready',
  'stopped',
  'settled',
  'go',
  'done',
  'abort',
  'here',
] as const;

export const kinds = {
  prepare: 1,
  promise: 2,
  accept: 3,
  accepted: 4,
  reject: 5,
  config: 6,
  'config-ask': 7,
  release: 8,
  learn: 9,
  watch: 10,
  expired: 11,
  handover: 12,
  'chain-prepare': 13,
  'chain-promise': 14,
  'chain-accept': 15,
  'chain-accepted': 16,
  stopping: 17,
  'store-copies': 18,
  'copies-stored': 19,
} as const;

/**
 * The type codes of the frame sections that define a repeated value, such as a lease name. The value is sent once per
 * connection and then referenced by index.
 */
export const definitions = { forget: 64, env: 65, link: 66, owner: 67, name: 68 } as const;

/** The highest type code that a section of a frame can ever have. */
export const kindMax = 127;
