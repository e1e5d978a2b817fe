/**
 * Describes a plan for display, with one line per changed service that shows what changes and how. All functions in
 * this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { listed, count } from '../../../crdt/listed.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanStep, StepEffect, Planned } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { describeGivenChanges } from '../files/file-diff.ts';
import { isRollingUpdate, maxUnavailableOf, orderOf } from '../rollout/replacement.ts';
import { migrationOf } from '../rollout/migrations.ts';
import { isJob } from '../render/render-settings.ts';
import { withContainerSettingsOf } from '../rollout/revisions.ts';
import { previousVersionName, describeVersionChanges, type Version } from './version-diff.ts';
import { rolloutOf } from '../rollout/rollout-records.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

export interface PlannedService {
  /** The service name. Storage is prefixed with its kind, as in 'storage shop'. */
  readonly name: string;
  /** What changes, such as 'image demo/site:1 → :2' or 'moves h1 → h3'. */
  readonly what: string;
  /**
   * How the change is applied, such as '3 instances, one at a time, start-first; rolls back to :1 if the first does not
   * become ready'.
   */
  readonly how: string;
  /** Set if the row only lists new secrets, to their number. */
  readonly newSecrets?: number;
  /** Set if the change takes something from another project, as in 'project blog loses example.com'. */
  readonly loss?: string;
}

interface PlannedServices {
  readonly services: readonly PlannedService[];
  readonly unchanged: number;
}

/** The plans to compare, and the environment's settings that can delay a rollout. */
interface Transition {
  readonly before: Planned | null;
  readonly after: Planned;
  /** The environment's maintenance window. Omitted if it has none. */
  readonly window?: string | undefined;
  readonly isFrozen?: boolean;
}

export function plannedServices(
  steps: readonly PlanStep[],
  transition: Transition,
): PlannedServices {
  const { before, after } = transition;
  const groups = Map.groupBy(steps, ({ object, service }) =>
    object === 'storage' ? `storage ${service}` : service,
  );
  const [previous, next] = [versionsIn(before), versionsIn(after)];
  const services = [...groups]
    .toSorted(([a], [b]) => compareText(a, b))
    .map(([name, own]): PlannedService => {
      const was = runningVersion(previous(name), before);
      const change = { ...transition, steps: own, was, is: next(name) };
      return { name, what: describeChange(change), how: describeStrategy(change) };
    });
  const nowhere = new Set(after.plan.unplaceable.map(({ service }) => service));
  const unchanged = after.inputs.services.filter(
    ({ name }) => !groups.has(name) && !nowhere.has(name),
  ).length;
  return { services, unchanged };
}

interface Change extends Transition {
  readonly steps: readonly PlanStep[];
  readonly was: Version | null;
  readonly is: Version | null;
}

function versionsIn(planned: Planned | null): (name: string) => Version | null {
  const services = new Map(planned?.inputs.services.map((one) => [one.name, one]));
  return (name) => {
    const service = services.get(name);
    return service ? { service, image: imageOf(service, planned?.inputs.images) ?? null } : null;
  };
}

/** Returns the version that instances actually run, which differs from the declared version after a rollback. */
function runningVersion(declared: Version | null, before: Planned | null): Version | null {
  const change = before?.inputs.changes?.find(({ service }) => service === declared?.service.id);
  if (declared === null || change?.isBack !== true) return declared;
  return {
    service: withContainerSettingsOf(change.former, declared.service),
    image: change.formerImage,
  };
}

function describeChange({ steps, was, is }: Change): string {
  const of = (effect: StepEffect): readonly PlanStep[] =>
    steps.filter((one) => one.effect === effect);
  const onHosts = (effect: StepEffect, verb: string, suffix = ''): string[] =>
    of(effect).length === 0 ? [] : [`${verb} ${formatHosts(of(effect))}${suffix}`];
  const news = was === null || is === null ? [] : describeVersionChanges(was, is);
  return [
    ...news,
    ...(news.length === 0 ? onHosts('anew', 'recreated on') : []),
    ...(news.length === 0 && of('change').length > 0 ? ['settings are updated'] : []),
    ...onHosts('add', 'starts on'),
    ...onHosts('start', 'starts on', ' (not running now)'),
    ...onHosts('stop', 'stops on'),
    ...onHosts('remove', 'removed from'),
    ...describeMoves(of('move')),
  ].join(', ');
}

/**
 * Lists the hosts on which plan steps of one effect happen. A step has an empty host name if a lease decides the host
 * and no host has acquired that lease yet.
 */
function formatHosts(steps: readonly PlanStep[]): string {
  const hosts = [...new Set(steps.map(({ host }) => host))].filter((host) => host !== '');
  if (hosts.length > 0) return listed(hosts);
  const isStarting = steps.some(({ effect }) => effect === 'add' || effect === 'start');
  return isStarting ? 'an automatically selected host' : 'its host';
}

function describeMoves(moves: readonly PlanStep[]): string[] {
  if (moves.length > 1) return [`${moves.length} instances move`];
  return moves.map(({ from = '', host }) => `moves ${from} → ${host || 'another host'}`);
}

