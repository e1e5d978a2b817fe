/**
 * Computes the progress of rollouts for each instance, and why one is stalled or was rolled back. The inputs are the
 * active plan and the status that hosts report. See `daemon/plan/rollout/rollout-steps.ts` for how rollout steps work.
 */
import { type InstanceFact, instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { type TurnsFact, rolloutStepsTopic } from '../../../crdt/facts/rollout-steps-fact.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { type HostView, isOnline } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { storageFactsOf } from '../../exclusive/storage-facts.ts';
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import { blockingDependency } from '../../plan/rollout/rollout-order.ts';
import { migrationWarning } from '../../plan/rollout/migrations.ts';
import { type RollbackTarget } from '../../plan/rollout/rollout-records.ts';
import { slotKey } from '../../plan/failover/failover-input.ts';
import { Goals, hasRejectedTarget, type Goal } from '../../plan/rollout/rollout-goals.ts';
import { orderOf } from '../../plan/rollout/replacement.ts';
import { revisionOf } from '../../plan/rollout/revisions.ts';
import { isServing } from '../../plan/rollout/slot-states.ts';
import {
  previousVersionName,
  newVersionName,
  describeVersionChanges,
  isOtherImage,
} from '../../plan/explain/version-diff.ts';
import { isoTime } from '../../base/format-time.ts';
import type { ChangeAnswer, ChangedSlot } from '../../answers/rollout.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import { listed } from '../../../crdt/listed.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** How many recent configuration changes to search for the one that started a rollout. */
const editsMax = 200;

/** Returns the rollouts that are in progress or were rolled back, by service name. */
export function activeRollouts(node: NodeApi): ReadonlyMap<string, ChangeAnswer> {
  const shown = (node.committedPlan()?.inputs.changes ?? []).filter(
    ({ isDone, isBack }) => isDone !== true || isBack === true,
  );
  return latestRollouts(node, new Set(shown.map((one) => one.service)));
}

/**
 * Returns the latest rollout of each given service, even if it is complete. Services that were never updated are left
 * out.
 */
export function latestRollouts(
  node: NodeApi,
  services: ReadonlySet<ObjectId>,
): ReadonlyMap<string, ChangeAnswer> {
  const inputs = node.committedPlan()?.inputs;
  const found = new Map<string, ChangeAnswer>();
  if (inputs?.changes === undefined || services.size === 0) return found;
  const goals = goalsOf(inputs);
  const around = rolloutContext(node, inputs);
  const places = Map.groupBy(node.effectivePlacements(), ({ service }) => service);
  for (const id of services) {
    const goal = goals.of(id);
    const service = inputs.services.find((one) => one.id === id);
    if (service?.isEnabled !== true || goal === null || goal.change === null) continue;
    // Jobs have no rollout, because a change takes effect with the next run.
    if (service.run !== undefined) continue;
    const rollout = { ...around, goal, service, change: goal.change };
    found.set(service.name, answerOf(rollout, places.get(id) ?? []));
  }
  return found;
}

const sha256 = (bytes: Uint8Array): Uint8Array => systemCrypto.sha256(bytes);

/** Caches, for each plan, the version that each service is being rolled out to. A plan's inputs never change. */
const goalsOf = memoized((inputs: PlanInputs) => new Goals(inputs, sha256));

interface RolloutContext {
  readonly node: NodeApi;
  readonly inputs: PlanInputs;
  readonly hosts: ReadonlyMap<HostId, HostView>;
  readonly names: ReadonlyMap<string, string>;
  /** The instances that are being replaced, or whose replacement the rollout coordinator has allowed to start. */
  readonly turned: ReadonlySet<string>;
  /** The name of the host that coordinates rollouts, or null if there is none. */
  readonly coordinator: string | null;
}

interface Rollout extends RolloutContext {
  readonly goal: Goal;
  readonly service: Service;
  readonly change: NonNullable<Goal['change']>;
}

function rolloutContext(node: NodeApi, inputs: PlanInputs): RolloutContext {
  const hosts = new Map(node.hosts().map((host) => [host.id, host]));
  const names = hostNames(node);
  const facts = [...hosts.values()].flatMap((host) => {
    const fact = node.fact(rolloutStepsTopic, host.node)?.value;
    return host.liveness === 'dead' || fact === undefined ? [] : [{ host: host.name, ...fact }];
  });
  const [newest] = facts
    .flatMap(({ host, gives }) => (gives === undefined ? [] : [{ host, ...gives }]))
    .toSorted((a, b) => b.term[0] - a.term[0] || b.term[1] - a.term[1]);
  // The coordinator withdraws its permission to replace an instance by setting an empty revision, so skip those
  // entries.
  const given = (newest?.turns ?? []).filter(([, revision]) => revision !== '');
  const turned = new Set([...facts.flatMap(({ busy }) => busy), ...given].map(([key]) => key));
  return { node, inputs, hosts, names, turned, coordinator: newest?.host ?? null };
}

/** Returns why the desired version of this instance failed, but only if there is no previous version to roll back to. */
export function unrecoverableFailure(node: NodeApi, fact: InstanceFact): string | null {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined || fact.refused === undefined || fact.isDue !== true) return null;
  const goal = goalsOf(inputs).of(fact.serviceId);
  return goal?.other === null && hasRejectedTarget(fact, goal) ? fact.refused.reason : null;
}

