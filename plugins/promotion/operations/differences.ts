/** Compares two environments, for `env diff` and for the notice about hotfixes. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { compareText } from '../../../crdt/codec.ts';
import { equalLeaves } from '../../../crdt/document/leaves.ts';
import { listed } from '../../../crdt/listed.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { DifferenceRow } from '../answers.ts';
import { fieldRow } from '../model/display.ts';
import { renamed, renamedPath, snapshotOf, ownValues } from '../model/fields.ts';
import { baselineOf, hasChange, ledgerOf, siteNames, waitingOf } from '../model/ledger.ts';
import { isCovered, ownerOf, travels, isImagePath } from '../model/paths.ts';
import { undoneOf } from '../model/undone.ts';
import { rolloutFields } from './states.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { localFields } from '../model/images.ts';

/** Maps the fields that only `view` has changed, by the names that `other` uses, to the reason why `other` lacks them. */
function causesIn(view: EnvView, other: EnvView): ReadonlyMap<string, string> {
  const causes = new Map<string, string>();
  const ledger = ledgerOf(other);
  for (const { change } of ledgerOf(view).active) {
    const state = ledger.entries.has(change.id) ? 'was reverted' : 'is pending';
    for (const path of localFields(other, change.fields, ledger.sites).keys()) {
      if (hasChange(ledger, change.id) && !undoneOf(other).get(change.id)?.has(path))
        causes.delete(path);
      else causes.set(path, `${change.name} ${state} in ${other.env}`);
    }
  }
  for (const path of renamed(waitingOf(view), siteNames(view, other)).keys())
    causes.set(path, `not published from ${view.env}`);
  return causes;
}

/** Lists the fields that differ, and those that are equal but have failed to roll out. */
export function differences(
  nodes: readonly [NodeApi, NodeApi],
  isViewer: boolean,
): readonly DifferenceRow[] {
  const [first, second] = [nodes[0].envView(), nodes[1].envView()];
  const rollouts = nodes.map((node) => ({ env: node.env, fields: rolloutFields(node) }));
  const [forth, back] = [siteNames(first, second), siteNames(second, first)];
  const own = [ownValues(first), ownValues(second)] as const;
  const a = new Map(
    [...snapshotOf(first), ...own[0]].map(([path, value]) => [renamedPath(path, forth), value]),
  );
  const b = new Map([...snapshotOf(second), ...own[1]]);
  const causes = [causesIn(first, second), causesIn(second, first)] as const;
  const stays = ledgerOf(first).stays.union(ledgerOf(second).stays);
  return [...new Set([...a.keys(), ...b.keys()])]
    .flatMap((path) => {
      const owner = ownerOf(path);
      const values = [a.get(path) ?? null, b.get(path) ?? null] as const;
      const isListed = (a.has(owner) && b.has(owner)) || (path === owner && !isImagePath(path));
      if (!isListed || path === `${owner}/source`) return [];
      if (equalLeaves(...values)) {
        const failed = rollouts.flatMap(({ env, fields }) =>
          fields.get(path) === 'failed' ? env : [],
        );
        const cause = `its rollout has failed in ${listed(failed)}`;
        return failed.length === 0 ? [] : { ...fieldRow(path, values, isViewer), cause };
      }
      const found = [
        causes[0].get(path) ?? [],
        causes[1].get(renamedPath(path, back)) ?? [],
      ].flat();
      let cause = found.join('; ') || 'change sets were promoted in a different order';
      if (isCovered(path, stays)) cause = 'kept with --stay';
      const isApiSite = [a, b].some((one) => one.get(`${owner}/service`) === apiService);
      if (!travels(path) || own.every((one) => one.has(path)) || (isApiSite && found.length === 0))
        cause = 'set in each environment';
      return { ...fieldRow(path, values, isViewer), cause };
    })
    .toSorted((x, y) => compareText(x.path, y.path));
}

/** Lists the fields of shared objects that were changed in an environment and that the previous one lacks. */
export const hotfixesOf = memoized((view: EnvView) =>
  memoized((previous: EnvView): readonly string[] => {
    const [here, there, back] = [snapshotOf(view), snapshotOf(previous), siteNames(previous, view)];
    const undone = [...undoneOf(view).values()];
    return [...causesIn(view, previous).keys()].filter((path) => {
      const own = renamedPath(path, back);
      const isShared =
        there.has(ownerOf(path)) && here.has(ownerOf(own)) && baselineOf(view).has(ownerOf(own));
      return (
        isShared &&
        !undone.some((paths) => paths.has(own)) &&
        travels(path) &&
        !isCovered(path, ledgerOf(previous).stays) &&
        !equalLeaves(here.get(own) ?? null, there.get(path) ?? null)
      );
    });
  }),
);
