/** `trellis host remove`: previews the consequences, and ends another host's membership. */
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { HostView } from '../../../crdt/model.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import type { hostCommands } from '../../commands/core/hosts.ts';
import { hasHeardFromOthers } from '../../member/first-contact.ts';
import type { NodeApi } from '../../node-api.ts';
import { summaryOf } from '../../plan/explain/plan-summary.ts';
import {
  lossAuditEntries,
  lossRecord,
  lossWarnings,
  refuseSoleCopies,
  soleCopies,
} from '../data/sole-copies.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import {
  votersOf,
  forceCommand,
  lostMajority,
  type LostMajority,
} from '../../health/state/quorum.ts';
import { findHost } from '../find-host.ts';
import type { ParamsOf } from '../handle.ts';
import { leaseWorld } from '../leases/lease-commands.ts';
import type { LeaseWorld } from '../../health/state/lease-view.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { editAndPlan, refuseUnseen } from '../planning/planning.ts';
import type { HostTools } from '../tools.ts';
import { assertCanDepart, drainAndDepart } from './departure.ts';
import type { HostRemovedAnswer } from '../../answers/host.ts';
import {
  assertNothingParked,
  assertVoteCanMove,
  blockedVoteWarnings,
  parkedOn,
  parkedWarning,
} from './parked-leases.ts';
import { copySources } from '../data/copy-survey.ts';
import { refuse } from '../../base/errors.ts';
import { isHome } from '../../member/self.ts';
import { unconfirmedWrites } from '../../../plugins/storage/operations/lost-writes.ts';

type Given = ParamsOf<(typeof hostCommands)['host remove']>;

export async function removeHost(
  tools: HostTools,
  context: OperationContext,
  given: Given,
): Promise<HostRemovedAnswer> {
  const node = nodeOf(context, given);
  const host = findHost(node, given.host);
  assertRemovable(node, host, given);
  const world = leaseWorld(context, given);
  // A host that leaves hands its vote over first.
  const lost = given.drain ? null : lostMajority(world, host.id);
  if (lost !== null && !given.loseMajority) refuseLastVoter(host, lost);
  if (given.drain) assertNothingParked(world, host);
  if (given.drain && !given.loseMajority) assertVoteCanMove(world, host);
  const session = sessionOf(context, 'host remove');
  const copies = await soleCopies(copySources(context), host, { willHandOver: given.drain });
  if (!given.force) refuseSoleCopies(host, copies, forcedRemoval(node, host, given));
  const reason = `removed by ${session.operator} while ${host.liveness}`;
  const added = operationHooks.flatMap((hooks) => hooks.beforeHostRemoval?.(context, host) ?? []);
  const puts = (): readonly LeafPut[] => [
    ...clearedSettings(node, host),
    ...added.flatMap((one) => one.puts),
  ];
  const parked = given.drain ? [] : parkedOn(world, host);
  const unconfirmed = unconfirmedWrites(node, host);
  const consequences = [
    ...lossWarnings(host, copies),
    ...unconfirmed,
    ...(given.drain ? blockedVoteWarnings(world, host) : []),
    ...parked.map((lease) => parkedWarning(lease, host)),
  ];
  refuseUnseen(node, { ...given, without: host.id }, puts());
  if (!given.dryRun) {
    const loss = lossRecord(copies, context.clock.wallMs());
    await (given.drain
      ? drainAndDepart(context, host, { timeoutMs: given.timeoutMs, isForced: copies.length > 0 })
      : tools.removeMember(session, { node: host.node, host: host.id }, reason, loss));
    const writes = unconfirmed.map((details) => ({
      what: `the last writes on ${host.name}`,
      details,
    }));
    for (const entry of lossAuditEntries(context.caller, host, [...copies, ...writes]))
      tools.audit(entry);
  }
  const actions = [
    `${given.drain ? 'drain and ' : ''}remove host ${host.name} (${host.id}), ${host.liveness}`,
    ...(isRented(host) ? ['delete its rented machine, including the disk'] : []),
    ...consequences,
    ...votersAfter(world, host, lost),
  ];
  const options = { ...given, seenPlan: undefined, actions, without: host.id };
  const edited = withOutages(
    await editAndPlan(context, options, {
      message: `remove host ${host.name}`,
      puts: puts(),
    }),
    [...parked, ...copies].flatMap(({ services = [] }) => services),
  );
  const warnings = [
    ...consequences,
    ...(edited.warnings ?? []),
    ...added.flatMap((one) => one.warnings),
  ];
  const answer = {
    ...edited,
    warnings,
    planned: edited.planned ? { ...edited.planned, warnings } : null,
  };
  return given.dryRun ? answer : { ...answer, removed: host.name };
}