/** Whether all failing instances of the service on this host run the previous version and have not been replaced yet. */
export function failsAsBefore(node: NodeApi, service: string, hostName: string): boolean {
  const inputs = node.committedPlan()?.inputs;
  const host = node.hosts().find(({ name }) => name === hostName);
  if (inputs === undefined || host === undefined) return false;
  const own = (node.fact(instancesTopic, host.node)?.value.instances ?? []).filter(
    (one) => one.service === service,
  );
  const isAsBefore = ({ serviceId, revision, isDue }: InstanceFact): boolean =>
    revision !== undefined &&
    isDue !== true &&
    revision === goalsOf(inputs).of(serviceId)?.other?.revision;
  return own.some(isAsBefore) && own.every((one) => isAsBefore(one) || isServing(one));
}

/** Warns that the update from `previous` may have migrated data, or returns null if it cannot have. */
export function dataWarningOf(
  node: NodeApi,
  service: Service,
  previous: RollbackTarget,
): string | null {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return null;
  return migrationWarning(service, previous, inputs, [...storageFactsOf(node).values()]);
}

function answerOf(rollout: Rollout, places: readonly Placement[]): ChangeAnswer {
  const { node, inputs, coordinator, service, change } = rollout;
  const { former } = change;
  const image = imageOf(service, inputs.images) ?? null;
  const [from, to] = [previousVersionName(former, service), newVersionName(former, service)];
  const before = { service: former, image: change.formerImage ?? null };
  const news = describeVersionChanges(before, { service, image });
  const what = news.join(', ');
  const sinceMs = changedAt(node, inputs, service.id);
  const tried = revisionOf(service, image, sha256);
  const isNewImage = isOtherImage(before, { service, image });
  const versions = { what, from, to, tried, isNewImage };
  const seen = places.map((place) => slotOf(place, rollout, versions));
  const reported = { service: service.name, what, from, to, slots: seen.map(({ slot }) => slot) };
  const words = describeRollout(rollout, versions, seen);
  const isOpen = words.state === 'going' || words.state === 'waiting';
  const hasFailed = words.state === 'back' || words.state === 'halted';
  const dataWarning = hasFailed ? dataWarningOf(node, service, change) : null;
  const isRestart = news.every((word) => word === 'restart');
  return {
    ...reported,
    ...words,
    ...(dataWarning !== null && { dataWarning, cause: `${words.cause}; ${dataWarning}` }),
    since: sinceMs === null ? null : isoTime(sinceMs),
    turnsFrom: isOpen && change.isNow !== true ? coordinator : null,
    back: isRestart ? null : `trellis service rollback ${service.name}`,
  };
}

