/** Flags, arguments and access rules that many commands share. */
import type { Flag, Positional, Run, ToConfirm } from './spec.ts';
import { dryRun, editView } from './views/edits.ts';
import type { CallRules } from './access.ts';

type FlagOptions = Omit<Flag, 'name' | 'kind' | 'value' | 'summary'>;

/** Keeps a flag's literal types, from which `handle` derives the type of its parameter. */
type FlagOf<Name, Kind, Options> = Readonly<{ name: Name; kind: Kind; summary: string }> &
  NoInfer<Options>;

export function booleanFlag<
  const Name extends string,
  const Options extends FlagOptions = Record<never, never>,
>(name: Name, summary: string, options?: Options) {
  return { name, kind: 'boolean', summary, ...options } as FlagOf<Name, 'boolean', Options>;
}

/** Returns the function that defines flags of this kind. Its `value` is the placeholder in the help. */
function valueFlag<Kind extends Flag['kind']>(kind: Kind) {
  return <const Name extends string, const Options extends FlagOptions = Record<never, never>>(
    name: Name,
    value: string,
    summary: string,
    options?: Options,
  ) =>
    ({ name, kind, value, summary, ...options }) as FlagOf<Name, Kind, Options> & {
      readonly value: string;
    };
}

export const stringFlag = valueFlag('string');
export const stringsFlag = valueFlag('strings');
export const integerFlag = valueFlag('integer');
export const durationFlag = valueFlag('duration');

export const waitMsMax = 3_600_000;
export const waitMsDefault = 120_000;

/** The `timeLimitMs` of operations that accept `--timeout`. It lets the longest wait end with its own message. */
export const waitTimeLimitMs = waitMsMax + 100_000;

export const rehearseFlags = [
  booleanFlag('rehearse', "Try the change on a copy of the project's data first"),
  booleanFlag('no-rehearse', "Skip the rehearsal that the project's setting asks for"),
] as const;

export const waitFlag = booleanFlag('wait', 'Wait until all online hosts have received the change');

export const timeoutFlag = durationFlag('timeout', 'TIME', 'Maximum time to wait (default: 120s)', {
  param: 'timeoutMs',
  min: 1,
  max: waitMsMax,
  default: waitMsDefault,
});

/** The `--timeout` of commands that wait for services. Without it, the services' own time limits apply. */
export const serviceTimeoutFlag = {
  ...timeoutFlag,
  summary:
    'Maximum time to wait (default: while services are starting or stopping, up to 1h; otherwise 120s)',
  default: undefined,
} as const satisfies Flag;

/** The flags of commands that move a lease, and then wait for its services. */
export const moveWaitFlags = [
  booleanFlag('no-wait', 'Return as soon as the lease has moved, before its services are ready'),
  serviceTimeoutFlag,
] as const;

export const waitFlags = [waitFlag, timeoutFlag] as const;

/** The `--watch` flag, which implies `--wait`. */
export const watchFlag = durationFlag(
  'watch',
  'TIME',
  'Wait until all instances have run this long without exiting (default: 5s)',
  { param: 'watchMs', min: 0, max: waitMsMax },
);

export const dryRunFlag = booleanFlag(
  'dry-run',
  'Show what would happen without changing anything',
  { view: dryRun },
);

/**
 * Rejects a change that would now produce a different plan than its dry run did. This matters because a plan also
 * includes the changes that other operators have saved but not yet applied.
 */
export const expectedPlanFlag = stringFlag(
  'plan',
  'ID',
  'Proceed only if the plan still has this ID, as printed by --dry-run',
  { param: 'seenPlan', pattern: [/^[0-9a-f]{8,64}$/, 'must be a plan ID'] },
);

/** The same parameter for commands that do not offer the flag. Confirmation prompts and the web UI send it. */
export const expectedPlanParam = { ...expectedPlanFlag, only: 'api' } as const;

export const nowFlag = booleanFlag(
  'now',
  'Replace all instances at once instead of doing a rolling update',
);

export const maxFlag = integerFlag('max', 'N', 'Maximum number of entries to show (default: 50)', {
  short: 'n',
  min: 1,
  max: 10_000,
  default: 50,
});

export const historyFlag = durationFlag(
  'since',
  'TIME',
  'Show recorded usage, traffic and availability for this period, from 10m to 35d',
  { param: 'sinceMs', min: 600_000, max: 35 * 86_400_000 },
);

export const changeNamePattern = [
  /^[A-Za-z0-9][\w./-]{0,79}$/,
  'must be at most 80 letters, digits, dots, slashes, dashes or underscores',
] as const;

/** Flags of the commands whose edits can be promoted to another environment. */
export const labelFlags = [
  stringFlag('change', 'NAME', 'Label the edit, so that it can be promoted separately', {
    pattern: changeNamePattern,
  }),
  stringFlag('draft', 'NAME', 'Add the edit to a draft instead of applying it', {
    pattern: changeNamePattern,
  }),
] as const;

/** Flags shared by commands that change the cluster's configuration. */
export const editFlags = [dryRunFlag, ...waitFlags, expectedPlanParam] as const;

/** Flags shared by commands that change something that services use, and then update those services. */
export const rolloutFlags = [
  booleanFlag('dry-run', 'Show what would happen without changing anything'),
  booleanFlag(
    'no-plan',
    'Save the change without deploying it; deploy it later with `trellis plan`',
  ),
  booleanFlag('now', 'Update all instances at once instead of doing a rolling update'),
  { ...waitFlag, summary: 'Wait until all affected services have been updated or have failed' },
  watchFlag,
  serviceTimeoutFlag,
  expectedPlanParam,
] as const;

/** The access rules of a command that only reads. */
export const readOnlyAccess = { access: 'viewer', privilege: 'none', isMutation: false } as const;

/** The access rules of a command that changes something, but nothing that a host reads, writes or runs as root. */
export function mutation<const Access extends CallRules['access']>(access: Access) {
  return { access, privilege: 'none', isMutation: true } as const;
}

/** The rules of a command that changes the configuration and can wait for the result. */
export const editsConfiguration = {
  ...mutation('operator'),
  timeLimitMs: waitTimeLimitMs,
} as const;

/** The rules, flags and view of a command that makes one edit and has no flags of its own. */
export const edits = { ...editsConfiguration, flags: editFlags, view: editView } as const;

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
  return stringFlag('host', 'H', summary, { complete: 'host', max: 64 });
}

export function localFileFlag<const Name extends string>(
  name: Name,
  value: string,
  summary: string,
) {
  return stringFlag(name, value, summary, { complete: 'file', only: 'cli' });
}

export function followFlag(summary: string) {
  return booleanFlag('follow', summary, { short: 'f' });
}

export function verboseFlag(summary: string) {
  return booleanFlag('verbose', summary, { only: 'cli' });
}

export const projectArg = {
  name: 'PROJECT',
  param: 'project',
  complete: 'project',
  isName: true,
  max: 40,
} as const;

export const projectsFlag = stringsFlag(
  'project',
  'PROJECT',
  'Limit the permission to this project (repeatable)',
  {
    param: 'projects',
    complete: 'project',
    isName: true,
    max: 40,
    countMax: 32,
  },
);

export const tlsFlag = stringFlag(
  'tls',
  'acme|off',
  'With --domain, get a certificate (default) or serve plain HTTP',
  {
    choices: ['acme', 'off'],
  },
);
