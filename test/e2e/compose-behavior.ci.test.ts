/**
 * Runs generated projects under Docker Compose on one host, and under Trellis on three: as placed, after an update, after
 * a move and after a power cut. Their containers must report the same, unless the plan has named the difference,
 * and the same pairs of them must be able to connect.
 * TRELLIS_COMPOSE_SEEDS, such as 5-8, selects other seeds.
 */
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { Difference } from '../../crdt/compose/differences.ts';
import type { ProjectRow } from '../../daemon/answers/project.ts';
import type { NameRow } from '../../daemon/answers/service.ts';
import { clusterName } from '../../crdt/compose/project-name.ts';
import { eventually } from '../await.ts';
import {
  filesOf,
  projectsOf,
  type ProbeProject,
  type ProbeService,
} from '../conformance/compose/probe-projects.ts';
import {
  connectedPairs,
  makeProbeImage,
  probeContainers,
  reportOf,
  type ProbeContainer,
} from '../conformance/compose/probe.ts';
import { testSize } from '../run/test-size.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { dockerCompose } from '../testbed/docker-compose.ts';
import { untilReplicated } from '../testbed/replicas.ts';
import { Testbed } from '../testbed/testbed.ts';

/** Every two seeds make three projects. Each round gets new hosts, and more than six projects overload two cores. */
const seeds = process.env['TRELLIS_COMPOSE_SEEDS'] ?? testSize({ quick: '1-2', full: '1-134' });
const seedsPerRound = 4;
const [first = 1, last = first] = seeds.split('-').map(Number);
const rounds = Array.from({ length: Math.ceil((last - first + 1) / seedsPerRound) }, (_, index) => {
  const from = first + index * seedsPerRound;
  return { index, from, to: Math.min(last, from + seedsPerRound - 1) };
});
const patiently = { withinMs: 120_000, everyMs: 2_000 };

interface Run {
  readonly project: ProbeProject;
  /** The report under Docker Compose. */
  expected: readonly string[];
  differences: readonly Difference[];
}

let cluster: TestCluster;
let reference: Testbed;

beforeEach(async () => {
  reference = await Testbed.create({ hosts: 1 });
  cluster = await TestCluster.create({ hosts: 3, daemonEnv: relaxedTimeouts });
  await Promise.all([reference, cluster.bed].map((bed) => makeProbeImage(bed.host(0))));
}, 300_000);

afterEach(async ({ task }) => {
  try {
    if (task.result?.state === 'fail')
      for (const { index, name } of cluster?.bed.hosts ?? [])
        console.log(`${name}:\n${cluster.log(index).slice(-20_000)}`);
  } finally {
    await Promise.all([cluster?.destroy(), reference?.destroy()]);
  }
});

function write(host: LocalHost, project: ProbeProject, updated?: string): string {
  for (const [name, text] of Object.entries(filesOf(project, updated)))
    host.writeFile(`/root/${project.name}/${name}`, text);
  return `/root/${project.name}/compose.yaml`;
}

/** Waits until `check` passes for the containers of every project. */
async function untilEach(
  { bed, runs, what }: { bed: Testbed; runs: readonly Run[]; what: string },
  check: (run: Run, containers: readonly ProbeContainer[]) => Promise<void> | void,
): Promise<void> {
  const untilMet = async (run: Run): Promise<void> => {
    const { name, services } = run.project;
    const wanted = services.flatMap((one) =>
      Array.from({ length: one.exitCode === null ? one.replicas : 0 }, () => one.name),
    );
    const isMet = async (): Promise<boolean> => {
      const containers = await probeContainers(bed.hosts, [name]);
      const running = containers.filter(({ state }) => state === 'running');
      const places = running.map(({ service, host }) => `${service} on ${host.name}`).join(', ');
      expect(running.map(({ service }) => service).toSorted(), places).toEqual(wanted.toSorted());
      await check(run, containers);
      return true;
    };
    const file = filesOf(run.project)['compose.yaml'];
    await eventually(isMet, { ...patiently, what: `${file}\n${name} ${what}` });
  };
  await Promise.all(runs.map(untilMet));
  console.log(`${new Date().toISOString()} ${runs.length} projects ${what}`);
}