interface Versions extends Pick<ChangeAnswer, 'what' | 'from' | 'to'> {
  /** The revision that the operator requested, even if it is being rolled back. */
  readonly tried: string;
  readonly isNewImage: boolean;
}

interface SlotProgress {
  readonly slot: ChangedSlot;
  /** Whether the instance has not been replaced since the rollout began. */
  readonly isUntouched: boolean;
  /** During a rollback, whether the previous version has failed too. */
  readonly hasRefusedWanted: boolean;
}

function slotOf(place: Placement, rollout: Rollout, { from, to, tried }: Versions): SlotProgress {
  const { service, serviceName, slot, host: id } = place;
  const { node, inputs, change } = rollout;
  const wanted = rollout.goal.wanted.revision;
  const host = rollout.hosts.get(id);
  const report = host && isOnline(host) ? node.fact(instancesTopic, host.node) : null;
  const instance = `${serviceName}-${slot}`;
  const fact = report?.value.instances.find((one) => one.instance === instance);
  const runs = fact !== undefined && fact.state === 'running' && fact.containerId !== '';
  // If the host reports no revision, assume that it runs the desired one: it has an older release, which replaces
  // instances immediately.
  const isOfWanted = runs && (fact.revision ?? wanted) === wanted;
  const isThere = isOfWanted && fact.isDue !== true;
  const hasRefused = (revision: string): boolean =>
    fact !== undefined && hasRejectedTarget(fact, { wanted: { revision }, change });
  const refusal = fact?.refused !== undefined && hasRefused(tried) ? fact.refused.reason : null;
  const isWell = fact?.health === 'none' || fact?.health === 'healthy';
  // An instance counts as being replaced for as long as its new container is monitored, because a crashing process can
  // look healthy between exits.
  const isTurned = rollout.turned.has(slotKey(service, slot));
  const isOld = runs && !isThere && !(isOfWanted && fact.health === 'unhealthy');
  const state =
    refusal !== null && wanted === tried
      ? 'refused'
      : (isThere && isWell && !isTurned) ||
          (fact?.isDone === true && (fact.revision ?? wanted) === wanted)
        ? 'there'
        : isTurned || (isOld && change.isNow === true)
          ? 'replacing'
          : isOld
            ? 'waiting'
            : 'missing';
  const [target, other] = change.isBack === true ? [from, to] : [to, from];
  const version = isThere || fact?.revision === wanted ? target : other;
  const problem = (isOfWanted ? fact.healthAnswer : null) ?? (isThere ? null : fact?.reason);
  const sinceMs = changedAt(node, inputs, service);
  return {
    slot: {
      instance,
      host: host?.name ?? rollout.names.get(id) ?? id.slice(0, 12),
      state,
      version: runs ? version : null,
      why: refusal ?? problem ?? null,
    },
    isUntouched: isThere && refusal === null && sinceMs !== null && fact.sinceMs < sinceMs,
    hasRefusedWanted: hasRefused(wanted),
  };
}

interface Pause extends Pick<ChangeAnswer, 'isHeld' | 'canSkip'> {
  /** Null between two steps of a rollout that nothing holds up. */
  readonly why: string | null;
}

