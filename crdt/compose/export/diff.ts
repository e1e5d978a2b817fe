/** Compares objects as text: Compose services as in a Compose file, and other objects as in a desired-state file. */
import { diffArrays } from 'diff';
import { compareText } from '../../codec.ts';
import { equalLeaves, segmentsOf, type LeafMap } from '../../document/leaves.ts';
import { hideInLeaf, hideInObject } from '../../file/redaction.ts';
import type { ObjectId } from '../../ids.ts';
import type { ConfigObject } from '../../kinds/kinds.ts';
import { isFileLeaf, isProblem, objectFromLeaves, objectInFile } from '../../kinds/object.ts';
import { isFreeTextLeaf } from '../../kinds/shown-leaves.ts';
import type { Service } from '../../objects.ts';
import { isSameValue } from '../../same-value.ts';
import { extensionKey } from '../parse-file.ts';
import { unlessEmpty, type DesiredFields } from '../reading.ts';
import type { Definition, Definitions, ObjectDiff } from './definition.ts';
import { composeYaml, exportContext } from './project.ts';
import { composeService } from './service.ts';

type Pair = readonly [before: Definition | undefined, after: Definition | undefined];
/** Returns null if the syntax cannot describe the object. */
type Syntax = (one: Definition, isHidden: boolean) => DesiredFields | null;

/** Texts that differ in more lines are shown as replaced, because the comparison takes quadratic time. */
const maxEditLength = 1_000;

/** Yields the objects that differ, services first. `isHidden` hides text that may contain passwords. */
export function* objectDiffs(
  before: Definitions,
  after: Definitions,
  isHidden: boolean,
): Generator<ObjectDiff> {
  const rank = (title: string): number =>
    (after.get(title) ?? before.get(title))?.kind === 'service' ? 0 : 1;
  const titles = [...new Set([...before.keys(), ...after.keys()])];
  for (const object of titles.toSorted((a, b) => rank(a) - rank(b) || compareText(a, b))) {
    const pair: Pair = [before.get(object), after.get(object)];
    const lines = linesOf(pair, isHidden);
    if (!before.has(object)) yield { object, action: 'added', lines };
    else if (!after.has(object)) yield { object, action: 'removed', lines };
    else if (lines.length > 0) yield { object, action: 'changed', lines };
  }
}

/** Uses the first syntax that shows a difference. */
function linesOf(pair: Pair, isHidden: boolean): readonly string[] {
  const [before, after] = pair;
  const notes = lineDiff(pair.map((one) => one?.notes.map((note) => `# ${note}`) ?? []));
  const changed = changedPointers(before?.leaves, after?.leaves);
  const hidden = isHidden && before && after ? changed.filter(isFreeTextLeaf) : [];
  notes.push(...hidden.map((pointer) => `+ # ${dotted(pointer)} has changed (hidden)`));
  for (const syntax of [asComposeWith(inexpressibleFields(pair, changed)), asFile, asStored]) {
    const sides = pair.map((one) => (one === undefined ? {} : syntax(one, isHidden)));
    const lines = sides.every((side) => side !== null) ? lineDiff(sides.map(yamlLines)) : [];
    if (lines.length > 0) return [...lines, ...notes];
  }
  return notes;
}

function changedPointers(a: LeafMap = new Map(), b: LeafMap = new Map()): readonly string[] {
  const all = [...new Set([...a.keys(), ...b.keys()])];
  return all.filter((pointer) => !equalLeaves(a.get(pointer) ?? null, b.get(pointer) ?? null));
}

function dotted(pointer: string): string {
  return segmentsOf(pointer).join('.');
}

function objectOf({ kind, leaves }: Definition, isHidden: boolean): ConfigObject | null {
  const object = objectFromLeaves(kind, '' as ObjectId, leaves);
  if (isProblem(object)) return null;
  return isHidden ? hideInObject(kind, object) : object;
}

/** Lists the stored fields, for an object that is invalid or only partly known. */
const asStored: Syntax = ({ kind, leaves }, isHidden) =>
  Object.fromEntries(
    [...leaves]
      .filter(([pointer]) => isFileLeaf(kind, pointer))
      .toSorted(([a], [b]) => compareText(a, b))
      .map(([pointer, value]) => [dotted(pointer), isHidden ? hideInLeaf(pointer, value) : value]),
  );

const asFile: Syntax = (one, isHidden) => {
  const object = objectOf(one, isHidden);
  return object && (objectInFile(one.kind, object) as DesiredFields);
};

const asCompose: Syntax = (one, isHidden) => {
  const service = one.kind === 'service' ? (objectOf(one, isHidden) as Service | null) : null;
  if (!service?.name.startsWith(`${service.source}-`)) return null;
  const context = exportContext({ project: service.source, services: [] });
  const keyOf = (name: string): string => name.replace(`${service.source}-`, '');
  return composeService(service, { ...context, keyOf, variablePrefix: '' }, 1);
};

/** Adds fields of the desired-state file to a Compose service's `x-trellis`. */
function asComposeWith(fields: readonly string[]): Syntax {
  return (one, isHidden) => {
    const service = asCompose(one, isHidden);
    if (service === null) return null;
    const more = Object.entries(asFile(one, isHidden)!).filter(([key]) => fields.includes(key));
    const extension = { ...(service[extensionKey] as object), ...Object.fromEntries(more) };
    return { ...service, [extensionKey]: unlessEmpty(extension) };
  };
}

/** Finds the changed fields that leave no trace in Compose syntax, by reverting one at a time. */
function inexpressibleFields([before, after]: Pair, changed: readonly string[]): readonly string[] {
  const shown = after && asCompose(after, false);
  if (!shown) return [];
  const file = asFile(after, false)!;
  // Variables are always shown, and a service can have hundreds.
  const found = changed
    .filter((pointer) => !pointer.startsWith('/env/'))
    .flatMap((pointer) => {
      const leaves = new Map(after.leaves).set(pointer, before?.leaves.get(pointer) ?? null);
      if (leaves.get(pointer) === null) leaves.delete(pointer);
      if (!isSameValue(asCompose({ ...after, leaves }, false), shown)) return [];
      const other = asFile({ ...after, leaves }, false)!;
      return Object.keys({ ...file, ...other }).filter(
        (key) => !isSameValue(file[key], other[key]),
      );
    });
  // Every Compose service starts with `imageVolumes`.
  return ['role', ...found.filter((key) => before !== undefined || key !== 'imageVolumes')];
}

function yamlLines(fields: DesiredFields): string[] {
  return Object.keys(fields).length === 0 ? [] : composeYaml(fields).split('\n').slice(0, -1);
}

/** Returns the lines that differ, with the keys that enclose them and the earlier items of their lists. */
function lineDiff([before = [], after = []]: readonly string[][]): string[] {
  const parts = diffArrays(before, after, { maxEditLength }) ?? [
    { value: before, added: false, removed: true },
    { value: after, added: true, removed: false },
  ];
  const kept: string[] = [];
  let depth = 0;
  for (const { value, added, removed } of parts.toReversed())
    for (const line of value.toReversed()) {
      const indent = line.search(/\S/);
      const isItem = indent === depth && line[indent] === '-';
      if (!added && !removed && !isItem && (indent < 0 || indent >= depth)) continue;
      kept.push(`${added ? '+' : removed ? '-' : ' '} ${line}`);
      if (indent >= 0) depth = indent;
    }
  return kept.toReversed();
}
