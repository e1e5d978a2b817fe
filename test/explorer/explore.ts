/** Runs one sequence on a cluster and checks it. Read this file first. */
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { adopt } from './adoption.ts';
import type { Cluster, CommandResult } from './cluster.ts';
import { checkDeployments, cutDeployer } from './deployments.ts';
import { act, healAll, isolate, powerOff } from './faults.ts';
import { outputOf } from './operator.ts';
import { workloads } from './projects.ts';
import { checkProtection } from './protection.ts';
import { checkRecovery } from './recovery.ts';
import { mayRun, runCommand } from './run-command.ts';
import { Run } from './run.ts';
import { checkSettings } from './settings.ts';
import {
  hasRegistry,
  hostsOf,
  isAdopted,
  isOnVolume,
  rangeExtras,
  realExtras,
  rentedHost,
  simulatedExtras,
  copiesPerProject,
  type Setup,
} from './setup.ts';
import { Violation } from './state.ts';
import {
  formatSequence,
  formatStep,
  type CommandStep,
  type Sequence,
  type Step,
  type StepSource,
} from './steps.ts';
import { checkStatus } from './truth.ts';
import { editFiles, publishImage, pullImage, pushCommit } from './versions.ts';
import { checkWitness } from './witness.ts';
import { hostsWithAllWrites, findCopies } from './copies.ts';
import { checkForks } from './forks.ts';

export interface Exploration {
  /** The steps that ran. A step that did not apply, such as a command on a host that is off, is left out. */
  readonly sequence: Sequence;
  readonly violation: { readonly check: Violation['check']; readonly message: string } | null;
  /** The number of acknowledged writes, and of those that were lost under a loss record. */
  readonly writes: { readonly acknowledged: number; readonly lost: number };
  /** How often the Neighbors check compared a project. */
  readonly comparisons: number;
}

/** How long a fault or a command can take to interrupt a service. */
const [faultEffectMs, commandEffectMs] = [14_000, 3_000];
/** How long a background command runs before the next step. */
const headStartMs = 150;
const slowWriteEveryMs = 6_000;

export async function explore(
  cluster: Cluster,
  setup: Setup,
  source: StepSource,
  print: (line: string) => void,
): Promise<Exploration> {
  const run = new Run(cluster, setup, print);
  const steps: Step[] = [];
  let violation: Exploration['violation'] = null;
  try {
    await deploy(run);
    await findCopies(run);
    for (let step = source(run.state); step !== null; step = source(run.state)) {
      print(`> ${formatStep(step)}`);
      steps.push(step);
      if (run.state.isWriting) await Promise.all(run.clients.map((client) => client.probe(true)));
      if (!(await runStep(run, step))) {
        if ('expected' in step) throw new Violation('Outcome', `\`${step.line}\` could not run`);
        if (step.kind === 'cut deployer' && step.isRequired === true)
          throw new Violation('Outcome', `no deployment was ${step.phase}`);
        // The time that it has waited is part of the run.
        if (step.kind !== 'cut deployer') steps.pop();
      }
      run.throwIfFailed();
      await run.checkDisks();
    }
    await Promise.all(run.background);
    const commands = steps.filter((step) => step.kind === 'command');
    await run.neighbors.check();
    // The recovery changes any project, and never ends.
    run.neighbors.disturb();
    await checkRecovery(run, commands);
    await checkDeployments(run);
    await checkSettings(run);
    if (commands.some(({ line }) => /^project (fork|rehearse) |--rehearse/.test(line)))
      await checkForks(run);
    await checkWitness(run, commands);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = { check: error.check, message: error.message };
  } finally {
    await Promise.all(run.clients.map((client) => client.stop()));
  }
  const sum = (key: keyof Exploration['writes']): number =>
    run.clients.reduce((total, { writes }) => total + writes.counts[key], 0);
  const writes = { acknowledged: sum('acknowledged'), lost: sum('lost') };
  return { sequence: { setup, steps }, violation, writes, comparisons: run.neighbors.comparisons };
}

/** Formats a failed exploration as an entry of `sequences.txt`. */
export function formatFailure(name: string, { violation, sequence }: Exploration): string {
  const problem = `${name}: ${violation?.check}: ${violation?.message}`;
  return `# ${problem.replaceAll('\n', '\n# ')}\n${formatSequence(sequence)}`;
}

/** Creates the cluster, and waits until every project has its first write in all of its copies. */
export async function deploy(run: Run): Promise<void> {
  const { operator, state } = run;
  const unavailable = state.canJump
    ? realExtras
    : [...simulatedExtras, ...rangeExtras, ...workloads];
  const wanted: readonly string[] = [
    ...state.setup.extras,
    ...state.setup.projects.flatMap((one) => one.features),
  ];
  const missing = unavailable.find((one) => wanted.includes(one));
  if (missing !== undefined)
    throw new Violation(
      'Setup',
      `only ${state.canJump ? 'real' : 'simulated'} hosts have ${missing}`,
    );
  if (hasRegistry(state.setup)) await run.cluster.publishImage();
  pushCommit(run, []);
  await operator.createCluster();
  for (const client of run.clients)
    if (isAdopted(state.setup, client.project)) await adopt(run, client);
  for (const client of run.clients) {
    const { name } = client.project;
    await operator.until(`${name} accepts a write`, () => client.probe(true));
    if (isOnVolume(state.setup, client.project)) continue;
    const env = state.envOf(client.project);
    const hosts = hostsOf(state.setup).flatMap((one) =>
      one.env === env && one.hasRole && !one.isSpare ? one.name : [],
    );
    const count = Math.min(hosts.length, copiesPerProject);
    await operator.until(
      `${name} has ${count} copies`,
      async () => (await hostsWithAllWrites(run, client, hosts)).length >= count,
    );
  }
  if (state.setup.extras.includes('provider')) await untilRented(run);
  // Let the hosts report their copies to each other.
  await run.wait(1_500);
  for (const client of run.clients) client.start();
}

