/**
 * The Recovery check: after all faults are healed, deliberate stops are undone and the advice of findings and errors is
 * followed, every service runs and has its copies. The Writes check makes sure that it runs with its
 * data.
 */
import type { HostRow } from '../../daemon/answers/host.ts';
import type { LeaseRow } from '../../daemon/answers/lease.ts';
import type { PoolList } from '../../plugins/block/answers.ts';
import { checkEmptyAdvice, suggestedCommands } from './advice.ts';
import type { Client } from './client.ts';
import { undoOf } from './commands.ts';
import { healAll } from './faults.ts';
import { outputOf } from './operator.ts';
import { isDestructive, mayRun, runCommand } from './run-command.ts';
import type { Run } from './run.ts';
import { isOnVolume, rentedHost, role, copiesPerProject } from './setup.ts';
import { Violation } from './state.ts';
import type { CommandStep } from './steps.ts';
import { checkGit } from './git.ts';
import { restoreFirstVersion } from './versions.ts';
import { untilCopiesAreSpread } from './copies.ts';

/** How long the cluster gets to recover before each round of advice. */
const patienceMs = [20_000, 20_000, 30_000, 60_000];
/** Hosts that have just booted need this long to hear from each other. */
const reconnectMs = 2_000;
/** How long the healed cluster is left alone before the operator undoes anything. A failover fits into this time. */
const takeoverMs = 4_000;

interface Finding {
  readonly text: string;
  readonly todo: string;
}

export async function checkRecovery(run: Run, commands: readonly CommandStep[]): Promise<void> {
  run.print('recovery');
  await healAll(run);
  run.unsettledUntilMs = Number.POSITIVE_INFINITY;
  await run.wait(reconnectMs);
  for (const step of commands) if (step.line.startsWith('leave')) await finishLeave(run, step);
  for (const client of run.clients) await recover(run, client, commands);
  await checkGit(run);
}

/** A host whose daemon stopped during `leave` may have left without removing its membership. */
async function finishLeave(run: Run, { host, line }: CommandStep): Promise<void> {
  if (run.state.host(host)?.isMember !== true) return;
  if (!outputOf(await run.operator.run(host, 'env show')).includes('HOST_REMOVED')) return;
  await run.operator.run(host, line);
  const onDisks = await run.readDisks();
  const { env } = run.state.host(host)!;
  for (const { project, writes, isServed } of run.clients)
    if (isDestructive(line) && !isServed && run.state.envOf(project) === env)
      writes.keepOnly(onDisks);
}

