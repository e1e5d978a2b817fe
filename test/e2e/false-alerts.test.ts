/**
 * Runs healthy deployments, moves and reboots, over 100 in the full run, and restarts and prunes Docker. None of them may
 * raise an alert.
 */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { AlertRow, EventRow } from '../../daemon/answers/overview.ts';
import type { CandidateRow, LeaseDetails } from '../../daemon/answers/lease.ts';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage, webImage } from '../testbed/image.ts';
import { untilReplicated } from '../testbed/replicas.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';

const projects = ['one', 'two', 'three', 'four'];
/** Each round has a deployment and a move of every project, and one reboot. */
const rounds = testSize({ quick: 2, full: 11 });
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['db'], ['db'], ['db']] });
  await webImage(cluster.bed.host(0), 'demo/web:1', 'hello');
  await cluster.waitVoters(3);
  // A reboot that nobody announced is meant to raise `host-rebooted`.
  await cluster.json(0, ['env', 'set', 'reboots', '00:00-24:00']);
}, 240_000);

afterAll(() => cluster?.destroy());

async function deploy(name: string, db: string): Promise<void> {
  const common = 'restart: always, stop_grace_period: 2s';
  const file = `services:
  db: { ${db}, ${common}, volumes: ['data:/data'] }
  web: { image: 'demo/web:1', ${common}, depends_on: [db] }
volumes: { data: }`;
  cluster.bed.host(0).writeFile(`/root/${name}/compose.yaml`, file);
  await cluster.json(0, ['apply', '-f', `/root/${name}`, '--yes', '--wait'], 300_000);
}

/** Returns the alerts that were listed or recorded as events while `act` ran. */
async function alertsDuring(act: () => Promise<void>): Promise<readonly string[]> {
  const began = new Date().toISOString();
  const found = new Set<string>();
  let isOver = false;
  const look = async (): Promise<boolean> => {
    for (const { id, text } of await cluster.ask<AlertRow[]>(0, 'alert/ls'))
      found.add(`${id}: ${text}`);
    return isOver;
  };
  await Promise.all([
    act().finally(() => (isOver = true)),
    eventually(look, { withinMs: 400_000, everyMs: 1_000 }),
  ]);
  for (const { kind, at, text } of await cluster.json<EventRow[]>(0, ['events', '--max', '500']))
    if (kind.startsWith('alert.') && at > began) found.add(`${kind}: ${text}`);
  return [...found];
}

/** Takes the steps that the systemd units take at a shutdown. */
async function reboot(index: number): Promise<void> {
  const host = cluster.bed.host(index);
  await cluster.json(index, ['lease', 'yield', '--keep-parked']);
  await cluster.signalDaemon(index, 'TERM');
  await host.mustExec('trellis daemon --stop-containers');
  await host.powerCut();
  await cluster.powerOn(index);
  await cluster.waitReady(3);
}

it('raises no alert during a pull of 70 s and an initial copy of 1 GB', async () => {
  for (const host of cluster.bed.hosts) {
    await makeImage(host, 'slow:1', { files: { '/padding': new Uint8Array(40 << 20) } });
    await host.mustExec(
      'mkdir /run/slow && docker save slow:1 | tar -C /run/slow -x && docker rmi slow:1',
    );
    const program = join(import.meta.dirname, '../testbed/registry-main.mjs');
    const env = { BYTES_PER_SECOND: '630000' };
    const server = await host.spawn([process.execPath, program, '5000', 'slow', '/run/slow'], {
      env,
    });
    await eventually(() => server.log().includes('listening'), { withinMs: 10_000 });
  }
  const fill = 'mkdir -p /srv/large && head -c 1000000000 /dev/urandom > /srv/large/file';
  await cluster.bed.host(0).mustExec(fill);
  const large = `apiVersion: trellis/v1
roles: { db: {} }
storage: { large: { role: db, driver: sync, exclusive: true, path: /srv/large } }
services: { reader: { role: db, image: 'demo/web:1', follows: large } }`;
  const act = async (): Promise<void> => {
    await Promise.all([
      deploy('slow', 'image: 127.0.0.1:5000/slow:1'),
      cluster.mustApply(0, large),
    ]);
    await untilReplicated(cluster, 0);
    const rows = await cluster.ask<StorageRow[]>(0, 'storage/ls');
    const copies = rows.find(({ name }) => name === 'large')!.hosts;
    expect(copies.map(({ bytes }) => (bytes ?? 0) >= 1e9)).toEqual([true, true, true]);
    await cluster.json(0, ['down', 'slow', '--yes']);
  };
  expect(await alertsDuring(act)).toEqual([]);
}, 500_000);

it.each(Array.from({ length: rounds }, (_, round) => round))(
  'raises no alert in round %i',
  async (round) => {
    const index = 1 + (round % 2);
    const act = async (): Promise<void> => {
      await Promise.all(
        projects.map((name) => deploy(name, `image: demo/web:1, environment: { ROUND: ${round} }`)),
      );
      await Promise.all(
        projects.map((name) =>
          cluster.json(0, ['project', 'move', name, `h${index + 1}`, '--yes']),
        ),
      );
      await reboot(index);
      await cluster.waitAsDesired(0, 90_000);
    };
    expect(await alertsDuring(act)).toEqual([]);
  },
  500_000,
);

