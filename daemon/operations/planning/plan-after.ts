/** Computes the configuration and the planner's inputs that a change would produce, before anything is written. */
import type { HostId } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import type { NodeApi } from '../../node-api.ts';
import { envDoc } from '../member-access.ts';
import { overlay } from './overlay.ts';

export function viewAfter(node: NodeApi, puts: readonly LeafPut[]): EnvView {
  const before = node.envView();
  if (puts.length === 0) return before;
  const known = views.get(puts);
  if (known?.before === before) return known.after;
  const after = buildEnvView(node.env, overlay(node.reader(envDoc(node)), before, puts));
  views.set(puts, { before, after });
  return after;
}

/** Caches the configuration that results from a list of writes, because one apply requests it several times. */
const views = new WeakMap<readonly LeafPut[], { before: EnvView; after: EnvView }>();

/**
 * Returns the planner's inputs after the field writes in `puts`. `without` is a host that is removed as part of the
 * same change.
 */
export function inputsAfter(
  node: NodeApi,
  puts: readonly LeafPut[],
  without: HostId | null = null,
): PlanInputs {
  return node.planInputs({ view: viewAfter(node, puts), without });
}
