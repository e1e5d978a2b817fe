/** Implements the `upgrade` commands. They only write the request; each host's agent does the work. */
import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { listed } from '../../../crdt/listed.ts';
import { isOpen, type UpgradeAnswer } from '../answers.ts';
import { formatBuild, isSwitching, supportedLevel, type BuildId } from '../builds.ts';
import commands from '../commands.ts';
import { editPrefix, formatRequest, latestUpgrade, requestId, type Target } from '../request.ts';
import { approvedPointer, canceledPointer, requestPointer } from '../schema.ts';
import { membersInOrder, upgradeStatus, type Member } from '../status.ts';
import { addConverted, bundlesByArch, archiveOf } from './bundles.ts';
import { downloadRelease } from './releases.ts';
import {
  choosePrevious,
  chooseRevert,
  chooseUpgrade,
  describeSwitch,
  type Choice,
} from './select.ts';
import { ClusterError, refuse, invalid } from '../../../daemon/base/errors.ts';
import {
  memberOf,
  sessionOf,
  type Operation,
  type OperationContext,
} from '../../../daemon/operations/operation.ts';
import { approverOf } from '../../../daemon/operations/planning/approval.ts';
import { editDocument, tryDocument } from '../../../daemon/operations/edit-document.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import { reportedVoters } from '../../../daemon/exclusive/reported-leases.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { runningBuild } from '../../../daemon/base/running-build.ts';

export function upgradeOperations(tools: HostTools): readonly Operation[] {
  let running = 0;
  return [
    handle(commands.upgrade, {
      privilege: () => 'replace the Trellis programs on hosts',
      run: async (context, given) => {
        const dir = join(tools.stateDir(), 'plugins/upgrade/bundles');
        let isKept = false;
        running += 1;
        try {
          const answer = await start(context, given, dir);
          // The command that follows a preview needs the same files.
          isKept = given.dryRun && answer.plan.length > 0;
          return answer;
        } finally {
          running -= 1;
          if (running === 0 && !isKept) await rm(dir, { recursive: true, force: true });
        }
      },
    }),
    handle(commands['upgrade rollback'], rollBack),
    handle(commands['upgrade status'], (context, given) => upgradeStatus(memberOf(context, given))),
    handle(commands['upgrade cancel'], cancel),
    handle(commands['upgrade approve'], approve),
  ];
}

async function start(
  context: OperationContext,
  given: ParamsOf<typeof commands.upgrade>,
  dir: string,
): Promise<UpgradeAnswer> {
  const node = memberOf(context, given);
  const { all, hosts = [], to, release } = given;
  if (all && hosts.length > 0)
    throw invalid('specify either hosts or --all, and name a bundle with --to');
  if (release !== undefined && to.length > 0) throw invalid('specify either --release or --to');
  await waitUntilStarted(context);
  const members = selected(node, hosts).filter(
    ({ host }) => all || hosts.length > 0 || host.id === selfHost(node).id,
  );
  const { home, arch } = runningBuild();
  const archs = new Set(members.map(({ fact }) => fact?.arch ?? arch));
  const files =
    release === undefined ? to : await downloadRelease(context, release, { home, dir, archs });
  const bundles = await bundlesByArch(files, context.signal);
  await addConverted(context, bundles, { archs, dir });
  const builds = new Map([...bundles].map(([key, { build }]) => [key, build]));
  // A server could offer any release that was ever signed as the latest one.
  const mayDowngrade = files.length > 0 && release !== 'latest';
  return await request(context, members, {
    ...given,
    isRollback: false,
    choose: (member) => chooseUpgrade(member, builds, { mayDowngrade }),
    store: async (build) => {
      const bundle = [...bundles.values()].find((one) => one.build === build)!;
      context.progress(`storing the bundle for ${bundle.arch}`);
      const { hash } = await context.blobs.put(createReadStream(await archiveOf(bundle, dir)));
      return { ...build, blob: hash };
    },
  });
}

