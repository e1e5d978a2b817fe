/** What the soak test runs: three production hosts with PostgreSQL and a site, and a staging host with the same site. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { copyFileSync } from 'node:fs';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { BankProject } from '../testbed/bank-project.ts';
import { BundleVariants } from '../testbed/bundle-variants.ts';
import { makeImage } from '../testbed/image.ts';
import { waitForPaths } from '../testbed/private-network.ts';
import { storedLines } from '../testbed/stored-log.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { heartbeatDir, SoakHost } from './host.ts';
import { heartbeatMs } from './verdicts.ts';

export const production = [0, 1, 2];
export const staging = 3;
export const patiently = { withinMs: 300_000, everyMs: 1_000 };
const slow = { timeoutMs: 15 * 60_000 };

/** The heartbeat service is part of the project, so it runs under the same lease as the database. */
const bankOverride = String.raw`
x-trellis:
  keepHourly: 0 # Disk usage levels off only when the retention period has passed, by default after a week.
  keepDaily: 0
  backup: { repository: offsite, schedule: '*/5 * * * *' }
  paths: { ${heartbeatDir}: local }
services:
  heartbeat:
    image: postgres:15
    restart: always
    stop_grace_period: 1s
    command: [perl, '-MTime::HiRes=time,sleep', -e, 'open F, ">>/beats/log"; while (syswrite F, int(time * 1000) . "\n") { sleep ${heartbeatMs / 1_000} }']
    volumes: ['${heartbeatDir}:/beats', 'data:/var/lib/postgresql/data:ro']
`;

const siteFile = (version: number): string => `apiVersion: trellis/v1
roles: { web: {} }
services:
  shop: { role: web, image: 'demo/shop:${version}', count: 2, secrets: [token], ports: [{ name: http, container: 80 }] }
sites: { ':8080': { service: shop } }`;

export class Deployment {
  readonly cluster: SystemdCluster;
  readonly bank: BankProject;
  /** The host that clients connect to. */
  entry = 0;
  readonly #tokens = { staging: '', default: '' };
  #version = 0;

  private constructor(cluster: SystemdCluster) {
    this.cluster = cluster;
    this.bank = new BankProject(cluster, () => cluster.host(this.entry).ip);
  }

  static async create(cleanup: AsyncDisposableStack): Promise<Deployment> {
    const bundles = cleanup.adopt(await BundleVariants.build(), (one) => one.remove());
    const targets = cleanup.adopt(await BackupTargets.start(), (one) => one.destroy());
    const cluster = await SystemdCluster.install({
      hosts: production.length,
      spareHosts: 1,
      packages: ['restic', 'openssh-client'],
      hostClass: SoakHost,
      bundle: await bundles.make('1.0.1'),
    });
    cleanup.defer(() => cluster.destroy());
    copyFileSync(await bundles.make('1.0.2'), `${cluster.host(0).rootPath}/root/next.tar.gz`);
    await eventually(
      async () => (await cluster.leaseStatus(0)).chosen?.config.voters.length === production.length,
      patiently,
    );
    await targets.connect(cluster.bed);
    const deployment = new Deployment(cluster);
    cleanup.defer(() => deployment.bank.disconnect());
    await deployment.#deploy(targets);
    return deployment;
  }