/** Checks that every container started after its dependencies had met their conditions, and how jobs exited. */
function expectStartOrder({ project }: Run, containers: readonly ProbeContainer[]): void {
  const of = (name: string) => containers.filter(({ service }) => service === name);
  for (const { name, dependsOn, exitCode } of project.services) {
    if (exitCode !== null) expect(of(name)).toMatchObject([{ state: 'exited', exitCode }]);
    for (const [other, condition] of Object.entries(dependsOn)) {
      const reached = of(other).map(({ startedMs, finishedMs }) => {
        const times = { started: startedMs, healthy: startedMs + 1_000 };
        return { ...times, completed_successfully: finishedMs }[condition];
      });
      const startedMs = Math.min(...of(name).map((one) => one.startedMs));
      expect(startedMs, `${name} after ${other}`).toBeGreaterThanOrEqual(Math.min(...reached));
    }
  }
}

function containersOf(
  { hosts }: Testbed,
  runs: readonly Run[],
): Promise<readonly ProbeContainer[]> {
  return probeContainers(
    hosts,
    runs.map(({ project }) => project.name),
  );
}

/** Returns the pairs of containers that can connect. */
async function runUnderCompose(runs: readonly Run[]): Promise<readonly string[]> {
  const host = reference.host(0);
  const compose = await dockerCompose();
  for (const network of new Set(runs.flatMap(({ project }) => project.sharedNetwork ?? [])))
    await host.mustExec(['docker', 'network', 'create', network]);
  const files = runs.map(({ project }) => write(host, project));
  const timeoutMs = patiently.withinMs;
  await Promise.all(
    files.map((file) => host.mustExec(`${compose} -f ${file} up -d`, { timeoutMs })),
  );
  const all = { bed: reference, runs, what: 'under Docker Compose' };
  await untilEach(all, expectStartOrder);
  await untilEach(all, async (run, containers) => {
    const before = run.expected;
    run.expected = await reportOf(containers);
    // Docker answers at random where both projects offer a name on their shared network.
    const isSettled = (line: string): boolean => {
      const name = /^\S+ name (\S+):81=\w+\//.exec(line)?.[1] ?? '';
      const services = pairOf(run, runs).flatMap(({ project }) =>
        project.services.filter(has(name)),
      );
      return services.filter((one) => networksWith(name, one).includes('shared')).length < 2;
    };
    expect(run.expected.filter(isSettled)).toEqual(before.filter(isSettled));
  });
  const pairs = await connectedPairs(await containersOf(reference, runs));
  await host.powerCut();
  return pairs;
}

/**
 * Under Docker Compose, a name that both projects of a pair have may reach either. Where the plan has said so, it must
 * reach the project's own service instead, or nothing if that has the name on none of the client's networks.
 */
function expectedOf({ project, expected, differences }: Run, pair: readonly Run[]): string[] {
  const named = differences.find(({ code }) => code === 'shared-network-names')?.services ?? [];
  return expected.flatMap((line) => {
    const [, client = '', name = '', port] = /^(\S+) name (\S+):(\d+)=/.exec(line) ?? [];
    const owners = pair.flatMap((run) => run.project.services.filter(has(name)));
    if (owners.length < 2 || !named.includes(client)) return line;
    if (port === '80') return [];
    const [from, to] = [client, name].map((one) => project.services.find(has(one))!);
    const isReached =
      to!.exitCode === null &&
      networksWith(client, from!).some((one) => networksWith(name, to!).includes(one));
    const answered = [80, 81].map((one) => `${one}=${project.name}/${to!.name}`);
    return (isReached ? answered : ['81=none']).map((one) => `${client} name ${name}:${one}`);
  });
}

/** Lists the networks on which a service has this name. An alias belongs to one network. */
function networksWith(name: string, { fields }: ProbeService): string[] {
  const all = Object.entries(fields['networks'] as Record<string, { aliases?: string[] }>);
  const aliased = all.filter(([, { aliases = [] }]) => aliases.includes(name));
  return (aliased.length > 0 ? aliased : all).map(([network]) => network);
}

function expectSameReport(report: readonly string[], expected: readonly string[]): void {
  const [trellis, compose] = [new Set(report), new Set(expected)];
  const only = {
    trellis: [...trellis.difference(compose)],
    compose: [...compose.difference(trellis)],
  };
  if (only.trellis.length + only.compose.length > 0) throw new Error(JSON.stringify(only, null, 1));
}

function pairOf(run: Run, runs: readonly Run[]): readonly Run[] {
  return runs.filter(({ project }) => project.probed === run.project.probed);
}

function has(name: string): (service: ProbeService) => boolean {
  return ({ names }) => names.includes(name);
}

