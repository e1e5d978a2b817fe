/** Arguments that several `storage` commands share. */
import { booleanFlag, hostFlag } from '../../../daemon/commands/flags.ts';

/** The storage's name, or its path if the storage was removed. */
export const storageArg = {
  name: 'NAME',
  param: 'name',
  complete: 'storage',
  min: 1,
  max: 512,
} as const;

export const hereParam = booleanFlag(
  'here',
  'Handle the call on this host instead of forwarding it',
  { only: 'api' },
);

export const storageHostFlag = (summary: string) =>
  ({ ...hostFlag(summary), value: 'HOST', min: 1 }) as const;

export const quarantineArgs = [
  storageArg,
  { name: 'DATA', param: 'aside', min: 1, max: 200 },
] as const;

export const quarantineHostFlag = storageHostFlag(
  'Host to use if several hosts have quarantined data with this name',
);