function describeStrategy(change: Change): string {
  const { steps, is } = change;
  if (is?.service.run !== undefined && steps.every(isOfRuns)) return describeJob(is.service, steps);
  const recreated = steps.filter(({ effect }) => effect === 'anew');
  const staying = steps.filter(({ effect }) => effect === 'change').length;
  const stay =
    recreated.length === 0
      ? (describeReload(change) ?? 'no restart is needed')
      : `${staying} ${staying === 1 ? 'is unchanged' : 'are unchanged'}`;
  const reasons = steps
    .filter(
      ({ effect, object }) => object === 'storage' || (effect !== 'anew' && effect !== 'change'),
    )
    .map(({ reason }) => reason);
  return [
    ...(recreated.length === 0 || is === null
      ? []
      : [describeRollout(recreated.length, is, change)]),
    ...(staying > 0 && reasons.length === 0 ? [stay] : []),
    ...new Set(reasons),
  ].join('; ');
}

/** Describes how running containers receive new file content, or returns null if none do. */
function describeReload({ was, is, after }: Change): string | null {
  if (was === null || is === null) return null;
  if (describeGivenChanges(was.service.given, is.service.given).length === 0) return null;
  const { service } = is;
  const mounted = [...(service.given?.files ?? []), ...(service.secrets ?? [])];
  const ways = new Set(mounted.map(({ onChange }) => onChange));
  if (!ways.has('reload') && !ways.has('none')) return null;
  const placed = after.plan.placements.filter((one) => one.service === service.id).length;
  const most = maxUnavailableOf(service, placed);
  const turns = isRollingUpdate(service, after.inputs)
    ? `${most === 1 ? 'one' : most} at a time`
    : 'all at once';
  // If a configuration value changed, assume that every file of the service changes, because any template may use it.
  const former = new Map(was.service.given?.files.map((file) => [file.name, file]));
  const isSameButFiles = isSameValue(
    { ...was.service.given, files: [] },
    { ...service.given, files: [] },
  );
  const isReported = mounted.some(
    (file) =>
      file.onChange === 'reload' &&
      !(isSameButFiles && ('secret' in file || isSameValue(former.get(file.name), file))),
  );
  const action = isReported ? 'reloaded' : 'files are updated, but the process is not notified';
  return `without a restart: ${action}${placed > 1 ? `, ${turns}` : ''}`;
}

function isOfRuns({ effect }: PlanStep): boolean {
  return effect === 'add' || effect === 'anew' || effect === 'change';
}

function describeJob({ run, timeZone = 'UTC' }: Service, steps: readonly PlanStep[]): string {
  if (run === 'once') return 'job: runs once for this rollout';
  const isNew = steps.some(({ effect }) => effect === 'add');
  return `job: runs on the schedule ${run} (${timeZone})${isNew ? '' : '; takes effect on its next run'}`;
}

function describeRollout(
  replaced: number,
  is: Version,
  { after, window, isFrozen }: Transition,
): string {
  const { service } = is;
  const { inputs, plan } = after;
  const { why } = orderOf(service, inputs, { placements: plan.placements });
  const instances = count(replaced, 'instance');
  if (!isRollingUpdate(service, inputs))
    return `${instances}${replaced === 1 ? '' : ', all at once'}`;
  const { onFailure = updateDefaults.onFailure } = service.update ?? {};
  const mayBeDone = isJob(service) && service.ports.length === 0;
  const failing = `if ${replaced === 1 ? 'it' : 'the first'} ${mayBeDone ? 'fails' : 'does not become ready'}`;
  // The rollback target is the last version with which all instances were ready, which is not always the previous
  // version.
  const change = rolloutOf(service, inputs);
  const { former, formerImage = null } = change ?? {};
  const isFormer =
    former !== undefined &&
    describeVersionChanges({ service: former, image: formerImage }, is).length === 0;
  const frozen = isFrozen === true ? 'waits while the environment is frozen; ' : '';
  const migration = change === undefined ? null : migrationOf(service, change, inputs);
  const data = migration === null ? '' : `, on data that ${migration.by} may have migrated`;
  const way =
    onFailure === 'halt' || former === undefined || isFormer
      ? `the rollout halts ${failing}`
      : `rolls back to ${previousVersionName(former, service)} ${failing}${data}`;
  const back = `${frozen}${way}`;
  const placed = plan.placements.filter((one) => one.service === service.id).length;
  const most = maxUnavailableOf(service, placed);
  const turns = replaced === 1 ? '' : most === 1 ? ', one at a time' : `, ${most} at a time`;
  if (why === null) return `${instances}${turns}, start-first; ${back}`;
  const { window: hours = window } = service;
  return [
    placed === 1 ? `down while it restarts: ${why}` : `${instances}${turns}, stop-first: ${why}`,
    ...(hours === undefined ? [] : [`only during ${hours}, or immediately with --now`]),
    back,
  ].join('; ');
}
