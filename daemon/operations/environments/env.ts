/** `trellis env …`: shows and configures environments, their voters and their fault tolerance. */
import { z } from 'zod';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import {
  boundariesLevel,
  copySetsLevel,
  firstLevel,
  knownLevel,
  levelPut,
} from '../../../crdt/levels.ts';
import { postponeIsolation } from '../../../crdt/projects/isolation.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import { majorityOf } from '../../lease/model.ts';
import type { RemovedHost, NodeApi } from '../../node-api.ts';
import { takeoverWarnings } from '../../health/state/storage-copies.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import { findHost, idPrefixCharsMin, runOn } from '../find-host.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { pollUntil } from '../until.ts';
import type { EnvDetails, EnvRow, ForceVotersAnswer } from '../../answers/env.ts';
import { unparkWarnings } from '../hosts/parked-leases.ts';
import { command, leaseWorld } from '../leases/lease-commands.ts';
import { holderOf, hostName, type LeaseWorld } from '../../health/state/lease-view.ts';
import { editAndPlan } from '../planning/planning.ts';
import { quorumOf, votersOf, forceCommand, lostMajority } from '../../health/state/quorum.ts';
import { chooseVoters, twoHostChoices, namesIn, distinct } from './voters.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { leaseCommands as commands } from '../../commands/core/leases.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { leaseFactsOf } from '../../exclusive/reported-leases.ts';
import { envMembers } from '../../exclusive/members.ts';
import { approvalSetting } from '../planning/approval-setting.ts';
import type { EnvSetting } from '../operation-hooks.ts';
import { editSettings, parseWindowSetting } from './edit-settings.ts';
import { assertExists, mayView } from './access.ts';
import { callOf } from '../../commands/call.ts';
import { settingPut } from '../edit-document.ts';
import { isHome } from '../../member/self.ts';
import { activeRollouts } from '../../health/services/rollout-progress.ts';
import { listed } from '../../../crdt/listed.ts';
import { isPlanStale } from '../../health/plans/waiting-steps.ts';

const coreKeys = ['voters', 'frozen', 'auto-apply', 'level', 'window'] as const;
const failoverSetting: EnvSetting = {
  show: ({ failover }) => failover,
  set: (context, options, words) => {
    const mode = oneOf('failover', words, ['auto', 'manual']);
    const put = settingPut(['failover'], mode === 'auto' ? null : mode);
    const message = `environment ${nodeOf(context).env}: failover ${mode}`;
    return editSettings(context, options, { message, puts: [put] }, []);
  },
};
const otherSettings = new Map([
  ['failover', failoverSetting],
  ['approval', approvalSetting],
  ...operationHooks.flatMap((hooks) => Object.entries(hooks.settings ?? {})),
]);
const keys = [...coreKeys, ...otherSettings.keys()];
const valueWordsMax = 200;

const setParams = {
  key: z.enum(keys),
  value: z.union([
    z
      .string()
      .max(1_000)
      .transform((text) => text.split(/\s+/)),
    z.array(z.string().max(200)).min(1).max(valueWordsMax),
  ]),
};

export const envOperations: readonly Operation[] = [
  handle(commands['env ls'], (context, given) => {
    const node = nodeOf(context, given);
    const all = node.environments();
    const names = new Set([...node.chain().filter((name) => all.includes(name)), ...all]);
    return [...names]
      .filter((name) => mayView(context, name))
      .map((name) => envRow(leaseWorld(context.at(name), {})));
  }),
  handle(commands['env show'], (context, { name, env }) => {
    const node = memberOf(context, { env });
    if (name === undefined || name === node.env) return envDetails(leaseWorld(context, {}));
    assertExists(node, name);
    // Calling again lets the bus check the chain and the permission.
    return context.at(node.homeEnv).remote(node.self.host, callOf('env/show', { env: name }));
  }),
  handle(commands['env set'], { params: setParams, run: set }),
  handle(commands['env force-voters'], forceVoters),
];

function envRow(world: LeaseWorld): EnvRow {
  const { node } = world;
  const hosts = envMembers(node);
  const { voters, hasQuorum } = quorumOf(world);
  const position = node.chain().indexOf(node.env) + 1;
  return {
    name: node.env,
    ...(position > 0 && { position }),
    hosts: hosts.length,
    live: hosts.filter((host) => host.liveness === 'alive').length,
    voters: voters.map(({ host }) => host),
    hasQuorum,
    frozen: world.view.isFrozen,
    isOwn: isHome(node),
  };
}

