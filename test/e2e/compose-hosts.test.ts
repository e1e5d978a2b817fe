/** Tests bind mounts, the journal and a firewall reload with a Compose project on three hosts with systemd. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { makeImage, webImage } from '../testbed/image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const file = '/root/vault/compose.yaml';
const project = `name: vault
services:
  db: { image: 'demo/db:1', restart: always, stop_grace_period: 1s, volumes: ['data:/www'] }
  app: { image: 'demo/app:1', restart: always, stop_grace_period: 1s }
  backup:
    image: demo/app:1
    command: [wget, -qO, /backups/dump, 'http://db/']
    volumes: ['/mnt/backups:/backups']
    x-trellis: { run: '0 3 1 1 *' }
volumes: { data: }
`;

const notesFile = '/root/notes/compose.yaml';
const notes = `services:
  app:
    image: demo/app:1
    restart: always
    stop_grace_period: 1s
    command: [sh, -c, 'while cat /proc/sys/kernel/random/uuid >>/media/log; do usleep 100000; done']
    volumes: ['/srv/media:/media']
`;
const importedCopy = '/srv/trellis/notes/imported/srv+media';
const patience = { withinMs: 90_000, everyMs: 1_000 };

let cluster: SystemdCluster;

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 3 });
  await webImage(cluster.host(0), 'demo/db:1', 'rows');
  await makeImage(cluster.host(0), 'demo/app:1');
  cluster.host(0).writeFile(file, project);
  await cluster.json(0, ['apply', '-f', file, '--wait', '--watch', '0s']);
}, 900_000);

afterAll(() => cluster?.destroy());

/** Returns the response that `app` gets from `db` on h1, or '' if it cannot connect. */
async function askDatabase(): Promise<string> {
  const app = '$(docker ps -qf label=trellis.service=vault-app)';
  const { stdout } = await cluster
    .host(0)
    .exec(`docker exec ${app} timeout 2 wget -qO- http://db/`);
  return stdout.trim();
}

it("a project's containers reach each other again after nftables is restarted and ufw is enabled", async () => {
  const h1 = cluster.host(0);
  expect(await askDatabase()).toBe('rows');
  // Without this setting, the firewall never sees traffic within a bridge, and the test would prove nothing.
  expect(await h1.mustExec('cat /proc/sys/net/bridge/bridge-nf-call-iptables')).toBe('1\n');
  const peers = [1, 2].map((index) => `ufw allow from ${cluster.host(index).ip}`).join(' && ');
  await h1.mustExec(`${peers} && systemctl restart nftables && ufw --force enable`);
  const forward = await h1.mustExec('iptables -S FORWARD');
  expect(forward).toContain('-P FORWARD DROP');
  expect(forward).not.toContain('DOCKER');
  await eventually(async () => (await askDatabase()) === 'rows', {
    withinMs: 30_000,
    what: 'traffic from app to db',
  });
  const advice = async () => (await cluster.ask<StatusAnswer>(0, 'cluster/status')).differences;
  await eventually(async () => (await advice()).join().includes('systemctl restart docker'), {
    withinMs: 30_000,
    what: "advice on Docker's own rules",
  });
}, 120_000);