async function recover(run: Run, client: Client, commands: readonly CommandStep[]): Promise<void> {
  const { state, operator } = run;
  const env = state.envOf(client.project);
  const ran = new Set<string>();
  let isLastResort = false;
  const anyHost = (): string => state.usable(env)[0]?.name ?? '';
  /** Runs a command, and returns what its error suggests. */
  const attempt = async (line: string): Promise<readonly string[]> => {
    const host = state.host(anyHost());
    if (ran.has(line) || host === undefined || !mayRun(run, host, line)) return [];
    client.secret.checkAdvice(line);
    await checkEmptyAdvice(run, host, line);
    const result = await runCommand(run, host, line);
    await run.checkDisks();
    if (result.code === 0) ran.add(line);
    if (result.code === 0) return [];
    const output = outputOf(result);
    const isChoice = output.includes('`--init-on HOST`');
    const chosen = isChoice ? [`${line} --init-on ${chooseCopy(run, client, output)}`] : [];
    const dataHost = /`--init-on (h\d+)`/.exec(output)?.[1];
    if (dataHost !== undefined) chosen.push(`${line} --init-on ${dataHost}`);
    if (output.includes('choose one with --role')) chosen.push(`${line} --role ${role}`);
    if (output.includes('`trellis pool add HOST`')) chosen.push(...(await addPools(run, env)));
    const offered = [...chosen, ...suggestedCommands(output, host.name)];
    // The explorer cannot move files, so in the end it accepts those that are there.
    const givesUp = isLastResort && offered.length === 0 && output.includes('--empty');
    return givesUp && line.startsWith('apply ') ? [`${line} --empty`] : offered;
  };
  if (anyHost() === '') return;
  const restore = await restoreFirstVersion(run, client);
  const undo = [
    ...restore,
    ...commands.filter(({ host }) => (state.host(host)?.env ?? 'prod') === env).flatMap(undoOf),
  ];
  if (undo.length > 0) await run.wait(takeoverMs);
  let problem: string | null = null;
  for (const limitMs of patienceMs) {
    isLastResort = limitMs === patienceMs.at(-2);
    const advice: string[] = [];
    for (const line of new Set(undo.toReversed())) advice.push(...(await attempt(line)));
    problem = restore.length > 0 ? await untilFirstVersion(run, client, limitMs) : null;
    problem ??= await untilRecovered(run, client, anyHost(), limitMs);
    const hosts = await operator.query<{ name: string; roles: string[] }[]>(anyHost(), 'host ls');
    const standbys =
      hosts?.flatMap(({ name, roles }) =>
        roles.includes(role) && name !== rentedHost ? name : [],
      ) ?? [];
    const copies = isOnVolume(state.setup, client.project)
      ? await copyHosts(run, anyHost())
      : standbys;
    const members = copies.filter((name) => state.host(name)?.isMember === true);
    const isLimited = !isOnVolume(state.setup, client.project) && members.length > copiesPerProject;
    problem ??= await (isLimited ? untilCopiesAreSpread : untilReplicated)(
      run,
      client,
      members,
      limitMs,
    );
    problem ??= await leftoverPark(run, anyHost());
    if (problem === null) return;
    if (hosts?.every(({ roles }) => !roles.includes(role)) === true)
      await attempt(`role add ${role} --host ${anyHost()} --yes`);
    // `role add` says that a witness needs this as well.
    for (const { name, roles, meta } of (await operator.query<HostRow[]>(anyHost(), 'host ls')) ??
      [])
      if (roles.length > 0 && meta['witness'] === 'true')
        await attempt(`host set ${name} witness= --yes`);
    const findings = (await operator.query<Finding[]>(anyHost(), 'findings')) ?? [];
    advice.unshift(
      ...findings.flatMap(({ text, todo }) => suggestedCommands(`${text} ${todo}`, anyHost())),
    );
    if (findings.some(({ todo }) => todo.includes('`trellis env force-voters')))
      advice.unshift(...(await replaceFormerVoters(run, anyHost(), env)));
    for (const line of new Set(advice)) {
      if (client.isServed && isDestructive(line)) continue;
      for (const next of await attempt(line)) if (next !== line) await attempt(next);
    }
  }
  const findings = outputOf(await operator.run(anyHost(), 'findings'));
  throw new Violation('Recovery', `${problem}; the findings on ${anyHost()} are:\n${findings}`);
}

/** Chooses the host on which the service ran last or, if that is no longer a member, the first one that an error offers. */
function chooseCopy({ state }: Run, { project }: Client, error: string): string {
  const last = state.primaries.get(project) ?? '';
  return state.host(last)?.isMember === true ? last : (/\bh\d+\b/.exec(error)?.[0] ?? last);
}

/** Completes the advice to add a pool. A mirrored volume needs two hosts, so a new one joins if only one is left. */
async function addPools({ state, operator }: Run, env: string): Promise<readonly string[]> {
  const [first, second] = state.usable(env);
  const spare = state.hosts.find((one) => one.env === env && !one.isMember && !one.isRemoved);
  if (first !== undefined && second === undefined && spare !== undefined) {
    if (!spare.isOn) await operator.install(spare);
    await operator.join(spare, first.name, true);
  }
  return state.usable(env).map(({ name }) => `pool add ${name} --size 4Gi --yes`);
}