function envDetails(world: LeaseWorld): EnvDetails {
  const { node, view } = world;
  const quorum = quorumOf(world);
  const planner = holderOf(world, `planner/${node.env}`);
  const names = quorum.voters.map(({ host }) => host);
  const lost = lostMajority(world, null);
  const settings = Object.fromEntries(
    [...otherSettings].flatMap(([key, setting]) => {
      const value = setting.show(view);
      return value === undefined ? [] : [[key, value]];
    }),
  );
  return {
    ...envRow(world),
    votersWanted: view.voters === null ? 'auto' : view.voters.map((id) => hostName(world, id)),
    autoApply: view.autoApply,
    ...(view.window === undefined ? {} : { window: view.window }),
    ...(Object.keys(settings).length === 0 ? {} : { settings }),
    level: view.needs ?? firstLevel,
    levelMax: levelOfAll(node),
    quorum,
    planner:
      planner === null ? null : { host: hostName(world, planner.host), epoch: planner.epoch },
    choices: twoHostChoices(node, names),
    ...(lost === null ? {} : { remedy: forceCommand(lost) }),
  };
}

async function set(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['env set'], typeof setParams>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { key, value } = given;
  // Let the `window` parser reject an empty value, because its error explains the syntax and how to turn the
  // maintenance window off.
  if (key !== 'window' && value.includes(''))
    throw invalid(`${key} requires a value: see \`trellis help env set\``);
  const setting = otherSettings.get(key);
  if (setting !== undefined) return setting.set(context, given, value);
  const message = `environment ${node.env}: ${key} ${value.join(' ')}`;
  const { put, more = [], warnings = [] } = putOf(node, key as (typeof coreKeys)[number], value);
  const lost = key === 'voters' ? lostMajority(leaseWorld(context, given), null) : null;
  // Changing the voters requires a quorum of the current voters.
  const without =
    lost &&
    `there is no quorum; bring the offline voters back online or, if they are permanently lost, run \`${forceCommand(lost)}\``;
  if (without !== null && given.wait && !given.dryRun) throw refused(node.env, without);
  // These settings take effect without a new plan. If other configuration changes are waiting to be applied, create no
  // plan, because it would apply them too.
  const noPlan = ['frozen', 'window'].includes(key) && isPlanStale(node);
  const answer = await editAndPlan(
    context,
    { ...given, noPlan },
    { message, puts: [put, ...more] },
  );
  const notes = [
    ...(without === null ? [] : [`the voters cannot change yet: ${without}`]),
    ...warnings,
    ...(answer.warnings ?? []),
  ];
  if (given.wait && !given.dryRun && key === 'voters') {
    if (put.value === null)
      notes.push(
        'not waiting for the change to finish, because automatically selected voters are not known in advance',
      );
    else await waitForVoters(context, put.value as readonly string[], given.timeoutMs);
  }
  return { ...answer, warnings: notes };
}

function putOf(
  node: NodeApi,
  key: (typeof coreKeys)[number],
  value: readonly string[],
): { put: LeafPut; more?: readonly LeafPut[]; warnings?: readonly string[] } {
  const put = (name: string, leaf: LeafValue): LeafPut => settingPut([name], leaf);
  switch (key) {
    case 'voters': {
      const { voters, warnings } = chooseVoters(node, value);
      return { put: put('voters', voters), warnings };
    }
    case 'frozen':
      return { put: put('frozen', oneOf(key, value, ['on', 'off']) === 'on' ? true : null) };
    case 'level':
      return raisedLevel(node, value);
    case 'auto-apply':
      return { put: put('autoApply', oneOf(key, value, ['safe', 'off']) === 'off' ? 'off' : null) };
    case 'window':
      return { put: put('window', parseWindowSetting(value.join(' '))) };
  }
}

function oneOf(key: string, value: readonly string[], choices: readonly string[]): string {
  const [word, ...more] = value;
  if (word !== undefined && more.length === 0 && choices.includes(word)) return word;
  throw invalid(`${key} must be ${choices.join(' or ')}, not ${JSON.stringify(value.join(' '))}`);
}

/** Waits until the voters match the requested set. Voters are added or removed one at a time. */
async function waitForVoters(
  context: OperationContext,
  wanted: readonly string[],
  timeoutMs: number,
): Promise<void> {
  let lastReported = '';
  await pollUntil(context, {
    timeoutMs,
    check: () => {
      const world = leaseWorld(context, {});
      const names = quorumOf(world).voters.map(({ host }) => host);
      const words = `current voters: ${names.join(', ')}`;
      if (words !== lastReported) context.progress(words);
      lastReported = words;
      const all = wanted.map((id) => hostName(world, id));
      return all.length === names.length && all.every((name) => names.includes(name)) ? true : null;
    },
    timedOut: () => ({
      what: 'changing the voters',
      todo: 'the change continues in the background; run `trellis env show` to check its progress',
    }),
  });
}

