/** What an environment has published and received, and what it has changed since. */
import { compareText } from '../../../crdt/codec.ts';
import { equalLeaves, segmentsOf, type LeafValue } from '../../../crdt/document/leaves.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { EnvView } from '../../../crdt/model.ts';
import {
  difference,
  snapshotOf,
  where,
  type Fields,
  type Snapshot,
  imagePathOf,
} from './fields.ts';
import { isCovered } from './paths.ts';
import { entrySchema, labeledSchema, unpack, type Entry, type Labeled } from './records.ts';
import { isSupported, withoutApiSites } from './sites.ts';
import type { Change } from './change.ts';
import { localFields } from './images.ts';

export interface Ledger {
  /** The newest entry of each change by its ID, oldest first. */
  readonly entries: ReadonlyMap<string, Entry>;
  /** The same, without reverted changes. */
  readonly active: readonly Entry[];
  /** Labeled edits and drafts, oldest first. */
  readonly edits: readonly (Labeled & { readonly key: string })[];
  /** Paths that are neither published from this environment nor promoted into it. */
  readonly stays: ReadonlySet<string>;
  /** Maps the path that a site has in changes to its path here. */
  readonly sites: ReadonlyMap<string, string>;
  /** Fields that one side of a partition kept, while the other side promoted the same change without keeping them. */
  readonly disputed: readonly { readonly change: Change; readonly path: string }[];
  readonly nextSeq: number;
}

/** The records that each environment had when it was last read, by their text. Records never change. */
const parsed = new Map<string, ReadonlyMap<string, unknown>>();

export const ledgerOf = memoized((view: EnvView): Ledger => {
  const [known, current] = [parsed.get(view.env), new Map<string, unknown>()];
  const log: (Entry & { key: string })[] = [];
  const edits: (Labeled & { key: string })[] = [];
  const [stays, sites] = [new Set<string>(), new Map<string, string>()];
  for (const [pointer, value] of view.promotion ?? []) {
    const [, group, key = ''] = segmentsOf(pointer);
    if (group === 'stays') stays.add(key);
    if (typeof value !== 'string') continue;
    if (group === 'sites') sites.set(key, value);
    if (group !== 'log' && group !== 'edits') continue;
    const record =
      known?.get(group + value) ?? unpack(group === 'log' ? entrySchema : labeledSchema, value);
    if (record === null) continue;
    current.set(group + value, record);
    if (group === 'log') log.push({ ...(record as Entry), key });
    else edits.push({ ...(record as Labeled), key });
  }
  parsed.set(view.env, current);
  for (const list of [log, edits]) list.sort((a, b) => a.seq - b.seq || compareText(b.key, a.key));
  const entries = new Map<string, Entry>();
  const disputed: Ledger['disputed'][number][] = [];
  for (const entry of log) {
    const twin = entries.get(entry.change.id);
    if (twin?.action === 'promoted' && entry.action === 'promoted')
      for (const path of new Set(twin.kept).symmetricDifference(new Set(entry.kept)))
        disputed.push({ change: entry.change, path });
    entries.delete(entry.change.id);
    entries.set(entry.change.id, entry);
  }
  const active = [...entries.values()].filter(({ action }) => action !== 'reverted');
  const nextSeq = Math.max(log.at(-1)?.seq ?? 0, edits.at(-1)?.seq ?? 0) + 1;
  return { entries, active, edits, stays, sites, disputed, nextSeq };
});

/** Maps the paths of one environment's sites to their paths in another. */
export function siteNames(
  from: EnvView,
  to: EnvView,
  own = ledgerOf(from).sites,
): ReadonlyMap<string, string> {
  const theirs = ledgerOf(to).sites;
  return new Map(
    [...own.keys(), ...theirs.keys()].map((path) => [
      own.get(path) ?? path,
      theirs.get(path) ?? path,
    ]),
  );
}

export function hasChange({ entries }: Ledger, id: string): boolean {
  return (entries.get(id)?.action ?? 'reverted') !== 'reverted';
}

/** Returns each field's value in the newest change that was published from the environment or promoted into it. */
export const baselineOf = memoized((view: EnvView): Snapshot => {
  const { active, sites } = ledgerOf(view);
  const baseline = new Map<string, LeafValue>();
  for (const { change } of active)
    for (const [path, [, value]] of localFields(view, change.fields, sites)) {
      if (value === null) baseline.delete(path);
      else baseline.set(path, value);
    }
  return baseline;
});

/** Returns the fields that have not been published yet. */
export const waitingOf = memoized((view: EnvView): Fields => {
  const { stays } = ledgerOf(view);
  const all = withoutApiSites(view, difference(baselineOf(view), snapshotOf(view)));
  return where(all, (path) => !isCovered(path, stays) && isSupported(view, path));
});

/** Returns the drafts, and the labeled edits reduced to the fields that are still waiting, by name. */
export const openEditsOf = memoized((view: EnvView): ReadonlyMap<string, Ledger['edits']> => {
  const { edits, active, sites } = ledgerOf(view);
  const published = new Set(active.map(({ change }) => change.name));
  const open = edits.flatMap((edit) => {
    if (edit.isDraft) return edit;
    if (published.has(edit.name)) return [];
    // A change that is published from a label ends at that label's value, so a later edit may continue from there.
    const later = active.filter(({ seq }) => seq > edit.seq);
    const fields = where(
      edit.fields,
      (path, [, to]) =>
        waitingOf(view).has(path) &&
        !later.some(({ change }) => {
          const [, value] = localFields(view, change.fields, sites).get(path) ?? [];
          return value !== undefined && !precedes(edits, edit, path, value, to);
        }),
    );
    const images = new Set([...fields].map(([path, [, to]]) => imagePathOf(path, to, edit.fields)));
    return fields.size === 0
      ? []
      : { ...edit, fields: where(edit.fields, (path) => fields.has(path) || images.has(path)) };
  });
  return Map.groupBy(open, ({ name }) => name);
});

/** Whether a published value came from a labeled edit before this one. */
function precedes(
  edits: readonly Labeled[],
  edit: Labeled,
  path: string,
  published: LeafValue,
  own: LeafValue,
): boolean {
  return (
    !equalLeaves(published, own) &&
    edits.some(({ seq, fields }) => {
      const [, value] = fields.get(path) ?? [];
      return seq < edit.seq && value !== undefined && equalLeaves(value, published);
    })
  );
}