  async #deploy({ sftp }: BackupTargets): Promise<void> {
    await this.trellis('secret put password --wait', randomUUID());
    await this.trellis('secret put key --wait', sftp.privateKey);
    await this.trellis(
      `repository add offsite ${sftp.url}/soak --password-secret password --credentials-secret key --host-key '${sftp.hostKey}'`,
    );
    await this.bank.deploy(bankOverride);
    for (const role of ['web', 'lb'])
      await this.trellis(`role add ${role} --host h1 --host h2 --host h3`);
    await this.trellis('env create staging --before default --empty');
    const invite = 'invite --env staging --role web --role lb'.split(' ');
    const { command } = await this.cluster.json<{ command: string }>(0, invite);
    await this.cluster.host(staging).mustExec(command, slow);
    await this.cluster.waitReady(1, [staging]);
    await this.rollOut();
  }

  get hosts(): readonly SoakHost[] {
    return this.cluster.bed.hosts as readonly SoakHost[];
  }

  /** Runs a command on the first host. */
  trellis(line: string, input = ''): Promise<string> {
    return this.cluster.host(0).mustExec(`trellis ${line}`, { ...slow, input });
  }

  /** Deploys a new image and a new secret, first to staging and then to production. */
  async rollOut(): Promise<void> {
    const version = ++this.#version;
    const serve = `echo ${version} $(cat /run/secrets/token) >/tmp/index.html; httpd -fvv -p 80 -h /tmp & trap exit TERM; wait`;
    await makeImage(this.cluster.host(0), `demo/shop:${version}`, { command: ['sh', '-c', serve] });
    this.cluster.host(0).writeFile('/root/shop.yaml', siteFile(version));
    for (const env of ['staging', 'default'] as const) {
      this.#tokens[env] = randomUUID();
      await this.trellis(
        `secret put token --env ${env} --confirm-env ${env} --yes --wait`,
        this.#tokens[env],
      );
      await this.trellis(`apply -f /root/shop.yaml --env ${env} --confirm-env ${env} --yes --wait`);
      const images = await this.trellis(`image ls --env ${env}`);
      assert(!images.includes(`demo/shop:${version - 2} `), `an old image remains:\n${images}`);
    }
    // Trellis leaves the images that a user has built in the engine.
    if (version > 2) await this.cluster.host(0).mustExec(`docker rmi demo/shop:${version - 2}`);
  }

  async upgrade(): Promise<void> {
    for (const env of ['staging', 'default'])
      await this.trellis(`upgrade --all --env ${env} --to /root/next.tar.gz --observe 5s --yes`);
    for (const { index } of this.hosts)
      assert.equal((await this.cluster.leaseStatus(index)).version, '1.0.2');
  }

  /** A failed primary keeps its unreplicated writes until an operator decides about them. */
  async discardQuarantined(): Promise<void> {
    const [row] = await this.cluster.ask<[StorageRow]>(0, 'storage/ls');
    for (const { host, asides } of row.hosts)
      for (const { name } of asides)
        await this.trellis(`storage discard bank ${name} --host ${host} --yes`);
  }

  /** Compares every byte of the replicas with the primary, because the database notices only some damage. */
  async compareReplicas(): Promise<void> {
    const label = randomUUID();
    const enter = `cd /srv/trellis/.bank.trellis/btrfs/snapshots/*_${label}/files`;
    const onAll = (command: string): Promise<string[]> =>
      Promise.all(production.map((index) => this.cluster.host(index).mustExec(command, slow)));
    await this.trellis(`storage snapshot bank ${label}`);
    await eventually(() => onAll(enter), { ...patiently, what: 'the snapshot on all hosts' });
    const [first = '', ...others] = await onAll(`${enter} && find -type f | sort | xargs cksum`);
    assert.match(first, /pg_wal/);
    for (const other of others) assert.equal(other, first);
    await this.trellis(`storage snapshot bank --rm ${label} --yes`);
  }

  /** Waits until the site on a host serves the current version with the secret of its environment. */
  async untilServing(index: number): Promise<void> {
    const { ip, name } = this.cluster.host(index);
    const expected = `${this.#version} ${this.#tokens[index === staging ? 'staging' : 'default']}\n`;
    const curl = ['curl', '-sSm5', '--noproxy', '*', `http://${ip}:8080/`];
    await eventually(
      async () => {
        const { stdout, stderr } = await this.cluster.onLan(curl);
        assert.equal(stdout + stderr, expected);
        return true;
      },
      { ...patiently, what: `the site on ${name}` },
    );
  }

  /** Waits until hosts, tunnels, sites, the stored log and the replicas work, and returns the database's primary. */
  async untilRecovered(): Promise<number> {
    await this.cluster.waitReady(production.length);
    const paths = { 'h1 h2': 'direct', 'h1 h3': 'direct', 'h2 h3': 'direct' };
    assert.equal((await waitForPaths(this.cluster, paths)).encryption, 'on');
    const grep = randomUUID();
    for (const host of this.hosts) {
      await this.untilServing(host.index);
      await host.mustExec(['logger', grep]);
    }
    await storedLines(this.cluster, { grep }, production.length);
    await storedLines(this.cluster, { grep, env: 'staging' });
    const { index } = await eventually(
      async () => {
        const [row] = await this.cluster.ask<[StorageRow]>(0, 'storage/ls');
        const ready = row.hosts.filter(
          (copy) => copy.isAlive && copy.isInSync && copy.epoch === row.epoch,
        );
        assert.equal(ready.length, production.length, JSON.stringify(row));
        return (await this.cluster.holders('storage bank'))[0];
      },
      { ...patiently, what: 'replicas in sync' },
    );
    return index;
  }
}
