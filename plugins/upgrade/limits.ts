/** Defaults that the command definitions and the CLI share. */

export const observeMsDefault = 300_000;
export const stallMsDefault = 600_000;