/** Returns the hosts in whose pools the volume has its copies. */
async function copyHosts({ operator }: Run, host: string): Promise<readonly string[]> {
  const { volumes = [] } = (await operator.query<PoolList>(host, 'pool ls')) ?? {};
  return volumes.flatMap(({ copies }) =>
    copies.flatMap((one) => (one.state === 'left' ? [] : one.host)),
  );
}

/** Completes the advice to run `env force-voters`, if hosts that are no longer members have taken their votes along. */
async function replaceFormerVoters(
  run: Run,
  host: string,
  env: string,
): Promise<readonly string[]> {
  const members = run.state.members(env).map(({ name }) => name);
  const voters = await run.operator.voters(host);
  if (voters.every((name) => members.includes(name))) return [];
  const alive = voters.filter((name) => members.includes(name));
  const survivors = alive.length > 0 ? alive : [host];
  // A removed voter whose name is in use again has a suffix. It counts as dead without being listed.
  const dead = voters.filter((name) => !members.includes(name) && run.state.host(name));
  const flag = dead.length === 0 ? '' : ` --dead ${dead.join()}`;
  return [`env force-voters --voters ${survivors.join()}${flag} --yes --confirm ${env}`];
}

/** Returns null once the database runs without edits. The Writes check then requires its first data. */
async function untilFirstVersion(
  run: Run,
  { project, identity }: Client,
  limitMs: number,
): Promise<string | null> {
  const untilMs = run.cluster.nowMs() + limitMs;
  while (identity.edits.length > 0) {
    if (run.cluster.nowMs() >= untilMs)
      return `${project.name} does not return to its first version`;
    await run.wait(1_000);
  }
  return null;
}

type ServiceCount = { readonly name: string; readonly running: number; readonly desired: number };

export async function servicesDown(
  run: Run,
  host: string,
  project: string,
): Promise<readonly ServiceCount[]> {
  const services = (await run.operator.query<ServiceCount[]>(host, 'service ls')) ?? [];
  return services.filter((one) => one.name.startsWith(`${project}-`) && one.running < one.desired);
}

/** Returns null once the project runs, apart from its `broken` services, and acknowledges a write, or else what is wrong. */
export async function untilRecovered(
  run: Run,
  client: Client,
  host: string,
  limitMs: number,
  broken: readonly string[] = [],
): Promise<string | null> {
  const { name } = client.project;
  const untilMs = run.cluster.nowMs() + limitMs;
  for (;;) {
    let problem: string | null = `${name} accepts no writes`;
    if (await client.probe(true)) {
      const down = (await servicesDown(run, host, name)).find((one) => !broken.includes(one.name));
      problem =
        down === undefined
          ? client.secret.problemWith(client.lastReply?.password)
          : `${down.name} runs ${down.running} of ${down.desired} instances`;
    }
    run.throwIfFailed();
    if (problem === null || run.cluster.nowMs() >= untilMs) return problem;
    await run.wait(1_000);
  }
}

/** Returns null once each of these hosts that is a member has received all writes, or else what is wrong. */
async function untilReplicated(
  run: Run,
  { project, writes }: Client,
  hosts: readonly string[],
  limitMs: number,
): Promise<string | null> {
  const untilMs = run.cluster.nowMs() + limitMs;
  for (const { name } of run.state.members(run.state.envOf(project)))
    while (hosts.includes(name) && !writes.isOnDisks((await run.cluster.readDisk(name)).writes)) {
      if (run.cluster.nowMs() >= untilMs) return `${name} does not replicate ${project.name}`;
      await run.wait(250);
    }
  return null;
}

/** Describes a member's parked lease that belongs to no project, and so blocks changes of the voters unnoticed. */
async function leftoverPark({ operator, state }: Run, host: string): Promise<string | null> {
  const leases = (await operator.query<LeaseRow[]>(host, 'lease ls')) ?? [];
  const found = leases.find(
    (lease) =>
      lease.state === 'parked' &&
      state.host(lease.holder ?? '')?.isMember === true &&
      state.setup.projects.every(({ name }) => !lease.title.includes(name)),
  );
  return found === undefined ? null : `${found.title} was removed, but is still parked`;
}