async function untilRented({ cluster, operator, state }: Run): Promise<void> {
  await operator.until(
    `${rentedHost} has data`,
    async () => (await cluster.readDisk(rentedHost)).hasNotes === true,
  );
  state.mustKeepNotes = true;
}

/** Returns false if the step does not apply. */
async function runStep(run: Run, step: Step): Promise<boolean> {
  const { state, cluster } = run;
  if (step.kind === 'command') return await runCommandStep(run, step);
  if (step.kind === 'wait') {
    await run.wait(step.seconds * 1_000);
    await findQuarantined(run);
    await findCopies(run);
    await run.neighbors.check();
    return true;
  }
  if (step.kind === 'check status' || step.kind === 'check protection') {
    await run.neighbors.during(() =>
      (step.kind === 'check status' ? checkStatus : checkProtection)(run),
    );
    return true;
  }
  if (step.kind === 'docker pull') return await pullImage(run, step.host);
  state.hasOtherVersions ||= 'edits' in step;
  if (step.kind === 'publish image') return await publishImage(run, step.edits);
  if (step.kind === 'edit') return editFiles(run, run.clients[0]!, step.edits);
  if (step.kind === 'push') return pushCommit(run, step.edits);
  if (step.kind === 'slow down') {
    state.writeEveryMs = slowWriteEveryMs;
    cluster.slowDown?.();
    return true;
  }
  run.unsettledUntilMs = Number.POSITIVE_INFINITY;
  try {
    return await run.neighbors.during(change);
  } finally {
    run.changedMs = cluster.nowMs();
    run.unsettledUntilMs = run.changedMs + faultEffectMs;
  }

  async function change(): Promise<boolean> {
    if (step.kind === 'host' || step.kind === 'join') {
      const host = state.host(step.host);
      if (host === undefined) return false;
      return step.kind === 'host' ? await act(run, host, step.action) : await join(run, step.host);
    }
    if (step.kind === 'cut deployer') return await cutDeployer(run, step.phase);
    if (step.kind === 'isolate')
      await isolate(
        run,
        step.hosts.filter((name) => state.host(name)),
      );
    else if (step.kind === 'heal all') await healAll(run);
    else if (step.kind === 'jump') cluster.jump(step.hours * 3_600_000);
    else if (step.kind === 'power off all')
      await powerOff(
        run,
        state.hosts.filter(({ isOn }) => isOn),
      );
    else if (step.kind === 'power on all')
      await Promise.all(state.members().map((host) => act(run, host, 'power on')));
    else state.isWriting = step.kind === 'resume writes';
    return true;
  }
}

async function runCommandStep(run: Run, step: CommandStep): Promise<boolean> {
  const host = step.host === 'any' ? run.state.usable('prod')[0] : run.state.host(step.host);
  if (host === undefined || !mayRun(run, host, step.line)) return false;
  // Two members that leave at the same time could be the last two.
  if (/^(leave|host remove)\b/.test(step.line) && run.background.size > 0) return false;
  const finished = runCommand(run, host, step.line).then((result) => {
    if (outputOf(result).includes('error USAGE'))
      throw new Violation('Setup', `\`${step.line}\` is malformed: ${outputOf(result)}`);
    checkOutcome(step, result);
    run.unsettledUntilMs = Math.max(run.unsettledUntilMs, run.cluster.nowMs() + commandEffectMs);
  });
  if (!step.isBackground) return await finished.then(() => true);
  run.background.add(finished);
  // A violation is thrown again when the sequence waits for its background commands.
  void Promise.allSettled([finished.then(() => run.background.delete(finished))]);
  await run.wait(headStartMs);
  return true;
}

function checkOutcome({ line, expected }: CommandStep, result: CommandResult): void {
  if (expected === undefined) return;
  const [outcome, output] = [result.code === 0 ? 'ok' : 'fails', outputOf(result)];
  if (outcome !== expected.outcome || !new RegExp(expected.pattern, 's').test(output))
    throw new Violation('Outcome', `\`${line}\` exited with ${result.code}:\n${output}`);
}

async function join(run: Run, name: string): Promise<boolean> {
  const host = run.state.host(name)!;
  const [through] = run.state.usable(host.env);
  if (name === rentedHost) return false;
  if (host.isMember || host.isRemoved || host.isDiskFull || through === undefined) return false;
  if (!host.isOn) await run.operator.install(host);
  await act(run, host, 'start daemon');
  run.print(`    ${outputOf(await run.operator.join(host, through.name, true))}`);
  return true;
}

async function findQuarantined({ state, operator, clients }: Run): Promise<void> {
  const [host] = state.usable('prod');
  if (host === undefined || clients.every(({ writes }) => writes.counts.lost === 0)) return;
  const rows = (await operator.query<StorageRow[]>(host.name, 'storage ls')) ?? [];
  state.quarantined = rows.flatMap((row) =>
    row.hosts.flatMap((copy) =>
      copy.asides.map(({ name }) => `${row.name} ${name} --host ${copy.host}`),
    ),
  );
}
