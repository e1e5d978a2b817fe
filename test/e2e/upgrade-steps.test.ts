/** Follows the changelog's steps for upgrading from 0.3.0, on three installed hosts with a busy PostgreSQL, a Git project and a token. */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildBundle } from '../../bootstrap/release/build.ts';
import { addOtherRuntime } from '../../bootstrap/release/other-architecture.ts';
import { version } from '../../daemon/base/version.ts';
import { AutomatedProjects } from '../testbed/automated-projects.ts';
import { BankProject } from '../testbed/bank-project.ts';
import { bundleCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import { GuideShell } from '../testbed/guide-shell.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { WriteLoad } from '../testbed/write-load.ts';

const dir = mkdtempSync('/var/tmp/trellis-releases-');
let cluster: SystemdCluster;
let bank: BankProject;
let automated: AutomatedProjects;
let load: WriteLoad;
let entry = 0;

const versions = async () => (await cluster.hosts(0)).map((host) => host.version);
const primary = async () => (await cluster.holders('storage bank'))[0]!.index;

beforeAll(async () => {
  const bundle = await bundleCommit(
    releasedCommits().find((one) => one.startsWith('c9d8c0bf'))!,
    dir,
  );
  const { file } = await buildBundle(dir, version, addOtherRuntime);
  cluster = await SystemdCluster.install({ hosts: 3, bundle, packages: ['git'] });
  await cluster.waitVoters(3);
  bank = new BankProject(cluster, () => cluster.host(entry).ip);
  await bank.deploy();
  automated = new AutomatedProjects(cluster);
  await automated.create('before');
  copyFileSync(file, `${cluster.host(0).rootPath}/root/bank/${path.basename(file)}`);
  await cluster.host(0).mustExec('ln -s bank /root/shop');
  load = new WriteLoad(bank);
}, 20 * 60_000);

afterAll(async () => {
  const stopped = load?.stop();
  automated?.stop();
  await cluster?.destroy();
  await stopped;
  bank?.disconnect();
  rmSync(dir, { recursive: true, force: true });
});

test(
  'Git and the token deploy at every step, and the database keeps running, loses no row and still fails over',
  { timeout: 1_500_000 },
  async () => {
    const steps = new GuideShell('../../../CHANGELOG', cluster.host(0));
    const startTime = () =>
      cluster
        .host(0)
        .mustExec("trellis exec bank-db -- psql -U bank -Atc 'SELECT pg_postmaster_start_time()'");
    steps.values['--all'] = '--all --observe 10s';
    await steps.through('--redundancy', { until: /./ });
    const [started, oldVersions, beforeMs] = [await startTime(), await versions(), Date.now()];

    const upgrade = `trellis upgrade --all --to trellis-${version}-*.tar.gz`;
    expect(await steps.type(upgrade, { exit: 1 })).toContain('apt-get install libatomic1');
    expect(await versions()).toEqual(oldVersions);
    await steps.through('upgrade status');
    expect(await versions()).toEqual([version, version, version]);
    await automated.deploy('upgraded', 0);
    await steps.type('trellis upgrade rollback');
    expect(await versions()).toEqual(oldVersions);
    for (const host of cluster.bed.hosts)
      await host.mustExec('systemctl disable --now trellis-ipv6');
    await automated.deploy('rolled-back', 0);
    await steps.type(upgrade);
    expect(await versions()).toEqual([version, version, version]);
    await automated.deploy('upgraded-again', 0);
    await steps.through('trellis plan');
    await automated.deploy('raised', 0);
    await load.waitForWrites(20);
    console.log(`longest pause of writes: ${load.longestGapMs(beforeMs)} ms`);
    expect(await load.takeLost(await primary())).toEqual([]);
    expect(await startTime()).toBe(started);

    await steps.type('trellis status --redundancy', { until: '1 more failure' });
    const victim = await primary();
    entry = (victim + 1) % 3;
    await cluster.host(victim).powerCut();
    await load.waitForWrites(20);
    await bank.checkIntegrity();
  },
);
