/** Resolves the names that `promote` and `change publish` take to published changes and unpublished fields. */
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import { shortSource } from '../../../crdt/file/edit-message.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import {
  compose,
  imagePathOf,
  snapshotOf,
  where,
  type Fields,
  type Transition,
  imagePathIn,
} from '../model/fields.ts';
import { baselineOf, openEditsOf, waitingOf } from '../model/ledger.ts';
import { isCovered, objectPath, ownerOf, placeOf } from '../model/paths.ts';
import type { Offer } from '../model/records.ts';
import { recentEdits, writesOf } from './past-writes.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { idPrefixCharsMin } from '../../../daemon/operations/find-host.ts';
import { notFound } from '../../../daemon/base/only-match.ts';

export interface Selection {
  /** The IDs of the named changes, and of those that they include. */
  readonly ids: ReadonlySet<string>;
  readonly labels: readonly string[];
  /** The named objects and fields. */
  readonly paths: ReadonlySet<string>;
}

/** Finds a change by its name or the start of its ID. */
export function findOffer<One extends Offer>(
  offers: readonly One[],
  word: string,
): One | undefined {
  const found = offers.filter(
    ({ change }) =>
      change.name === word || (word.length >= idPrefixCharsMin && change.id.startsWith(word)),
  );
  const choices = [...new Set(found.map(({ change }) => change.id))];
  if (choices.length > 1)
    throw new ClusterError('AMBIGUOUS', { name: word, kind: 'change set', choices });
  return found[0];
}

/** `node` is the environment in which the names of labels, projects and services are looked up. */
export function select(
  node: NodeApi,
  offers: readonly Offer[],
  words: readonly string[],
): Selection {
  const [ids, paths, labels] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const word of words) {
    const { change } = findOffer(offers, word) ?? {};
    const [edit] = openEditsOf(node.envView()).get(word) ?? [];
    if (change !== undefined) for (const id of [...change.includes, change.id]) ids.add(id);
    else if (edit === undefined) for (const path of pathsOf(node, offers, word)) paths.add(path);
    else if (!edit.isDraft) labels.add(word);
    else
      throw new ClusterError('CONFLICT', {
        reason: `${word} is a draft, which has not run in ${node.env} yet`,
        todo: `deploy it there first with \`trellis promote ${word} --env ${node.env}\``,
      });
  }
  return { ids, labels: [...labels], paths };
}

function pathsOf(node: NodeApi, offers: readonly Offer[], word: string): readonly string[] {
  const view = node.envView();
  const found = new Set<string>();
  const note = (path: string, value: unknown): void => {
    const owner = ownerOf(path);
    if (path === word || path.startsWith(`${word}/`)) found.add(word);
    if (path === owner && placeOf(path)?.name === word) found.add(owner);
    if (path === `${owner}/source` && [value, shortSource(String(value))].includes(word))
      found.add(owner);
  };
  for (const [path, value] of snapshotOf(view)) note(path, value);
  for (const { change } of offers)
    for (const [path, [from, to]] of change.fields) note(path, to ?? from);
  if (found.size > 0) return [...found, ...usedBy(node, found)];
  const edit = recentEdits(node).find(
    ({ hash }) => word.length >= idPrefixCharsMin && hash.startsWith(word),
  );
  if (edit === undefined)
    throw notFound('change set, project, service or field', word, 'trellis change ls');
  const overwritten = node.past
    .changes(edit)
    .find(
      ({ object, pointer, value }) =>
        object !== 'settings' && !equalLeaves(node.reader(edit.doc).leaf(object, pointer), value),
    );
  if (overwritten === undefined) return [...writesOf(node, edit).keys()];
  throw new ClusterError('CONFLICT', {
    reason: `a later edit has overwritten ${overwritten.pointer.slice(1)}, which edit ${word} wrote`,
    todo: 'name the services or fields instead',
  });
}

function usedBy(node: NodeApi, owners: ReadonlySet<string>): readonly string[] {
  const planned = node.committedPlan()?.inputs.services ?? [];
  return planned
    .filter(({ name }) => owners.has(objectPath('service', name)))
    .map((service) => ({ ...service, path: imagePathIn(node.envView(), service) }))
    .flatMap(({ role, follows, path, given }) => [
      objectPath('role', role),
      path,
      ...(follows === undefined ? [] : [objectPath('storage', follows)]),
      ...(given?.values ?? []).map(([name]) => objectPath('value', name)),
      ...(given?.files ?? []).map(({ name }) => objectPath('file', name)),
      ...(given?.secrets ?? []).map(({ name }) => objectPath('secret', name)),
    ]);
}

/** Returns the unpublished fields of a selection. Throws CONFLICT if they need others that were not selected. */
export function waitingIn(node: NodeApi, { labels, paths }: Selection): Fields {
  const view = node.envView();
  const [baseline, waiting] = [baselineOf(view), waitingOf(view)];
  const edits = [...openEditsOf(view).values()]
    .flat()
    .filter(({ isDraft }) => !isDraft)
    .toSorted((a, b) => a.seq - b.seq);
  const own = edits.filter(({ name }) => labels.includes(name));
  for (const edit of own)
    for (const other of edits.filter((one) => one.seq < edit.seq && !own.includes(one))) {
      const shared = [...edit.fields.keys()].find(
        (path) => other.fields.has(path) || other.fields.has(ownerOf(path)),
      );
      if (shared !== undefined)
        refuse(
          `${edit.name} builds on ${other.name} in ${shared}`,
          `add ${other.name} to the command`,
        );
    }
  const named = where(waiting, (path) => isCovered(path, paths));
  const images = new Set([...named].map(([path, [, to]]) => imagePathOf(path, to, waiting)));
  const all = compose([
    ...own.map(({ fields }) => fields),
    named,
    where(waiting, (path) => images.has(path)),
  ]);
  return new Map(
    [...all].map(([path, [, to]]): [string, Transition] => {
      const owner = ownerOf(path);
      if (waiting.has(owner) && !all.has(owner))
        refuse(
          `${path} cannot be published alone, because ${owner} is new or was removed`,
          `add ${owner} to the command`,
        );
      return [path, [baseline.get(path) ?? null, to]];
    }),
  );
}
