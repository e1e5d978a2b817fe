/** Combines the configured checks with the built-in ones, and selects their hosts. */
import { encode } from '../../crdt/codec.ts';
import { hasMeta } from '../../crdt/files/model.ts';
import { hash32, pairWeight } from '../../crdt/hash32.ts';
import { memoized } from '../../crdt/memoized.ts';
import type { HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { builtIn, isBuiltIn, formsOf, type CheckForm, type CheckSpec } from './schema/kind.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

export interface HostCheck extends CheckSpec {
  /** The key of the check's results. Configuring a built-in check keeps them. */
  readonly id: string;
  readonly form: CheckForm;
  readonly timeoutMs: number;
  readonly everyMs: number;
  readonly delayMs: number;
  readonly isConfigured: boolean;
  /** Changes with the definition. */
  readonly version: number;
}

export const probersMax = 3;
const noChecks: Pick<PlanInputs, 'checks'> = {};

export const checksIn = memoized(({ checks = [] }: typeof noChecks): readonly HostCheck[] => {
  const names = new Set([...Object.keys(builtIn), ...checks.map(({ name }) => name)]);
  return [...names].toSorted().flatMap((name) => {
    const own = checks.find((check) => check.name === name);
    const [form] = formsOf(own ?? {});
    const base = form === undefined ? isBuiltIn(name) && builtIn[name] : { form };
    if (base === false) return [];
    return {
      name,
      timeoutMs: 60_000,
      everyMs: 300_000,
      ...base,
      ...own,
      id: isBuiltIn(name) ? name : own!.id,
      delayMs: own === undefined && 'delayMs' in base ? base.delayMs : 0,
      isConfigured: own !== undefined,
      version: hash32(encode(own ?? null).join()),
    };
  });
});

export function checksOf(node: NodeApi): readonly HostCheck[] {
  return checksIn(node.committedPlan()?.inputs ?? noChecks);
}

export function isOnHost(
  { role, where = {}, enabled }: CheckSpec,
  host: Pick<HostView, 'roles' | 'meta'>,
): boolean {
  return (
    enabled !== false &&
    (role === undefined || host.roles.includes(role)) &&
    hasMeta(host.meta, where)
  );
}

/** Returns the hosts that should run a check. A URL is requested by only a few online hosts. */
export function runnersOf(check: HostCheck, members: readonly HostView[]): readonly HostView[] {
  const hosts = members.filter((host) => isOnHost(check, host));
  if (check.form !== 'url') return hosts;
  // Rendezvous hashing makes all hosts agree.
  return hosts
    .filter(({ liveness }) => liveness !== 'dead')
    .map((host) => ({ host, weight: pairWeight(hash32(check.id), hash32(host.id)) }))
    .toSorted((a, b) => a.weight - b.weight)
    .slice(0, probersMax)
    .map(({ host }) => host);
}

export function isComparing({ form, compare }: HostCheck): boolean {
  return form === 'files' || form === 'hardware' || compare === true;
}
