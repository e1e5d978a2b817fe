/**
 * Describes changes to the desired state for the web UI, the history and undo. Fields and values are shown as they are
 * written in files, and changes made by commands are shown as sentences. Keep the imports light, because the CLI and
 * the web UI load this file.
 */
import { formatDuration, formatSize } from '../../../crdt/durations.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import type { ValueChange, KeptField } from '../../answers/history.ts';

type Formatter = (object: string, to: LeafValue) => string | null;

/**
 * Functions that describe a change to a field as a sentence, by field name. A field added by a newer release has no
 * entry, so its value is shown as it is.
 */
const actionFormatters: Readonly<Partial<Record<string, Formatter>>> = {
  deleted: (object, to) => `${object} ${to === true ? 'is removed' : 'is restored'}`,
  isEnabled: (object, to) => `${object} is ${to === false ? 'stopped' : 'started'}`,
  restarts: (object) => `${object} is restarted`,
  runAsked: (object, to) =>
    `a manual run of ${object} is ${to === null ? 'no longer requested' : 'requested'}`,
  runSince: (object) => `the run count of ${object} is reset`,
  drained: (object, to) => `${object} is ${to === true ? '' : 'no longer '}drained`,
  'drain/boot': (object, to) =>
    to === null
      ? `a reboot no longer ends the drain of ${object}`
      : `${object} is drained until its next boot`,
  'drain/now': (object, to) =>
    to === null
      ? `a drain of ${object} no longer skips the maintenance window`
      : `${object} is drained without waiting for a maintenance window`,
  'drain/sinceMs': (object, to) => `the drain of ${object} ${to === null ? 'ends' : 'starts'}`,
  frozen: (object, to) => `${object} is ${to === true ? '' : 'no longer '}frozen`,
  'lease/frozen': (object, to) =>
    `the lease of ${object} is ${to === true ? '' : 'no longer '}frozen`,
  source: (object, to) => (typeof to === 'string' ? `${object} belongs to ${to}` : null),
  rolledBack: (object, to) =>
    isList(to)
      ? `${object} is rolled back to its previous version`
      : `${object} matches its file again`,
  begin: (object, to) =>
    isList(to) ? `${object} is initialized from the files on ${to[0]}` : null,
  version: (object, to) =>
    typeof to === 'string'
      ? `${object} gets the value with version ${to.slice(0, 8)}`
      : `${object} no longer has a value`,
  previous: (object, to) =>
    typeof to === 'string'
      ? `${object} can be rolled back to version ${to.slice(0, 8)}`
      : `${object} can no longer be rolled back`,
  origin: (object, to) => (isList(to) ? `${object} is applied from ${to[1]} on ${to[0]}` : null),
};

const settings: Readonly<Partial<Record<string, (to: LeafValue) => string | null>>> = {
  // If no feature level is stored, the environment is at level 1.
  needs: (to) =>
    `the environment is at feature level ${String(to ?? 1)}: hosts must run a release that supports it`,
  frozen: (to) =>
    `leases are ${to === true ? 'frozen: automatic failover is disabled' : 'no longer frozen'}`,
  approval: (to) => `plans ${to === null ? 'no longer need' : 'need'} a second operator's approval`,
  failover: (to) =>
    `regular services fail over ${to === null ? 'automatically' : 'only when their host is drained'}`,
  autoApply: (to) =>
    to === 'off' ? 'all plans must be applied manually' : 'safe plans are applied automatically',
  window: (to) =>
    to === null
      ? 'steps that cause downtime may run at any time'
      : `steps that cause downtime wait for the maintenance window ${String(to)}`,
  voters: (to) =>
    to === null
      ? 'voters are selected automatically'
      : isList(to)
        ? `voters are ${to.join(', ')}`
        : null,
};

/**
 * Looks up a name in a table, ignoring inherited properties such as `constructor`, because field names are untrusted
 * input.
 */