function clearedSettings(node: NodeApi, host: HostView): readonly LeafPut[] {
  return [...node.reader(`env/${node.env}`).leaves('settings').keys()]
    .filter((pointer) => pointer.startsWith(`${pointerOf('hosts', host.id)}/`))
    .map((pointer) => ({ object: 'settings', pointer, value: null }));
}

function assertRemovable(node: NodeApi, host: HostView, given: Given): void {
  if (host.id === node.self.host)
    refuse(`cannot remove ${host.name} because it is the local host`, 'run `trellis leave` on it');
  if (!given.force && node.committedPlan() === null && !hasHeardFromOthers(node))
    refuse(
      `this host has not heard from the others yet, so it cannot tell which data ${host.name} has`,
      'run the command on another host, or use --force',
    );
  const isAlive = host.liveness === 'alive' || host.liveness === 'suspect';
  if (given.drain && !isAlive)
    refuse(
      `${host.name} is offline, so it cannot be drained`,
      'bring it back online, or omit --drain',
    );
  if (given.drain) assertCanDepart(host);
  else if (isAlive && !given.force) {
    refuse(
      `${host.name} is ${host.liveness}`,
      'use --drain, or run `trellis leave` on it, or use --force',
    );
  }
}

/** Adds services that stay down without the host. The planner knows neither parked leases nor the age of replicas. */
function withOutages(answer: EditAnswer, services: readonly string[]): EditAnswer {
  const { planned, plan } = answer;
  if (planned == null || services.length === 0) return answer;
  const outage = { stops: 1, of: 1, standsStill: true, comesBack: false, forMs: null };
  const why = 'its data or lease stays with the removed host';
  const interrupts = [
    ...planned.interrupts.filter(({ service }) => !services.includes(service)),
    ...[...new Set(services)].map((service) => ({ ...outage, service, why })),
  ];
  const summary = summaryOf(planned.steps, interrupts);
  return {
    ...answer,
    planned: { ...planned, interrupts, summary },
    ...(plan && { plan: plan.map((line) => (line === planned.summary ? summary : line)) }),
  };
}

function forcedRemoval(node: NodeApi, { name }: HostView, given: Given): string {
  const flags = [
    ...(given.drain ? ['--drain'] : []),
    '--force',
    ...(given.loseMajority ? ['--lose-majority'] : []),
    ...(isHome(node) ? [] : [`--env ${node.env}`]),
  ];
  return `trellis host remove ${name} ${flags.join(' ')}`;
}

/**
 * Refuses to remove a host if too few voters would remain for a quorum, because the set of voters could then be
 * repaired only by force.
 */
function refuseLastVoter({ name, liveness }: HostView, lost: LostMajority): never {
  const todo =
    liveness === 'alive' || liveness === 'suspect'
      ? 'run `trellis leave` on that host, which first hands its vote to another host; to remove it immediately, add --lose-majority'
      : `bring it back online, or if it is permanently lost, reset the voters first: \`${forceCommand(lost)}\``;
  refuse(
    `removing ${name} would leave too few voters for a quorum, so no exclusive service could start`,
    todo,
  );
}

function votersAfter(
  world: LeaseWorld,
  { id }: HostView,
  lost: LostMajority | null,
): readonly string[] {
  if (lost !== null)
    return [
      `quorum will be lost: no exclusive service can start until you run \`${forceCommand({ ...lost, dead: lost.dead.filter((one) => one.id !== id) })}\``,
    ];
  const left = [...world.hosts.values()].filter((one) => one.id !== id && one.liveness !== 'left');
  const isChosen = world.view.voters !== null || votersOf(world).length === 0;
  if (left.length !== 2 || isChosen) return [];
  return [
    'two hosts will remain, and only one of them votes: if it fails, exclusive services cannot start on the other; see `trellis env show`',
  ];
}
