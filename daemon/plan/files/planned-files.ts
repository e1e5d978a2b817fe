/**
 * Describes the configuration values and files in a plan for display, with one line for each that is added, removed or
 * changed. All functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { mayRead } from '../../../crdt/compose/unreadable-files.ts';
import {
  bodiesOf,
  effectiveValue,
  type ConfigFile,
  type ConfigValue,
  type ResolvedInputs,
} from '../../../crdt/files/model.ts';
import { missingValueMessage } from '../../../crdt/files/problems.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { PlannedService } from '../explain/planned-services.ts';
import { changedFields } from '../explain/version-diff.ts';
import { fileErrors } from './file-errors.ts';
import { diffLines, quoted } from './file-diff.ts';
import { givenToHosts } from './render-files.ts';

type Line = Omit<PlannedService, 'name'> | null;

export function plannedFiles(
  before: PlanInputs | null,
  after: PlanInputs,
): readonly PlannedService[] {
  return [
    ...linesOf('value', [before?.values, after.values], (was, is) => valueLine(was, is, after)),
    ...linesOf('file', [before?.configFiles, after.configFiles], fileLine),
  ];
}

export function fileWarnings(inputs: PlanInputs): readonly string[] {
  const faults = fileErrors(inputs);
  const missing = (inputs.values ?? []).flatMap((value) => missingValueMessage(value) ?? []);
  return [...faults, ...missing.filter((words) => !faults.some((one) => one.endsWith(words)))];
}

/**
 * Warns about files that the service's user cannot read. Only numeric users can be checked, because names are defined
 * in the image.
 */
export function unreadableIn({
  name,
  user = '',
  groupAdd = [],
  given,
}: Service): readonly string[] {
  const [, uid = '0', gid] = /^(\d+)(?::(\d+))?$/.exec(user) ?? [];
  if (Number(uid) === 0) return [];
  return (given?.files ?? []).flatMap((file) => {
    const [owner = 0, group = 0] = file.owner.split(':').map((part) => Number(part) || 0);
    const rights = { mode: Number.parseInt(file.mode, 8), uid: owner, gid: group };
    // If `user` names no group, assume group 0. The real group comes from the image, and is often root.
    return mayRead(rights, Number(uid), [gid ?? '0', ...groupAdd].map(Number))
      ? []
      : `${name} runs as user ${uid}, which cannot read file ${file.name} with mode ${file.mode}: set \`owner: "${uid}"\` on the file`;
  });
}

/**
 * Lists the services, and the files installed on hosts (as 'file NAME'), whose configuration values and files match the
 * predicate.
 */
export function usersOf(
  inputs: PlanInputs,
  has: (given: ResolvedInputs) => boolean,
): readonly string[] {
  const services = inputs.services.filter(({ given }) => given !== undefined && has(given));
  const onHosts = [...givenToHosts(inputs)].filter(([, one]) => !('lack' in one) && has(one));
  return [
    ...services.map(({ name }) => name).toSorted(compareText),
    ...onHosts.map(([name]) => `file ${name}`),
  ];
}

function linesOf<T extends { readonly name: string }>(
  kind: string,
  lists: readonly (readonly T[] | undefined)[],
  lineOf: (was: T | undefined, is: T | undefined) => Line,
): readonly PlannedService[] {
  const [was, is] = lists.map((list) => new Map(list?.map((one) => [one.name, one])));
  const names = new Set(lists.flatMap((list) => list?.map(({ name }) => name) ?? []));
  return [...names].toSorted(compareText).flatMap((name) => {
    const line = lineOf(was?.get(name), is?.get(name));
    return line === null ? [] : [{ name: `${kind} ${name}`, ...line }];
  });
}

function valueLine(
  was: ConfigValue | undefined,
  is: ConfigValue | undefined,
  after: PlanInputs,
): Line {
  if (is === undefined) return { what: 'is removed', how: '' };
  const users = usersOf(after, ({ values }) => values.some(([name]) => name === is.name));
  const how = users.length === 0 ? 'not used' : `used by ${listed(users)}`;
  if (was === undefined) return { what: formatValue(is), how };
  if (effectiveValue(was) !== effectiveValue(is))
    return { what: `${formatValue(was)} → ${formatValue(is)}`, how };
  const fields = changedFields(was, is).filter((field) => !['id', 'source'].includes(field));
  if (fields.length === 0) return null;
  return { what: fieldTitles('value', fields), how: `the value is still ${formatValue(is)}` };
}

function formatValue(value: ConfigValue): string {
  const text = effectiveValue(value);
  if (text === undefined || text === null) return 'not set';
  return `${quoted(text)}${value.own === undefined ? ' (default)' : ''}`;
}

function fileLine(was: ConfigFile | undefined, is: ConfigFile | undefined): Line {
  const placeOf = (file: ConfigFile | undefined): string[] =>
    file?.path === undefined ? [] : [`${file.path} on hosts with the role ${file.role}`];
  if (is === undefined) return { what: 'is removed', how: placeOf(was).join() };
  if (was === undefined) return { what: 'is new', how: placeOf(is).join() };
  const fields = changedFields(was, is).filter((field) => !['id', 'source'].includes(field));
  if (fields.length === 0) return null;
  const words = new Set(fieldTitles('file', fields).split(', '));
  return {
    what: [...words].join(', '),
    how: [...diffLines(linesIn(was), linesIn(is)), ...placeOf(is)].join('; '),
  };
}

function linesIn(file: ConfigFile): string {
  return bodiesOf(file)
    .map(({ template, content, blob = '' }) => template ?? content ?? `blob ${blob.slice(0, 12)}`)
    .join('\n');
}