function known<T>(table: Readonly<Partial<Record<string, T>>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

function isList(value: LeafValue): value is readonly string[] {
  return Array.isArray(value) && value.length > 0;
}

/** Describes a change as a sentence, or returns null if it is an ordinary change of a field's value. */
export function formatAction({ object, field, from, to, isHidden }: ValueChange): string | null {
  if (field === 'kind' && from === null) return `${object} is created`;
  if (isHidden === true) return null;
  if (object === 'setting acks')
    return `${formatAlertId(field)} is ${to === null ? 'no longer acknowledged' : 'acknowledged'}`;
  if (object === 'setting seenBy')
    return `the secrets that ${field} could read are ${to === null ? 'no longer ' : ''}recorded`;
  if (object.startsWith('setting '))
    return known(settings, object.slice('setting '.length))?.(to) ?? null;
  if (field === 'content' && object.startsWith('image '))
    return `${object} ${from === null ? 'is added' : 'is updated'}`;
  const [, group, name] = /^(roles|dependsOn)\/([^/]+)$/.exec(field) ?? [];
  if (group === 'roles') return `${object} ${to === true ? 'gets' : 'loses'} role ${name}`;
  if (group === 'dependsOn')
    return `${object} ${to === true ? 'depends' : 'no longer depends'} on ${name}`;
  return known(actionFormatters, field)?.(object, to) ?? null;
}

/** Formats an alert ID: 'service-down:site' becomes 'site (service down)'. */
function formatAlertId(id: string): string {
  const [, kind = '', subject = ''] = /^([a-z-]+):(.+)$/s.exec(id) ?? [];
  return subject === '' ? id : `${subject} (${kind.replaceAll('-', ' ')})`;
}

/** Maps stored field names to their names in files, with an optional value formatter. */
const fileFieldNames: Readonly<
  Partial<Record<string, readonly [string, ((value: number) => string)?]>>
> = {
  isExclusive: ['exclusive'],
  isShared: ['shared'],
  isPrivate: ['private'],
  sizeBytes: ['size', formatSize],
  isDedicated: ['dedicated'],
  isStrict: ['strict'],
  isIdentical: ['identical'],
  isSticky: ['sticky'],
  isPrefixStripped: ['stripPrefix'],
  isRequired: ['required'],
  isSecret: ['secret'],
  isVolatile: ['volatile'],
  isPerEnvironment: ['perEnvironment'],
  isPerHost: ['perHost'],
  isConfig: ['config'],
  hasCluster: ['cluster'],
  hasSudo: ['sudo'],
  own: ['value'],
  blob: ['content'],
  timeoutMs: ['timeout', formatDuration],
  healthStartIntervalMs: ['healthStartInterval', formatDuration],
  stopGraceMs: ['stopGrace', formatDuration],
  intervalMs: ['interval', formatDuration],
  memoryReservationBytes: ['memoryReservation', formatSize],
  shmSize: ['shmSize', formatSize],
  logSize: ['logSize', formatSize],
  logSource: ['source'],
  archive: ['source'],
  maxAgeMs: ['maxAge', formatDuration],
  afterMs: ['after', formatDuration],
  repeatMs: ['repeat', formatDuration],
  withinMs: ['within', formatDuration],
  'min/memory': ['min/memory', formatSize],
  'max/updateAge': ['max/updateAge', formatDuration],
  'max/imageAge': ['max/imageAge', formatDuration],
  'resources/diskBytes': ['resources/disk', formatSize],
  'scale/cooldownMs': ['scale/cooldown', formatDuration],
  'provider/cooldownMs': ['provider/cooldown', formatDuration],
  'resources/memoryBytes': ['resources/memory', formatSize],
  'health/intervalMs': ['health/interval', formatDuration],
  'health/timeoutMs': ['health/timeout', formatDuration],
  'health/startPeriodMs': ['health/startPeriod', formatDuration],
  'lease/lockDelayMs': ['lease/lockDelay', formatDuration],
  'lease/preemptAfterMs': ['lease/preempt', formatDuration],
  'update/watchMs': ['update/watch', formatDuration],
  'update/healthTimeoutMs': ['update/healthTimeout', formatDuration],
  'update/drainMs': ['update/drain', formatDuration],
};

export function inFileSyntax<Change extends ValueChange>(change: Change): Change {
  const { field, from, to } = change;
  const [name, format] = known(fileFieldNames, field) ?? [field];
  const shown = (value: LeafValue): LeafValue =>
    typeof value === 'number' && format !== undefined ? format(value) : value;
  return { ...change, field: name, from: shown(from), to: shown(to) };
}

/** Converts a stored field name to its name in files: 'resources/memoryBytes' becomes 'resources/memory'. */
export function fieldInFile(field: string): string {
  return known(fileFieldNames, field)?.[0] ?? field;
}

export function fieldName({ object, field }: Pick<ValueChange, 'object' | 'field'>): string {
  return field === '' ? object : `${object} ${fieldInFile(field)}`;
}

export function formatUndoChange(change: ValueChange): string {
  const { object, field, to } = change;
  if (field === 'deleted') return `${to === true ? 'remove' : 'restore'} ${object}`;
  const { from: before, to: after } = inFileSyntax(change);
  return (
    formatAction(change) ?? `${fieldName(change)}: ${formatValue(before)} -> ${formatValue(after)}`
  );
}

/**
 * Explains why an undo leaves a field unchanged, such as 'service mail image was changed later by ben, 2026-12-20
 * 14:10Z'.
 */
export function formatKeptField(kept: KeptField): string {
  const { reason, by } = kept;
  const author = by === null ? '' : ` by ${by.operator}, ${minuteOf(by.at)}`;
  return `${fieldName(kept)} ${reason}${author}`;
}

function formatValue(value: LeafValue): string {
  if (value === null) return '(none)';
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function minuteOf(iso: string): string {
  return `${iso.slice(0, 16).replace('T', ' ')}Z`;
}