/** A daemon accepts commands before it has published its build, and would be mistaken for an older release. */
async function waitUntilStarted(context: OperationContext): Promise<void> {
  const node = memberOf(context);
  const isStarting = ({ host, fact }: Member): boolean =>
    host.id === node.self.host && fact === null && hostFactOf(node, host)?.isReady === false;
  if (selected(node).some(isStarting))
    await pollUntil(context, {
      timeoutMs: 60_000,
      check: () => (selected(node).some(isStarting) ? null : true),
      timedOut: () => new ClusterError('DAEMON_STARTING'),
    });
}

function selected(node: NodeApi, names: readonly string[] = []): readonly Member[] {
  const named = names.map((name) => findHost(node, name));
  return membersInOrder(node, null).filter(
    ({ host }) => named.length === 0 || named.some(({ id }) => id === host.id),
  );
}

interface Options {
  readonly dryRun: boolean;
  readonly env?: string | undefined;
}

function rollBack(
  context: OperationContext,
  given: Options & { readonly hosts: readonly string[] | undefined },
): Promise<UpgradeAnswer> {
  const node = memberOf(context, given);
  const latest = given.hosts?.length ? null : latestUpgrade(node);
  if (latest === null && !given.hosts?.length)
    refuse(
      'there has been no upgrade to roll back',
      'to return hosts to their previous build, name them',
    );
  return request(context, selected(node, given.hosts), {
    ...given,
    isRollback: true,
    observeMs: 0,
    choose: (member) => (latest === null ? choosePrevious(member) : chooseRevert(member, latest)),
    store: (build) => Promise.resolve(build),
  });
}

interface RequestOptions extends Options {
  readonly isRollback: boolean;
  readonly observeMs: number;
  choose(member: Member): Choice;
  store(build: BuildId): Promise<Target>;
}

/** Writes a request that replaces the previous one, which is how an interrupted or failed upgrade is resumed. */
async function request(
  context: OperationContext,
  members: readonly Member[],
  options: RequestOptions,
): Promise<UpgradeAnswer> {
  const node = memberOf(context);
  const { isRollback, observeMs } = options;
  const chosen = new Map<Member, BuildId>();
  const warnings: string[] = [];
  for (const member of inTurnOrder(context, members)) {
    const choice = options.choose(member);
    if (typeof choice === 'string') warnings.push(`${member.host.name} is skipped: ${choice}`);
    else if (choice !== null) chosen.set(member, choice);
  }
  const plan = [...chosen].map(([member, build]) => describeSwitch(member, build));
  const [first] = chosen.keys();
  if (first === undefined) return { id: null, plan, warnings };
  for (const [{ fact }, build] of chosen)
    if (fact?.content !== build.content) refuseLowerLevel(node, build);
  refuseOtherBuild(node, [...chosen.values()]);
  if (observeMs > 0)
    plan.push(`observe ${first.host.name} for ${observeMs / 1_000} s after its switch`);
  const names = listed([...chosen.keys()].map(({ host }) => host.name));
  const message = `${editPrefix}${isRollback ? ' rollback' : ''} of ${names}`;
  tryDocument(context, { message, puts: [setting(requestPointer, '')] });
  if (options.dryRun)
    return { id: null, plan: [...plan, ...describeArchives(chosen.values())], warnings };
  const stored = new Map<BuildId, Target>();
  for (const build of new Set(chosen.values())) stored.set(build, await options.store(build));
  const archives = describeArchives(stored.values());
  for (const line of archives) context.progress(line);
  const earlier = membersInOrder(node, null).map(({ fact }) => fact?.step?.atMs ?? 0);
  const text = formatRequest({
    atMs: Math.max(Math.round(context.clock.wallMs()), ...earlier.map((atMs) => atMs + 1)),
    operator: sessionOf(context, 'upgrade').operator,
    isRollback,
    observeMs,
    targets: new Map([...chosen].map(([{ host }, build]) => [host.id, stored.get(build)!])),
  });
  await editDocument(context, { message, puts: [setting(requestPointer, text)] });
  return { id: requestId(text), plan: [...plan, ...archives], warnings };
}

