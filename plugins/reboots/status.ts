/** Derives each host's reboots and alarms from the configuration and the ledgers that the witnesses publish. */
import { z } from 'zod';
import { firstLevel } from '../../crdt/levels.ts';
import { derived, memoized } from '../../crdt/memoized.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { ackSchema, entriesSchema, noAck, type Ack } from './protocol/records.ts';
import { releaseStatusOf, type Policy, type Report, type ReleaseStatus } from './protocol/rules.ts';
import { rebootsLevel } from './schema.ts';
import { bootBeforeUpdate } from '../metal/service.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { secretsByRole } from '../../daemon/plan/files/host-secrets.ts';

const factSchema = z.object({
  v: z.literal(1),
  /** The publishing host's current boot key, even if that was refused. */
  key: z.string(),
  entries: entriesSchema,
});

export const bootsTopic = defineFact('boots', factSchema);
export type BootsFact = FactOf<typeof bootsTopic>;

/**
 * - `off`: the environment's feature level is too low.
 * - `local`: there are no secrets, so each host only reports its own reboots.
 * - `observed`: the voters record boots, but accept all of them.
 * - `enforced`: secrets are released only to a boot that a quorum has accepted.
 */
export type Mode = 'off' | 'local' | 'observed' | 'enforced';

export interface BootStatus extends ReleaseStatus {
  readonly host: HostView;
  readonly policy: Policy;
  readonly reports: readonly (Report & { readonly witness: string })[];
  readonly currentKey: string | null;
}

const isVolatile = (secret: { readonly isVolatile?: boolean }): boolean =>
  secret.isVolatile === true;
const declaresVolatile = memoized((view: EnvView) => [...view.secrets.values()].some(isVolatile));
const plansVolatile = memoized((inputs: PlanInputs) => inputs.secrets?.some(isVolatile) === true);

export function modeOf(node: NodeApi): Mode {
  const [view, inputs] = [node.envView(), node.committedPlan()?.inputs];
  if ((view.needs ?? firstLevel) < rebootsLevel) return 'off';
  if (view.secrets.size === 0 && (inputs?.secrets ?? []).length === 0) return 'local';
  const isWanted =
    view.release !== undefined ||
    declaresVolatile(view) ||
    (inputs !== undefined && plansVolatile(inputs));
  // A single host has nobody to ask, and every reboot already needs an operator's login.
  return isWanted && envMembers(node).length > 1 ? 'enforced' : 'observed';
}

const parseAck = memoized((leaf: readonly unknown[]) => ackSchema.safeParse(leaf[0]).data ?? noAck);

export function ackOf(view: EnvView, host: string): Ack {
  const leaf = view.rebootAcks?.[host];
  return Array.isArray(leaf) ? parseAck(leaf) : noAck;
}

const hostsWithVolatile = memoized((inputs: PlanInputs): ReadonlySet<string> => {
  const hasVolatile = (role: string): boolean =>
    secretsByRole(inputs).get(role)?.some(isVolatile) === true;
  return new Set(inputs.hosts.filter(({ roles }) => roles.some(hasVolatile)).map(({ id }) => id));
});

/** Returns the status of the hosts about which some witness has published an entry, by host ID. */
export const bootStatuses = derived(
  (node: NodeApi) => [node.hosts(), node.facts(bootsTopic), node.envView(), node.committedPlan()],
  collect,
);

export function bootStatus(node: NodeApi, host: HostView): BootStatus {
  return bootStatuses(node).get(host.id) ?? statusOf(node, host, [], null);
}

function collect(node: NodeApi): ReadonlyMap<string, BootStatus> {
  const published = node.facts(bootsTopic);
  const members = published.length === 0 ? [] : envMembers(node);
  const ids = new Map(members.map((host) => [host.node, host.id as string]));
  const facts = new Map<string, BootsFact>();
  for (const { owner, value } of published) if (ids.has(owner)) facts.set(ids.get(owner)!, value);
  const all = [...facts].flatMap(([witness, { entries }]) =>
    Object.entries(entries).map(([id, entry]) => ({ id, witness, isOwn: id === witness, entry })),
  );
  const byHost = Map.groupBy(all, ({ id }) => id);
  const mode = modeOf(node);
  return new Map(
    members.flatMap((host) => {
      const reports = byHost.get(host.id);
      const key = facts.get(host.id)?.key ?? null;
      return reports === undefined ? [] : [[host.id, statusOf(node, host, reports, key, mode)]];
    }),
  );
}

function statusOf(
  node: NodeApi,
  host: HostView,
  reports: BootStatus['reports'],
  currentKey: string | null,
  mode = modeOf(node),
): BootStatus {
  const [view, inputs] = [node.envView(), node.committedPlan()?.inputs];
  const settings = view.hosts.get(host.id);
  const policy: Policy = {
    isEnforced: mode === 'enforced',
    isAsking: view.release === 'ask',
    hasVolatileSecrets:
      mode !== 'local' && inputs !== undefined && hostsWithVolatile(inputs).has(host.id),
    drainedBoot:
      (settings?.isDrained === true ? settings.drain?.boot : null) ??
      bootBeforeUpdate(node, host.id),
    ack: ackOf(view, host.id),
  };
  return { ...releaseStatusOf(reports, policy), host, policy, reports, currentKey };
}

/**
 * Whether disabled hosts are drained. If many are disabled, or half of the hosts are offline, a power failure is the
 * likely cause, and none is.
 */
export function drainsDisabledHosts(node: NodeApi): boolean {
  const members = envMembers(node);
  const disabled = [...bootStatuses(node).values()].filter((one) => one.withheld === 'disabled');
  const offline = members.filter(({ liveness }) => liveness === 'dead');
  return disabled.length <= Math.max(1, members.length / 3) && offline.length < members.length / 2;
}
