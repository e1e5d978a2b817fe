/** Defines the `lease` settings of exclusive services and storage. */
import { grantFor } from '../privileges/privilege.ts';
import { duration, valueOf, type FieldReader } from '../file/field-reader.ts';
import { join } from '../file/file-tree.ts';
import { formatDuration } from '../durations.ts';
import type { LeaseSettings } from '../objects.ts';
import type { Form, PartsOf } from './field.ts';
import { durationSchema, flag, isWhole, oneOf, time, commandForm } from './forms.ts';
import { defaultsOf, group } from './group.ts';

export type LeaseSpec = Partial<LeaseSettings>;

const preemptMs = { minMs: 1_000, maxMs: 7 * 86_400_000 };

/**
 * The `preempt` field: how long to wait before moving a service back to a preferred host. Null means that it never
 * moves back, and is not stored.
 */
const preempt: Form<number | null> = {
  type: `never, or a duration from ${formatDuration(preemptMs.minMs)} to ${formatDuration(preemptMs.maxMs)}`,
  schema: { anyOf: [{ const: 'never' }, durationSchema] },
  leaves: '',
  read: (node, path, errors) =>
    valueOf(node) === 'never' ? null : duration(node, path, errors, preemptMs),
  store: (leaves, at, spec) => leaves.set(at, spec),
  find: (leaves, at) => leaves.whole(at),
  print: (value) => (value === null ? undefined : formatDuration(value)),
  fits: (value) => value === null || isWhole(value),
};

const parts: PartsOf<LeaseSettings> = {
  profile: {
    about:
      'How quickly another host takes over from a failed one: after 1.6 s with `fast`, 5 s with `wan` (for slow networks), or 15 s with `fenced` (for hardware watchdogs).',
    example: 'wan',
    form: oneOf(['fast', 'wan', 'fenced']),
    default: 'fast',
    refersTo: 'none',
    privilege: 'none',
  },
  onLoss: {
    about:
      'What happens to the service when its host loses quorum. `stop`: it is stopped. `freeze`: it is paused, and resumes if no other host took the lease. `keep`: it keeps running and raises an alert, so it may run on two hosts at once.',
    example: 'freeze',
    form: oneOf(['stop', 'freeze', 'keep']),
    default: 'stop',
    refersTo: 'none',
    privilege: 'none',
  },
  fence: {
    about:
      'How to fence a host that cannot stop the service in time. `panic` reboots the host, `watchdog` reboots it with a hardware watchdog and requires `profile: fenced`, and `command` runs `fenceCommand` on the host that takes over.',
    example: 'panic',
    form: oneOf(['none', 'panic', 'watchdog', 'command']),
    default: 'none',
    refersTo: 'none',
    privilege: grantFor('can reboot its host', 'panic', 'watchdog'),
  },
  fenceCommand: {
    about: 'The command to run for `fence: command`. It runs without a shell.',
    example: '[/usr/local/sbin/power-off]',
    form: commandForm,
    default: [],
    isFreeText: true,
    refersTo: 'none',
    privilege: (words: readonly string[]) =>
      words.length === 0
        ? []
        : [
            {
              what: 'runs a fence command as root',
              item: words[0] ?? '',
              detail: JSON.stringify(words),
            },
          ],
  },
  lockDelayMs: {
    inFile: 'lockDelay',
    about: 'Extra time to wait before taking over after the lease holder has failed.',
    example: '5s',
    form: time({ minMs: 0, maxMs: 600_000 }),
    default: 0,
    refersTo: 'none',
    privilege: 'none',
  },
  onDaemonDown: {
    about:
      "What happens if the daemon on the service's host is down while the service is still running. `stay`: nothing. `move`: another host takes over after 30 s.",
    example: 'move',
    form: oneOf(['stay', 'move']),
    default: 'stay',
    refersTo: 'none',
    privilege: 'none',
  },
  preemptAfterMs: {
    inFile: 'preempt',
    about:
      'How long to wait before moving back to a preferred host that has come back online. By default the service never moves back.',
    example: '10m',
    form: preempt,
    default: null,
    refersTo: 'none',
    privilege: 'none',
  },
  isFrozen: {
    inFile: null,
    leaf: 'frozen',
    about: 'Prevents the lease from moving automatically. Set by `trellis lease freeze`.',
    form: flag,
    default: false,
    refersTo: 'none',
    privilege: 'none',
  },
};

export const leaseDefaults: LeaseSettings = Object.freeze(defaultsOf(parts));

const whole = group<LeaseSettings, LeaseSpec>(parts, {
  storedLast: ['fenceCommand', 'isFrozen'],
  check: checkFence,
  settle: (lease, leaves) => {
    if (lease.fence === 'command' && lease.fenceCommand.length === 0)
      leaves.missing('/lease/fenceCommand');
    if (lease.fence === 'watchdog' && lease.profile !== 'fenced')
      leaves.refuse('/lease/fence is watchdog, which requires /lease/profile fenced');
    // Settings that equal the defaults are treated as unset.
    return differsFromDefaults(lease) || lease.isFrozen ? lease : undefined;
  },
});

export const leaseForm: Form<LeaseSettings, LeaseSpec> = {
  ...whole,
  store: (leaves, at, { fenceCommand = [], isFrozen, ...spec }) =>
    whole.store(leaves, at, {
      ...spec,
      ...(fenceCommand.length > 0 ? { fenceCommand } : {}),
      ...(isFrozen === true ? { isFrozen } : {}),
    }),
  // Do not export lease settings that differ from the defaults only by `trellis lease freeze`, because a file cannot
  // set that flag.
  print: (lease) => (differsFromDefaults(lease) ? whole.print(lease) : undefined),
};

/** Whether lease settings differ from the defaults, ignoring the flag set by `trellis lease freeze`. */
export function differsFromDefaults(settings: LeaseSettings): boolean {
  const { isFrozen: _, fenceCommand, ...plain } = settings;
  return (
    fenceCommand.length > 0 ||
    Object.entries(plain).some(
      ([field, value]) => leaseDefaults[field as keyof LeaseSettings] !== value,
    )
  );
}

function checkFence(lease: LeaseSpec, { fields, path, errors }: FieldReader): void {
  const report = (field: string, words: string) => {
    const entry = fields.get(field);
    if (entry !== undefined) errors.add(entry.at, join(path, field), `${path}.${field}: ${words}`);
  };
  if (lease.fence === 'command' && !fields.has('fenceCommand'))
    report('fence', 'command requires fenceCommand');
  if (lease.fence !== 'command' && fields.has('fenceCommand'))
    report('fenceCommand', 'is only used with `fence: command`');
  if (lease.fence === 'watchdog' && lease.profile !== 'fenced')
    report('fence', 'a watchdog is too slow for the other profiles; set `profile: fenced`');
  if (lease.onLoss === 'keep' && (lease.fence === 'panic' || lease.fence === 'watchdog'))
    report(
      'onLoss',
      `\`keep\` leaves the service running when its lease is lost, but \`fence: ${lease.fence}\` reboots the host; choose one`,
    );
}