function describeArchives(targets: Iterable<Target>): readonly string[] {
  const lines = [...targets].flatMap(({ blob, ...build }) =>
    blob === undefined ? [] : `the bundle of ${formatBuild(build)} has the SHA-256 ${blob}`,
  );
  return [...new Set(lines)];
}

/** Puts a host that is already switching first, then hosts that do not vote, and this host last. */
function inTurnOrder(context: OperationContext, members: readonly Member[]): readonly Member[] {
  const voters =
    context.leases?.status()?.voters.map(({ host }) => host) ?? reportedVoters(memberOf(context));
  const rankOf = ({ host, fact }: Member): number => {
    if (isSwitching(fact?.step)) return 0;
    if (host.id === context.node?.self.host) return 3;
    return voters.includes(host.id) ? 2 : 1;
  };
  return members.toSorted((a, b) => rankOf(a) - rankOf(b));
}

/** Such a build would fail its health check, but only after it has replaced a host's daemon. */
function refuseLowerLevel(node: NodeApi, build: BuildId): void {
  const { needs = firstLevel } = node.envView();
  const level = supportedLevel(build);
  if (level === undefined || level >= needs) return;
  refuse(
    `${formatBuild(build)} supports only feature level ${level}, but environment ${node.env} is at level ${needs}`,
    `choose a release that supports level ${needs}`,
  );
}

function refuseOtherBuild(node: NodeApi, builds: readonly BuildId[]): void {
  const isOther = (content: string | undefined) => builds.every((one) => one.content !== content);
  const targets = isOpen(upgradeStatus(node)) ? [...latestUpgrade(node)!.targets.values()] : [];
  const isBusy = membersInOrder(node, null).some(
    ({ host, fact }) =>
      host.liveness !== 'dead' && isSwitching(fact?.step) && isOther(fact?.step?.content),
  );
  if (isBusy || (targets.length > 0 && targets.every(({ content }) => isOther(content))))
    refuse(
      'a switch to another build is in progress',
      'follow it with `trellis upgrade status`, or stop it with `trellis upgrade cancel`',
    );
}

async function cancel(context: OperationContext, given: Options): Promise<UpgradeAnswer> {
  const status = upgradeStatus(memberOf(context, given));
  const { id, hosts } = status;
  if (id === null || !(isOpen(status) || status.state === 'failed'))
    return { id: null, plan: [], warnings: [] };
  const plan = [
    'stop the upgrade; hosts that are done keep their new build',
    ...hosts
      .filter(({ state }) => state === 'switching' || state === 'observing')
      .map(({ name }) => `roll back ${name}, unless its switch ends first`),
  ];
  if (given.dryRun) return { id: null, plan, warnings: [] };
  const message = `${editPrefix} ${id.slice(0, 8)} canceled`;
  await editDocument(context, { message, puts: [setting(canceledPointer, id)] });
  return { id, plan, warnings: [] };
}

async function approve(
  context: OperationContext,
  given: Options & { readonly id: string },
): Promise<UpgradeAnswer> {
  const node = memberOf(context, given);
  const { id, state, hosts } = upgradeStatus(node);
  if (id !== given.id || state !== 'awaiting-approval')
    refuse(`no upgrade with ID ${given.id} awaits approval`, 'run `trellis upgrade status`');
  if (latestUpgrade(node)?.operator === approverOf(context, 'upgrade approve'))
    refuse('you requested this upgrade yourself', 'ask a second operator to approve it');
  const plan = hosts.flatMap(({ name, build, target }) =>
    target === null ? [] : `${name}: ${build} -> ${target}`,
  );
  plan.push(...describeArchives(latestUpgrade(node)!.targets.values()));
  if (given.dryRun) return { id: null, plan, warnings: [] };
  const message = `${editPrefix} ${id.slice(0, 8)} approved`;
  await editDocument(context, { message, puts: [setting(approvedPointer, id)] });
  return { id, plan, warnings: [] };
}

function setting(pointer: string, value: string): LeafPut {
  return { object: 'settings', pointer, value };
}
