/** Damages one state file in a new cluster with data, secrets and backups, and observes the host after a reboot. */
import { basename, dirname } from 'node:path';
import type { Finding } from '../../../daemon/answers/finding.ts';
import type { VaultAnswer } from '../../../plugins/secrets/operations/answers.ts';
import { deploy } from '../../explorer/explore.ts';
import { outputOf, passphrasePath } from '../../explorer/operator.ts';
import { logName } from '../../explorer/projects.ts';
import { Run } from '../../explorer/run.ts';
import { hostCountOf, type Setup } from '../../explorer/setup.ts';
import { Violation } from '../../explorer/state.ts';
import type { Inode } from './file-system.ts';
import type { Machine } from './machine.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import type { DamageJob, DamageResult } from './thread.ts';

type Verdict = Omit<DamageResult, 'paths'>;

const recoveryMsMax = 45_000;

const damages: Readonly<
  Record<NonNullable<DamageJob['damage']>['kind'], (file: Inode) => unknown>
> = {
  truncated: (file) => (file.data = file.data.subarray(0, file.data.length >> 1)),
  corrupt: ({ data }) =>
    data
      .subarray(data.length >> 1)
      .subarray(0, 16)
      .fill(1),
  unreadable: (file) => (file.isUnreadable = true),
};

export function runDamage({ layout, host, damage }: DamageJob): Promise<DamageResult> {
  Error.stackTraceLimit = 0;
  const setup: Setup = {
    layout,
    hasStaging: false,
    method: 'rsync',
    extras: ['backups'],
    projects: [{ name: 'shop', features: ['secret'] }],
  };
  const cluster = new SimulatedCluster(hostCountOf(setup), null, setup.extras);
  const machine = cluster.kernel.machines.find(({ name }) => name === host)!;
  // The guard may refuse to start if it names the file. The daemon must then report that it is missing.
  const isRefusal = (crash: string): boolean =>
    damage !== undefined && crash.startsWith('guard ') && crash.includes(damage.path);
  cluster.crashes = () => cluster.kernel.crashes.filter((one) => !isRefusal(one));
  const run = new Run(cluster, setup, () => undefined);
  const work = async (): Promise<DamageResult> => {
    cluster.slowDown();
    // All writes are replicated before the reboot, so none may be lost.
    run.state.isWriting = false;
    await deploy(run);
    await run.operator.until('all works', async () => (await problemOf(run, host)) === null);
    // Otherwise the backup would be reported as interrupted.
    await run.wait(1_000);
    const paths = stateFiles(machine);
    try {
      return { paths, ...(await reboot(run, machine, damage)) };
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      return { paths, outcome: 'failed', details: `${error.check}: ${error.message}` };
    }
  };
  return cluster.kernel.run(work());
}

function stateFiles({ files }: Machine): readonly string[] {
  return ['/var/lib', '/srv']
    .flatMap((root) => [...files.below(files.get(root), `${root}/`)])
    .flatMap(([path, { kind, data }]) =>
      kind === 'file' && data.length > 0 && basename(path) !== logName ? path : [],
    );
}

async function reboot(run: Run, machine: Machine, damage: DamageJob['damage']): Promise<Verdict> {
  const { files, name } = machine;
  const known = await findingsOn(run, name);
  machine.powerOff();
  const original = damage && Buffer.from(files.get(damage.path).data);
  if (damage !== undefined) damages[damage.kind](files.get(damage.path));
  const problem = await bootAndWait(run, machine);
  if (problem === null) return { outcome: 'recovered', details: '' };
  if (damage === undefined) throw new Violation('Recovery', problem);
  const refusal = machine.daemonFailure;
  const added = (await findingsOn(run, name)).filter(({ id }) =>
    known.every((one) => one.id !== id),
  );
  const details = refusal ?? added.map(({ text }) => text).join('; ');
  if (refusal === null && added.length === 0)
    throw new Violation('Truth', `there is no finding, but ${problem}`);
  if (refusal?.includes(dirname(damage.path)) === false)
    throw new Violation('Truth', `the refusal does not say what is damaged: ${refusal}`);

  // The daemon has destroyed nothing if everything works again with the intact file.
  machine.powerOff();
  files.put(damage.path, original!).isUnreadable = false;
  const remaining = await bootAndWait(run, machine);
  if (remaining !== null)
    throw new Violation('Recovery', `after "${details}" and with the intact file, ${remaining}`);
  return { outcome: refusal === null ? 'reported' : 'refused', details };
}

async function findingsOn({ operator }: Run, host: string): Promise<readonly Finding[]> {
  const all = (await operator.query<Finding[]>(host, 'findings')) ?? [];
  // The reboot has a finding of its own.
  return all.filter(({ id }) => !id.includes('reboot'));
}

/** Returns null once everything works, or else what is wrong. */
async function bootAndWait(run: Run, machine: Machine): Promise<string | null> {
  const { cluster, operator } = run;
  await cluster.act(machine.name, 'power on');
  const untilMs = cluster.nowMs() + recoveryMsMax;
  for (;;) {
    await run.wait(2_000);
    await run.checkDisks();
    if (machine.daemonFailure !== null) return machine.daemonFailure;
    await operator.run(machine.name, `login --passphrase-file ${passphrasePath}`);
    const problem = await problemOf(run, machine.name);
    run.throwIfFailed();
    if (problem === null || cluster.nowMs() > untilMs) return problem;
  }
}

async function problemOf(run: Run, host: string): Promise<string | null> {
  const { cluster, operator, state } = run;
  const client = run.clients[0]!;
  if (!(await client.probe(true))) return 'the database accepts no writes';
  const wrongSecret = client.secret.problemWith(client.lastReply?.password);
  if (wrongSecret !== null) throw new Violation('Secrets', wrongSecret);
  await run.wait(3_000);
  for (const { name } of state.members())
    if (!client.writes.isOnDisks((await cluster.readDisk(name)).writes))
      return `${name} does not replicate`;
  const vault = await operator.query<VaultAnswer>(host, 'secret vault');
  if (vault?.hosts.every((one) => one.state === 'open') !== true)
    return `the vault is not open: ${JSON.stringify(vault)}`;
  const backup = await operator.run(host, 'backup run shop');
  return backup.code === 0 ? null : `a backup fails: ${outputOf(backup)}`;
}