/** Explains why a rollout is not replacing any instance. */
function pauseReason(rollout: Rollout, slots: readonly ChangedSlot[]): Pause {
  const { node, inputs, coordinator, hosts, goal } = rollout;
  const { service } = goal.wanted;
  const view = node.envView();
  if (view.isFrozen)
    return {
      why: 'the environment is frozen; unfreeze it with `trellis env set frozen off`',
      isHeld: true,
    };
  if (coordinator === null) {
    const former = deadHost(node, ({ gives }) => gives !== undefined);
    return {
      why:
        former === undefined
          ? 'no quorum, so no host can coordinate the rollout'
          : `${former.name}, which coordinates the rollout, is unreachable; another host takes over automatically if there is a quorum`,
    };
  }
  const { window = view.window } = service;
  if (window !== undefined && orderOf(service, inputs).order === 'stop-first') {
    const now = `\`trellis service update ${service.name} --now\``;
    return {
      why: `it causes downtime, so it waits for the maintenance window ${window}; run ${now} to start now`,
      canSkip: true,
      isHeld: true,
    };
  }
  const first = blockingDependency(goal, inputs);
  if (first !== null)
    return {
      why: first.isBack
        ? `its dependency ${first.name} was rolled back; fix that service, or roll back both with \`trellis service rollback\``
        : `waiting for its dependency ${first.name} to be updated first`,
    };
  const missing = slots.find(({ state }) => state === 'missing');
  const silent = missing === undefined ? deadReplacingHost(service.id, node) : undefined;
  if (silent !== undefined)
    return {
      why: `${silent.name} became unreachable while replacing an instance, and has up to five minutes to return; run \`trellis service update ${service.name} --now\` to continue without it`,
      canSkip: true,
    };
  if (missing === undefined) return { why: null };
  const why = `${missing.instance} on ${missing.host} is not ready`;
  const isDead = hosts.values().some((one) => one.name === missing.host && one.liveness === 'dead');
  const waysOut = `, and its host is unreachable; run \`trellis service update ${service.name} --now\` to continue without it`;
  return isDead ? { why: why + waysOut, canSkip: true } : { why };
}

/** Finds a host that died while replacing an instance of the service, if the plan no longer contains that instance. */
function deadReplacingHost(service: ObjectId, node: NodeApi): HostView | undefined {
  const planned = new Set(node.effectivePlacements().map((one) => slotKey(one.service, one.slot)));
  return deadHost(node, ({ busy }) =>
    busy.some(([key]) => key.startsWith(slotKey(service, '')) && !planned.has(key)),
  );
}

function deadHost(node: NodeApi, hasReported: (last: TurnsFact) => boolean): HostView | undefined {
  return node.hosts().find((host) => {
    const fact = node.fact(rolloutStepsTopic, host.node)?.value;
    return host.liveness === 'dead' && fact !== undefined && hasReported(fact);
  });
}

const momentsOf = memoized((_inputs: PlanInputs) => new Map<ObjectId, number | null>());

/**
 * Returns when an operator last changed the service, ignoring scaling, or null if that change is no longer in the
 * history.
 */
function changedAt(node: NodeApi, inputs: PlanInputs, service: ObjectId): number | null {
  const found = momentsOf(inputs);
  const before = found.get(service);
  if (before !== undefined) return before;
  const { given } = inputs.services.find(({ id }) => id === service) ?? {};
  const { values, configFiles, secrets } = node.envView();
  // Changing a configuration value, file or secret that the service uses also counts as a change to the service.
  const objects = new Set<string | undefined>([
    service,
    ...(given?.values ?? []).map(([name]) => values.get(name)?.id),
    ...(given?.files ?? []).map(({ name }) => configFiles.get(name)?.id),
    ...(given?.secrets ?? []).map(({ name }) => secrets.get(name)?.id),
  ]);
  const edit = node.past
    .edits()
    .slice(0, editsMax)
    .find((one) =>
      node.past
        .writes(one)
        .some(({ object, pointer }) => objects.has(object) && !pointer.startsWith('/count')),
    );
  const atMs = edit?.atWallMs ?? null;
  found.set(service, atMs);
  return atMs;
}

type Refused = Pick<ChangedSlot, 'host' | 'why'>;

