/** Defaults and limits of upgrades. */

export const observeMsDefault = 300_000;
export const stallMsDefault = 600_000;
export const bundleBytesMax = 512 << 20;