/**
 * Replaces the voters after their quorum is lost. Only a surviving voter can do this, so the call is forwarded to one
 * if this host is not among them.
 */
async function forceVoters(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['env force-voters']>,
): Promise<ForceVotersAnswer> {
  const world = leaseWorld(context, given);
  const { node } = world;
  const removed = removedVoters(world);
  const survivors = namesIn(given.voters).map((name) => {
    const gone = findRemoved(world, name);
    if (gone === undefined) return findHost(node, name);
    throw refused(node.env, `${gone.name} was removed from the cluster and cannot vote again`);
  });
  const voters = distinct(survivors);
  const named = namesIn(given.dead).map((name) => findRemoved(world, name) ?? findHost(node, name));
  // Removing a host already declares it dead.
  const dead = distinct([...named, ...removed]);
  const both = voters.find((voter) => dead.some(({ id }) => id === voter.id));
  if (both !== undefined)
    throw refused(node.env, `${both.name} is listed as both a survivor and dead`);
  assertCovers(world, [...voters, ...dead], voters.length);
  const answer = { env: node.env, voters: voters.map(nameOf), dead: dead.map(nameOf) };
  const unparked = voters.flatMap((host) => unparkWarnings(world, host));
  const plan = [
    ...forcePlan(answer),
    ...resumedUpdates(node),
    ...unparked,
    ...takeoverWarnings(node, dead),
  ];
  if (given.dryRun) return { ...answer, plan };
  if (given.confirm !== node.env) {
    throw new ClusterError('CONFIRMATION_NEEDED', {
      action: `forcibly replacing the voters of ${node.env}`,
      risk: forceRisk(answer.dead),
      confirm: node.env,
      plan,
    });
  }
  const isHere = voters.some(({ id }) => id === node.self.host);
  const survivor = voters.find((voter) => voter.liveness === 'alive');
  if (!isHere) {
    if (survivor === undefined) throw refused(node.env, 'none of the surviving hosts is reachable');
    // Leave removed hosts out of the forwarded call, because the receiving host treats them as dead anyway.
    const members = dead.filter(({ id }) => !removed.some((one) => one.id === id));
    const params = { voters: answer.voters, dead: members.map(nameOf), confirm: node.env };
    return await runOn(context, survivor, callOf('env/force-voters', params));
  }
  context.progress('waiting for all leases granted by the old voters to expire');
  const ids = { voters: voters.map(({ id }) => id), assertDead: dead.map(({ id }) => id) };
  await command(context, { kind: 'force-voters', ...ids }, { name: `planner ${node.env}` });
  return answer;
}

/**
 * Returns the voters whose hosts were removed from the cluster. They still count toward the quorum size until they are
 * replaced, although no host communicates with them.
 */
function removedVoters(world: LeaseWorld): readonly RemovedHost[] {
  return votersOf(world)
    .filter((id) => !world.hosts.has(id))
    .map((id) => ({ id, name: hostName(world, id) }));
}

/** Finds a removed voter by name or ID prefix. A current member with the same name takes precedence. */
function findRemoved(world: LeaseWorld, name: string): RemovedHost | undefined {
  if (world.node.hosts().some((host) => host.name === name)) return undefined;
  return removedVoters(world).find(
    (one) => one.name === name || (name.length >= idPrefixCharsMin && one.id.startsWith(name)),
  );
}

/**
 * Checks that the operator has listed every current voter as either surviving or dead. An unlisted voter could keep
 * granting leases as part of the old set of voters.
 */
function assertCovers(world: LeaseWorld, known: readonly RemovedHost[], survivors: number): void {
  const { node } = world;
  const voters = votersOf(world);
  const ids = known.map(({ id }) => id);
  const forgotten = voters.filter((id) => !ids.includes(id)).map((id) => hostName(world, id));
  if (forgotten.length > 0)
    throw refused(
      node.env,
      `every current voter must be listed as a survivor or declared dead; missing: ${forgotten.join(', ')}`,
    );
  // A voter that was removed from the cluster counts as lost, even if it was reachable when last seen.
  const isLost = lostMajority(world, null) !== null || !quorumOf(world).hasQuorum;
  if (!isLost && voters.length > 0 && survivors >= majorityOf(voters.length)) {
    throw refused(
      node.env,
      'the environment still has a quorum; change the voters safely with `trellis env set voters`',
    );
  }
}