/** Derives the overall state and description of a rollout from the states of its instances. */
function describeRollout(
  rollout: Rollout,
  versions: Versions,
  seen: readonly SlotProgress[],
): Pick<ChangeAnswer, 'state' | 'cause' | 'todo' | 'isHeld' | 'canSkip'> {
  const { isBack, isDone, isNow, refusal } = rollout.change;
  const { name: service, update } = rollout.service;
  const { from, to } = versions;
  const onFailure = update?.onFailure ?? updateDefaults.onFailure;
  const slots = seen.map(({ slot }) => slot);
  const hostsWhere = (flag: 'isUntouched' | 'hasRefusedWanted'): readonly string[] => [
    ...new Set(seen.flatMap((one) => (one[flag] ? one.slot.host : []))),
  ];
  const refused: readonly Refused[] = refusal
    ? [{ host: refusal.host, why: refusal.reason }]
    : slots.filter(({ why, state }) => state === 'refused' || (isBack && why !== null));
  const again = `fix the problem and apply again, or retry the same version with \`trellis service restart ${service}\``;
  const rollback = `\`trellis service rollback ${service}\``;
  if (isBack && seen.some(({ hasRefusedWanted }) => hasRefusedWanted))
    return {
      state: 'halted',
      cause: `rollout of ${service} stopped: ${describeFailure(to, refused)}, and neither did ${from} on ${listed(hostsWhere('hasRefusedWanted'))}`,
      todo: `check \`trellis logs ${service}\`, then apply a working version`,
    };
  if (isBack || (refused.length > 0 && onFailure === 'rollback')) {
    const isThere = isBack && (isDone || slots.every(({ state }) => state === 'there'));
    // With `--now`, all hosts start the new version at the same time, so none can be reported as never having run it.
    const untouched = isNow ? [] : hostsWhere('isUntouched');
    const others = untouched.filter((host) => refused.every((one) => one.host !== host));
    const never = others.length === 0 ? '' : `; the new version never ran on ${listed(others)}`;
    return {
      state: 'back',
      cause: `${service} ${isThere ? 'was rolled back to' : 'is rolling back to'} ${from}: ${describeFailure(to, refused)}${never}`,
      todo: `${again}; run ${rollback} to also revert the configuration to ${from}`,
    };
  }
  if (refused.length > 0)
    return {
      state: 'halted',
      cause: `rollout of ${service} from ${from} to ${to} stopped: ${describeFailure(to, refused)}`,
      todo: `${again}; to roll back, run ${rollback}`,
    };
  const there = slots.filter(({ state }) => state === 'there').length;
  const isAllThere = there === slots.length;
  // Until the coordinator marks the rollout as complete, a failure can still trigger a rollback.
  if (isDone || (isAllThere && rollout.coordinator === null))
    return { state: 'done', cause: null, todo: null };
  const next = slots
    .filter(({ state }) => state === 'replacing')
    .map(({ instance, host }) => `${instance} on ${host}`);
  const far = `${service} ${describeAction(versions)}: ${there} of ${slots.length} done`;
  if (isAllThere) return { state: 'going', cause: `${far}, monitoring for failures`, todo: null };
  if (next.length > 0)
    return { state: 'going', cause: `${far}, replacing ${listed(next)}`, todo: null };
  const { why, ...flags } = pauseReason(rollout, slots);
  return {
    state: 'waiting',
    cause: `${far}, ${why === null ? 'waiting to replace the next instance' : `paused: ${why}`}`,
    todo: null,
    ...flags,
  };
}

function describeAction({ what, from, to, isNewImage }: Versions): string {
  if (what === '') return 'is updating';
  if (what === 'restart') return 'is restarting';
  return isNewImage ? `is updating from ${from} to ${to}` : `is updating (${what})`;
}

/** Describes a failed version, for example ':2 did not become ready on h1 (404 for /)'. */
function describeFailure(version: string, refused: readonly Refused[]): string {
  const [first] = refused;
  if (first === undefined) return `${version} did not become ready`;
  const hosts = [...new Set(refused.map(({ host }) => host))];
  return `${version} did not become ready on ${listed(hosts)}${first.why === null ? '' : ` (${first.why})`}`;
}