it('warnings appear in the journal as plain lines with the warning priority', async () => {
  const journal = (flags: string) =>
    cluster.host(0).mustExec(`journalctl -qu trellis -o cat ${flags}`);
  expect(await journal('-p info')).toMatch(
    /^daemon\.ready version=\S+ state=\/var\/lib\/trellis /m,
  );
  await eventually(async () => /^[\w.-]+ .*engine-rules/m.test(await journal('-p warning')), {
    withinMs: 20_000,
    what: 'a warning about the flushed rules',
  });
  expect(await journal('-p warning')).not.toContain('daemon.ready');
  expect(await journal('')).not.toMatch(/^[{<]/m);
});

it('restarting Docker, as `status` advises, restores its rules', async () => {
  await cluster.host(0).mustExec('systemctl restart docker', { timeoutMs: 90_000 });
  const advice = async () => (await cluster.ask<StatusAnswer>(0, 'cluster/status')).differences;
  await eventually(async () => !(await advice()).join().includes('restart docker'), patience);
  await eventually(async () => (await askDatabase()) === 'rows', patience);
}, 240_000);

it('a host directory pins its project until it is imported, and its disk is watched until then', async () => {
  const h1 = cluster.host(0);
  const status = async () => (await cluster.trellis(0, ['status'])).stdout;
  const says = (text: string) =>
    eventually(async () => expect(await status()).toContain(text) ?? true, patience);
  h1.writeFile(notesFile, notes);
  await h1.mustExec(`set -e; mkdir /srv/media; mount -t tmpfs disk /srv/media; cd /srv/media
    echo photo >photo; chown 1234:5678 photo; chmod 640 photo; ln photo hard; ln -s photo soft`);
  await cluster.json(0, ['apply', '-f', notesFile, '--wait', '--watch', '0s']);
  await says('notes stays on h1 because it mounts /srv/media');
  await h1.mustExec('mount -o remount,bind,ro /srv/media');
  await says('/srv/media is on a file system that has become read-only');
  await h1.mustExec('mount -o remount,bind,rw /srv/media');
  await h1.mustExec('trellis project import-dir notes --yes', { timeoutMs: 120_000 });
  const original = await h1.mustExec('cat /srv/media/log');
  const copy = () => h1.mustExec(`cat ${importedCopy}/log`);
  await eventually(async () => (await copy()).length > original.length, patience);
  expect((await copy()).slice(0, original.length)).toBe(original);
  expect(await cluster.json(0, ['apply', '-f', notesFile])).toMatchObject({ changed: 0 });
  expect(await h1.mustExec('cat /srv/media/log')).toBe(original);
  await says('2 projects: 1 protected');
}, 400_000);

it('a bind mount pins the project to its host until it is declared as the plan suggests, and then the project fails over', async () => {
  const { stdout, stderr } = await cluster.trellis(0, ['plan', '-f', file]);
  const [declaration = ''] = /x-trellis: \{ paths: [^`]*/.exec(stdout + stderr) ?? [];
  expect(declaration).toBe('x-trellis: { paths: { /mnt/backups: shared } }');
  cluster.host(0).writeFile(file, `${project}${declaration.replace('shared', 'local')}\n`);
  // Without `--watch 0s`, `apply` also waits until the standbys can take over.
  await cluster.json(0, ['apply', '-f', file, '--wait']);
  await cluster.waitVoters(3);
  await cluster.host(0).powerCut();
  let holder = 0;
  const hasFailedOver = async (): Promise<boolean> => {
    const db = (await cluster.ps(1, 'vault-db')).find(({ state }) => state === 'running');
    holder = cluster.bed.hosts.findIndex(({ name }) => name === db?.host);
    if (holder > 0) return true;
    throw new Error(JSON.stringify(await cluster.ask(1, 'cluster/status')));
  };
  await eventually(hasFailedOver, { withinMs: 60_000, everyMs: 250, what: 'the failover' });
  await cluster
    .host(holder)
    .mustExec('trellis job run vault-backup --follow', { timeoutMs: 60_000 });
  expect(cluster.host(holder).readFile('/mnt/backups/dump')).toBe('rows\n');
}, 240_000);

it('a project fails over with the files, owners, modes and links of its imported directory', async () => {
  const { host } = await eventually(
    async () =>
      (await cluster.ps(1, 'notes-app')).find(
        (one) => one.state === 'running' && one.host !== 'h1',
      ) ?? false,
    patience,
  );
  const app = '$(docker ps -qf label=trellis.service=notes-app)';
  const output = await cluster
    .host(Number(host.slice(1)) - 1)
    .mustExec(
      `docker exec ${app} cat /media/soft; cd ${importedCopy}; stat -c '%u:%g %a %h' photo; readlink soft`,
    );
  expect(output).toBe('photo\n1234:5678 640 2\nphoto\n');
}, 120_000);