/** Lists the lines in which a name of the project's own services was answered by another project. */
function foreignAnswers({ project }: Run, report: readonly string[]): readonly string[] {
  return report.filter((line) => {
    const [, name = '', owner = project.name] = /^\S+ name (\S+):\d+=(\w+)\//.exec(line) ?? [];
    return project.services.some(has(name)) && owner !== project.name;
  });
}

async function compare(runs: readonly Run[], what: string): Promise<void> {
  const foreign: string[] = [];
  await untilEach({ bed: cluster.bed, runs, what }, async (run, containers) => {
    const report = await reportOf(containers);
    foreign.push(...foreignAnswers(run, report));
    expectSameReport(report, expectedOf(run, pairOf(run, runs)));
  });
  expect(foreign, what).toEqual([]);
}

/** Tries every service from every container: by its name in the cluster, its addresses and its cluster port. */
async function comparePairs(runs: readonly Run[], expected: readonly string[]): Promise<void> {
  const names = runs.flatMap(({ project }) =>
    project.services.map(({ name }) => `${clusterName(project.name, name)}:81`),
  );
  const ports = (await cluster.ask<NameRow[]>(0, 'names/show')).flatMap((row) => [
    `${row.ownAddress}:${row.container}`,
    ...[row.address, ...cluster.bed.hosts.map(({ ip }) => ip)].map((one) => `${one}:${row.number}`),
  ]);
  const areConnected = async () => {
    const pairs = await connectedPairs(await containersOf(cluster.bed, runs), [...names, ...ports]);
    expect(pairs).toEqual(expect.arrayContaining([...expected]));
    return pairs;
  };
  // A missing connection may be a timeout on a busy machine, but a surplus one is never tried again.
  const pairs = await eventually(areConnected, { ...patiently, what: 'all pairs connect' });
  expect(pairs).toEqual(expected);
}

async function apply(run: Run, updated?: string): Promise<void> {
  const file = write(cluster.bed.host(0), run.project, updated);
  const answer = await cluster.json<Pick<Run, 'differences'>>(0, ['apply', '-f', file]);
  run.differences = answer.differences;
}

/** Updates each project's first service, on which the others may depend. */
async function update(runs: readonly Run[]): Promise<void> {
  await Promise.all(runs.map((run) => apply(run, run.project.services[0]?.name)));
  await untilEach({ bed: cluster.bed, runs, what: 'is updated' }, ({ project }, containers) => {
    const of = (name = '') =>
      containers.filter(({ service, state }) => service === name && state === 'running');
    const name = project.services[0]?.name ?? '';
    expect(of(name).filter(({ version }) => version !== '2')).toEqual([]);
    const updatedMs = Math.min(...of(name).map(({ startedMs }) => startedMs));
    for (const other of project.services.filter((one) => one.restartsWith.includes(name)))
      for (const { startedMs } of of(other.name)) expect(startedMs).toBeGreaterThan(updatedMs);
  });
}

/** Moves every project to one host, so that projects which were apart now meet. */
async function moveAll(runs: readonly Run[], to: string): Promise<void> {
  const rows = await cluster.ask<ProjectRow[]>(0, 'project/ls');
  const move = async ({ project }: Run): Promise<void> => {
    const isTied = project.services.some((one) => one.replicas === 1 && !one.fields['x-trellis']);
    if (!isTied || rows.find(({ name }) => name === project.name)?.hosts[0] === to) return;
    await cluster.json(0, ['project', 'move', project.name, to, '--yes']);
  };
  await Promise.all(runs.map(move));
}

it.each(rounds)(
  'the projects of seeds $from to $to behave as under Docker Compose',
  async ({ index, from, to }) => {
    const runs = Array.from({ length: to - from + 1 }, (_, i) => projectsOf(from + i))
      .flat()
      .map((project): Run => ({ project, expected: [], differences: [] }));
    const pairs = await runUnderCompose(runs);
    await Promise.all(runs.map((run) => apply(run)));
    await untilEach({ bed: cluster.bed, runs, what: 'starts in order' }, expectStartOrder);
    await compare(runs, 'as placed');
    await comparePairs(runs, pairs);
    await update(runs);
    await compare(runs, 'after an update');
    const victim = cluster.bed.host(1 + (index % 2));
    await moveAll(runs, victim.name);
    await compare(runs, 'after a move');
    await comparePairs(runs, pairs);
    await cluster.waitVoters(3);
    await untilReplicated(cluster, 0);
    await victim.powerCut();
    await compare(runs, 'after a power cut');
  },
  900_000,
);