describe('maintenance of Docker', { timeout: 600_000 }, () => {
  const restarts = testSize({ quick: 2, full: 20 });
  const patiently = { withinMs: 60_000, everyMs: 500 };
  const file = `services:
  db:
    image: demo/web:1
    command: sh -c 'trap "sleep 3; exit" TERM; sleep 1000000 & wait'
    restart: always
    volumes: ['data:/data']
    secrets: [key]
  web: { image: 'demo/web:1', restart: always, ports: ['8080:80'], depends_on: [db] }
  worker: { image: 'demo/web:1' }
volumes: { data: }
secrets: { key: { file: ./key } }`;
  const lease = (): Promise<LeaseDetails> => cluster.ask(0, 'lease/show', { name: 'shop' });
  const move = (host: string) => cluster.json(0, ['project', 'move', 'shop', host, '--yes']);
  const h3 = async (): Promise<CandidateRow> =>
    (await lease()).candidates.find(({ host }) => host === 'h3')!;
  const untilReady = () => eventually(async () => (await h3()).mayTake, patiently);
  const containers = async (index: number, options: string): Promise<readonly string[]> => {
    const list = await cluster.bed.host(index).mustExec(`docker ps -qf name=-shop- ${options}`);
    return list.split('\n').filter(Boolean);
  };

  beforeAll(async () => {
    cluster.bed.host(0).writeFile('/root/shop/compose.yaml', file);
    cluster.bed.host(0).writeFile('/root/shop/key', 'vk7qa-m2xdw-9hrtz');
    await cluster.json(0, ['apply', '-f', '/root/shop', '--yes', '--wait'], 300_000);
    await untilReplicated(cluster, 0);
    await move('h3');
    await untilReplicated(cluster, 0);
    await move('h2');
  }, 400_000);

  it(`moves nothing and raises no alert in ${restarts} restarts on the primary`, async () => {
    const { holder, epoch } = await lease();
    const act = async (): Promise<void> => {
      for (let count = 0; count < restarts; count++) {
        await cluster.bed.host(1).stopEngine();
        await cluster.bed.host(1).startEngine();
        await eventually(async () => (await containers(1, '')).length === 3, patiently);
      }
      await cluster.waitAsDesired(0, 60_000);
    };
    expect(await alertsDuring(act)).toEqual([]);
    expect(await lease()).toMatchObject({ holder, epoch });
  });

  it('leaves a standby ready after its networks, images and secret files are removed', async () => {
    const host = cluster.bed.host(2);
    const act = async (): Promise<void> => {
      for (const command of ['network prune -f', 'system prune -af --volumes']) {
        const before = await containers(2, '-a');
        await host.mustExec(`docker ${command}`);
        const recreated = async () =>
          (await containers(2, '-a')).filter((id) => !before.includes(id));
        await eventually(async () => (await recreated()).length === 3, patiently);
        await untilReady();
      }
      const mount =
        '{{range .Mounts}}{{if eq .Destination "/run/secrets/key"}}{{.Source}}{{end}}{{end}}';
      const inspect = `docker inspect -f '${mount}' $(docker ps -aqf name=-shop-db)`;
      const secret = (await host.mustExec(inspect)).trim();
      await host.mustExec(['rm', secret]);
      await eventually(() => host.exists(secret), patiently);
      await move('h3');
    };
    expect(await alertsDuring(act)).toEqual([]);
    await untilReplicated(cluster, 0);
    await move('h2');
  });

  it('makes a standby unfit only while another network has the name of its own', async () => {
    const host = cluster.bed.host(2);
    const name = (
      await host.mustExec("docker network ls -f name=-shop --format '{{.Name}}'")
    ).trim();
    // The daemon would recreate the network at once.
    await cluster.signalDaemon(2, 'TERM');
    await host.mustExec(`docker network rm ${name} && docker network create ${name}`);
    await cluster.startDaemon(2);
    const advice = async () => /`(docker network rm \w+)`/.exec(JSON.stringify(await h3()))?.[1];
    const command = await eventually(advice, patiently);
    expect((await h3()).mayTake).toBe(false);
    await host.mustExec(command);
    await untilReady();
  });

  it('makes a standby unfit only while another container has its port', async () => {
    const host = cluster.bed.host(2);
    // A running daemon reserves the port.
    await cluster.signalDaemon(2, 'TERM');
    await host.mustExec('docker run -d --name other -p 0.0.0.0:8080:80 demo/web:1');
    await cluster.startDaemon(2);
    const reason = {
      text: 'port 8080 is in use by container other',
      remedy: 'stop the container or program that uses the port on h3',
    };
    await eventually(async () => {
      expect((await h3()).reasons).toMatchObject([reason]);
      return true;
    }, patiently);
    await host.mustExec('docker rm -f other');
    await untilReady();
    await move('h3');
  });
});
