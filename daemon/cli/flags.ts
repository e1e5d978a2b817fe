/** Flags, arguments and access rules that many commands share. */
import type { Flag, Positional, Run, ToConfirm } from './spec.ts';
import { dryRun } from './views/edits.ts';
import type { Operation } from '../operations/operation.ts';

export const waitMsMax = 3_600_000;
export const waitMsDefault = 120_000;

/** The `timeLimitMs` of operations that accept `--timeout`. It lets the longest wait end with its own message. */
export const waitTimeLimitMs = waitMsMax + 100_000;

export const waitFlag = {
  name: 'wait',
  kind: 'boolean',
  summary: 'Wait until all online hosts have received the change',
} as const satisfies Flag;

export const timeoutFlag = {
  name: 'timeout',
  kind: 'duration',
  value: 'TIME',
  param: 'timeoutMs',
  summary: 'Maximum time to wait (default: 120s)',
  min: 1,
  max: waitMsMax,
  default: waitMsDefault,
} as const satisfies Flag;

/** The `--timeout` of commands that wait for services. Without it, the services' own time limits apply. */
export const serviceTimeoutFlag = {
  ...timeoutFlag,
  summary:
    'Maximum time to wait (default: while services are starting or stopping, up to 1h; otherwise 120s)',
  default: undefined,
} as const satisfies Flag;

export const waitFlags = [waitFlag, timeoutFlag] as const;

/** The `--watch` flag, which implies `--wait`. */
export const watchFlag = {
  name: 'watch',
  kind: 'duration',
  value: 'TIME',
  param: 'watchMs',
  summary: 'Wait until all instances have run this long without exiting (default: 5s)',
  min: 0,
  max: waitMsMax,
} as const satisfies Flag;

export const dryRunFlag = {
  name: 'dry-run',
  kind: 'boolean',
  summary: 'Show what would happen without changing anything',
  view: dryRun,
} as const satisfies Flag;

/**
 * Rejects a change that would now produce a different plan than its dry run did. This matters because a plan also
 * includes the changes that other operators have saved but not yet applied.
 */
export const expectedPlanFlag = {
  name: 'plan',
  kind: 'string',
  value: 'ID',
  param: 'seenPlan',
  summary: 'Proceed only if the plan still has this ID, as printed by --dry-run',
  pattern: [/^[0-9a-f]{8,64}$/, 'must be a plan ID'],
} as const satisfies Flag;

/** The same parameter for commands that do not offer the flag. Confirmation prompts and the web UI send it. */
export const expectedPlanParam = { ...expectedPlanFlag, only: 'api' } as const;

export const nowFlag = {
  name: 'now',
  kind: 'boolean',
  summary: 'Replace all instances at once instead of doing a rolling update',
} as const satisfies Flag;

export const maxFlag = {
  name: 'max',
  short: 'n',
  kind: 'integer',
  value: 'N',
  summary: 'Maximum number of entries to show (default: 50)',
  min: 1,
  max: 10_000,
  default: 50,
} as const satisfies Flag;

export const historyFlag = {
  name: 'since',
  kind: 'duration',
  value: 'TIME',
  param: 'sinceMs',
  summary: 'Show recorded usage, traffic and availability for this period, from 10m to 35d',
  min: 600_000,
  max: 35 * 86_400_000,
} as const satisfies Flag;

export const changeNamePattern = [
  /^[A-Za-z0-9][\w./-]{0,79}$/,
  'must be at most 80 letters, digits, dots, slashes, dashes or underscores',
] as const;

/** Flags of the commands whose edits can be promoted to another environment. */
export const labelFlags = [
  {
    name: 'change',
    kind: 'string',
    value: 'NAME',
    summary: 'Label the edit, so that it can be promoted separately',
    pattern: changeNamePattern,
  },
  {
    name: 'draft',
    kind: 'string',
    value: 'NAME',
    summary: 'Add the edit to a draft instead of applying it',
    pattern: changeNamePattern,
  },
] as const;

/** Flags shared by commands that change the cluster's configuration. */
export const editFlags = [dryRunFlag, ...waitFlags, expectedPlanParam] as const;

/** Flags shared by commands that change something that services use, and then update those services. */
export const rolloutFlags = [
  { name: 'dry-run', kind: 'boolean', summary: 'Show what would happen without changing anything' },
  {
    name: 'no-plan',
    kind: 'boolean',
    summary: 'Save the change without deploying it; deploy it later with `trellis plan`',
  },
  {
    name: 'now',
    kind: 'boolean',
    summary: 'Update all instances at once instead of doing a rolling update',
  },
  { ...waitFlag, summary: 'Wait until all affected services have been updated or have failed' },
  watchFlag,
  serviceTimeoutFlag,
  expectedPlanParam,
] as const;

/** The access rules of a command that only reads. */
export const reads = { access: 'viewer', privilege: 'none', isMutation: false } as const;

/** The access rules of a command that changes something, but nothing that a host reads, writes or runs as root. */
export function mutation<const Access extends Operation['access']>(access: Access) {
  return { access, privilege: 'none', isMutation: true } as const;
}

/** The rules of a command that changes the configuration and can wait for the result. */
export const changes = { ...mutation('operator'), timeLimitMs: waitTimeLimitMs } as const;

/** Asks for confirmation with the result of a dry run. */
export async function confirmDryRun(run: Run): Promise<ToConfirm> {
  return (await import('./confirm.ts')).previewDryRun(run);
}

export const hostArg = {
  name: 'HOST',
  param: 'host',
  complete: 'host',
  min: 1,
  max: 64,
} as const satisfies Positional;

export function hostFlag(summary: string) {
  return { name: 'host', kind: 'string', value: 'H', summary, complete: 'host', max: 64 } as const;
}

/** A flag for a file that the CLI reads itself. */
export function localFileFlag<const Name extends string>(
  name: Name,
  value: string,
  summary: string,
) {
  return { name, kind: 'string', value, summary, complete: 'file', only: 'cli' } as const;
}

export function followFlag(summary: string) {
  return { name: 'follow', short: 'f', kind: 'boolean', summary } as const;
}

export function verboseFlag(summary: string) {
  return { name: 'verbose', kind: 'boolean', summary, only: 'cli' } as const;
}