/**
 * Describes the risk of forcibly replacing the voters. `dead` is empty if all voters are still online but have lost
 * their stored votes.
 */
function forceRisk(dead: readonly string[]): string {
  return dead.length === 0
    ? 'if there is another voter that this host does not know about, it may keep granting leases, so two hosts could run an exclusive service at the same time'
    : `if any of ${dead.join(', ')} is still running an exclusive service, two hosts could run it at the same time`;
}

function forcePlan(answer: ForceVotersAnswer): string[] {
  const dead = answer.dead.join(', ');
  const aboutDead = [
    `declare ${dead} dead: if an exclusive service is still running there, two hosts could run it at the same time and data could be lost`,
    `first make sure that you have powered off ${dead}; start them again only while the new voters are online, because they learn of this change from them`,
  ];
  return [
    `replace all voters of ${answer.env} with ${answer.voters.join(', ')}, without the agreement of the old voters`,
    ...(dead === '' ? [forceRisk([])] : aboutDead),
    'wait for all leases granted by the old voters to expire',
  ];
}

/** Rollouts pause without a quorum. */
function resumedUpdates(node: NodeApi): string[] {
  const paused = [...activeRollouts(node).values()].filter(
    ({ state, isHeld }) => state === 'waiting' && isHeld !== true,
  );
  const names = listed(paused.map(({ service }) => service));
  return paused.length === 0
    ? []
    : [`continue updating ${names}, which replaces running instances`];
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}

function refused(env: string, reason: string): ClusterError {
  return new ClusterError('VOTERS_REFUSED', { env, reason });
}

/** The highest feature level that every host in the environment supports, including offline hosts. */
function levelOfAll(node: NodeApi): number {
  return Math.min(knownLevel, ...envMembers(node).map(({ level }) => level ?? firstLevel));
}

/**
 * Builds the configuration change that raises the feature level. Throws INVALID for a bad level, or CONFLICT if a host
 * does not support it or has not reported its level.
 */
function raisedLevel(node: NodeApi, value: readonly string[]): ReturnType<typeof putOf> {
  const now = node.envView().needs ?? firstLevel;
  const wanted = /^[1-9]\d{0,8}$/.test(value.join(' ')) ? Number(value[0]) : null;
  if (wanted === null || wanted > knownLevel) {
    const reason = `level must be a number up to ${knownLevel}, the highest that this release supports, not ${value.join(' ')}`;
    throw invalid(reason);
  }
  if (wanted < now) {
    const reason = `environment ${node.env} is at feature level ${now}, and the level cannot be lowered`;
    throw invalid(reason);
  }
  const behind = envMembers(node).filter(({ level }) => (level ?? firstLevel) < wanted);
  if (behind.length > 0) throw levelRefused(wanted, behind);
  if (wanted >= copySetsLevel) assertGuardsUpgraded(node, wanted);
  const warning = `hosts in ${node.env} can no longer be downgraded to a release with a lower feature level`;
  const warnings = wanted === now ? [] : [warning];
  const more =
    now < boundariesLevel && wanted >= boundariesLevel ? postponeIsolation(node.envView()) : [];
  if (more.length > 0)
    warnings.push(
      'existing projects stay reachable from every container until you isolate them; preview that with `trellis project isolate --all --dry-run`',
    );
  return { put: levelPut(wanted), more, warnings };
}

/** A guard keeps running its old release after the daemon was upgraded, until it is restarted. */
function assertGuardsUpgraded(node: NodeApi, wanted: number): void {
  const old = leaseFactsOf(node).flatMap(({ host, fact }) => (fact.hasOldGuard ? host : []));
  const hosts = envMembers(node).flatMap(({ id, name }) => (old.includes(id) ? name : []));
  if (hosts.length === 0) return;
  throw new ClusterError('CONFLICT', {
    reason: `the guard process on ${hosts.join(', ')} still runs a release without feature level ${wanted}`,
    todo: 'restart it on one host at a time, with `systemctl restart trellis-guard`',
    hosts,
  });
}

export function levelRefused(wanted: number, behind: readonly HostView[]): ClusterError {
  const words = behind.map(({ name, level }) =>
    level === undefined
      ? `${name} has not reported its feature level`
      : `${name} supports level ${level}`,
  );
  return new ClusterError('CONFLICT', {
    reason: `not every host supports feature level ${wanted}: ${words.join(', ')}`,
    todo: 'upgrade and start these hosts, or remove them with `trellis host remove`',
    hosts: behind.map(({ name }) => name),
  });
}
