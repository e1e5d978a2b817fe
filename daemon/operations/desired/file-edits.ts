/** Builds and validates changes to configuration values and configuration files. */
import { z } from 'zod';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { effectiveValue, type ResolvedInputs } from '../../../crdt/files/model.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { FileSpec } from '../../../crdt/kinds/file.ts';
import { isFileLeaf, objectToLeaves } from '../../../crdt/kinds/object.ts';
import { ownPointer, valueError } from '../../../crdt/kinds/value.ts';
import { withMore } from '../../../crdt/listed.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { fileWarnings } from '../../plan/files/planned-files.ts';
import { viewAfter } from '../planning/plan-after.ts';
import type { Secret } from '../../../crdt/files/secrets.ts';
import { listsIn } from '../../plan/files/member-lists.ts';
import { withoutOutcome } from '../../../crdt/older-reasons.ts';

const faultsNamedMax = 5;
const listsLevel = 7;

export const valueParam = z.string().check((context) => {
  const fault = valueError(context.value);
  if (fault !== null) context.issues.push({ code: 'custom', message: fault, input: context.value });
});

/**
 * Returns the errors that a change would newly cause when hosts render their configuration files, or '' if there are
 * none.
 */
export function newFileErrors(node: NodeApi, after: EnvView): string {
  const now = node.envView();
  if (
    [now, after].every((view) => view.values.size + view.configFiles.size + view.secrets.size === 0)
  )
    return '';
  if ((after.needs ?? 0) < listsLevel && listsIn([...after.configFiles.values()]).length > 0)
    return `lists of instances and hosts require feature level ${listsLevel}: upgrade all hosts and run \`trellis env set level ${listsLevel}\``;
  const faults = fileWarnings(node.planInputs({ view: after, without: null }));
  const known = new Set(faults.length === 0 ? [] : fileWarnings(node.planInputs()));
  const fresh = faults.filter((fault) => !known.has(fault));
  const causes = fresh.map(withoutOutcome);
  return withMore(causes, faultsNamedMax).join('; ');
}

/**
 * Builds the field writes for the `--set` flags. `puts` contains the writes from the applied file, which may declare
 * the values being set.
 */
export function setPuts(
  node: NodeApi,
  puts: readonly LeafPut[],
  set: Readonly<Record<string, string>> = {},
): readonly LeafPut[] {
  if (Object.keys(set).length === 0) return [];
  const { values } = viewAfter(node, puts);
  return Object.entries(set).flatMap(([name, value]) => {
    const known = values.get(name);
    if (known === undefined || known.own === value) return [];
    return [{ object: known.id, pointer: ownPointer, value }];
  });
}

/**
 * Returns the names of the services that use a value, file or secret from this apply, including services defined in other
 * files.
 */
export function usersIn(
  node: NodeApi,
  file: Pick<DesiredFile, 'values' | 'configFiles' | 'secrets'>,
  set: Readonly<Record<string, string>> = {},
): readonly string[] {
  const values = new Set([...(file.values ?? []).map(({ name }) => name), ...Object.keys(set)]);
  const files = new Set(file.configFiles?.map(({ name }) => name));
  const secrets = new Set(file.secrets?.map(({ name }) => name));
  const isUsed = (given: ResolvedInputs): boolean =>
    (given.secrets ?? []).some(
      ({ name, isConfig }) => secrets.has(name) || (isConfig && values.has(name)),
    ) ||
    given.values.some(([name]) => values.has(name)) ||
    given.files.some(({ name }) => files.has(name));
  const planned = node.committedPlan()?.inputs.services ?? [];
  return planned.flatMap(({ name, given }) => (given !== undefined && isUsed(given) ? name : []));
}

export function filePuts(node: NodeApi, object: ObjectId, spec: FileSpec): readonly LeafPut[] {
  const now = node.reader(envDoc(node)).leaves(object);
  const wanted = objectToLeaves('file', spec);
  return [...new Set([...now.keys(), ...wanted.keys()])]
    .filter((pointer) => isFileLeaf('file', pointer))
    .filter((pointer) => !isSameValue(now.get(pointer) ?? null, wanted.get(pointer) ?? null))
    .map((pointer) => ({ object, pointer, value: wanted.get(pointer) ?? null }));
}

/** Returns the service together with the values and files that it has in the active plan. */
export function asPlanned(node: NodeApi, service: Service): Service {
  const { given } = node.committedPlan()?.inputs.services.find(({ id }) => id === service.id) ?? {};
  return given === undefined ? service : { ...service, given };
}

/**
 * Builds the field writes that reset configuration values, files and secrets to what an earlier version of a service used. This
 * also affects every other service that uses them.
 */
export function restorePreviousPuts(node: NodeApi, { given }: Service): readonly LeafPut[] {
  const { values, configFiles, secrets } = node.envView();
  const ofValues = (given?.values ?? []).flatMap(([name, text]): LeafPut[] => {
    const now = values.get(name);
    if (now === undefined || effectiveValue(now) === text) return [];
    return [{ object: now.id, pointer: ownPointer, value: text === now.default ? null : text }];
  });
  const ofFiles = (given?.files ?? []).flatMap((previous) => {
    const now = configFiles.get(previous.name);
    if (now === undefined) return [];
    const { id, source: _source, needs: _needs, path, role, ...own } = now;
    const place = path === undefined || role === undefined ? {} : { path, role };
    return isSameValue(own, previous) ? [] : filePuts(node, id, { ...previous, ...place });
  });
  const ofSecrets = (given?.secrets ?? []).flatMap(({ name, version }) => {
    const now = secrets.get(name);
    return now === undefined || [now.version, ''].includes(version)
      ? []
      : versionPuts(now, version);
  });
  return [...ofValues, ...ofFiles, ...ofSecrets];
}

/** Returns the writes that make a version the current one, and keep the current one for a rollback. */
export function versionPuts(
  { id, version }: Pick<Secret, 'id' | 'version'>,
  next: string,
): readonly LeafPut[] {
  return [
    { object: id, pointer: '/version', value: next },
    ...(version === undefined ? [] : [{ object: id, pointer: '/previous', value: version }]),
  ];
}
