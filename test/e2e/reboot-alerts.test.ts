/**
 * Tests that a host gets a volatile secret once per boot. All three hosts are vault hosts, and h3 runs the service. The
 * tests share the cluster and run in order.
 */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { AlertRow, EventRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';

const value = randomBytes(15).toString('hex');
const yaml = `apiVersion: trellis/v1
roles: { web: {} }
secrets: { key: { volatile: true } }
services:
  pay: { role: web, image: demo/app:1, count: { perHost: 1 }, stopGrace: 1s, secrets: [key] }
`;
const secretsDir = '/run/trellis/secrets';
const wipe = `umount -l ${secretsDir}/*/ ; rm -rf ${secretsDir}`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [[], [], ['web']] });
  await makeImage(cluster.bed.host(2), 'demo/app:1', { command: ['sleep', '100000'] });
}, 600_000);

afterAll(() => cluster?.destroy());

const onH3 = (script: string): Promise<string> => cluster.bed.host(2).mustExec(script);
const alerts = (): Promise<AlertRow[]> => cluster.ask<AlertRow[]>(0, 'alert/ls');
const copiesOnH3 = (): readonly string[] =>
  filesWithValue(cluster.bed.host(2).rootPath + secretsDir, value);

/** Waits until the assertions in `check` hold. A failure includes the alerts and the end of h3's log. */
async function until(check: () => Promise<unknown>): Promise<void> {
  try {
    await eventually(() => check().then(() => true), { withinMs: 60_000, everyMs: 250 });
  } catch (error) {
    const details = `${JSON.stringify(await alerts())}\n${cluster.log(2).slice(-5_000)}`;
    throw new Error(`${String(error)}\n${details}`, { cause: error });
  }
}

const untilReleased = (): Promise<void> =>
  until(async () => {
    const container = '$(docker ps -q --filter label=trellis.service=pay)';
    expect(await onH3(`docker exec ${container} cat /run/secrets/key`)).toBe(value);
  });

/** Waits until the alerts about boots are exactly those whose 'ID: text' matches the patterns. */
const untilAlerts = (...patterns: RegExp[]): Promise<void> =>
  until(async () => {
    const own = (await alerts()).filter(({ kind }) => /boot|disabled|release/.test(kind));
    expect(own.map(({ id, text }) => `${id}: ${text}`)).toEqual(
      patterns.map((pattern) => expect.stringMatching(pattern)),
    );
  });

/** Waits until h3 has heard from every vault host, and checks that none has sent the value. */
async function untilRefused(reason: string): Promise<void> {
  await until(async () =>
    expect(JSON.stringify(await cluster.ask(2, 'secret/vault'))).toContain(reason),
  );
  expect(copiesOnH3()).toEqual([]);
}

async function rebootH3(how: 'cleanly' | 'by power cut'): Promise<void> {
  const host = cluster.bed.host(2);
  if (how === 'cleanly') await cluster.signalDaemon(2, 'TERM');
  await host.powerCut();
  await host.boot();
  await host.startEngine();
  await cluster.startDaemon(2);
}

async function restartDaemon(script: string): Promise<void> {
  await cluster.signalDaemon(2, 'TERM');
  await onH3(script);
  await cluster.startDaemon(2);
}

describe('a host with a volatile secret', { timeout: 240_000 }, () => {
  it('raises no alert when the voters change or its daemon restarts', async () => {
    await cluster.json(0, ['env', 'set', 'voters', 'h1', '--wait']);
    await cluster.mustApply(0, yaml, []);
    await cluster.ask(0, 'secret/put', { name: 'key', secretValue: 'first' });
    await cluster.json(0, ['env', 'set', 'voters', 'h1,h2,h3', '--wait']);
    await restartDaemon('true');
    await cluster.ask(0, 'secret/put', { name: 'key', secretValue: value });
    await untilReleased();
    expect(copiesOnH3()).not.toEqual([]);
    await untilAlerts();
    await onH3(
      `cp ${secretsDir}/*.boot-key /var/lib/trellis/plugins/reboots/boot /run/boot-id /root`,
    );
  });

  it('gets it after a power cut, with an alert that leaves the status ok', async () => {
    await rebootH3('by power cut');
    await untilReleased();
    await untilAlerts(/^host-rebooted:h3: h3 rebooted at \S+ \S+ UTC without a clean shutdown$/);
    await cluster.waitAsDesired(0);
    expect((await cluster.trellis(0, ['host', 'ls'])).stdout).toMatch(/h3 +ready \(rebooted\)/);
  });

  it('is disabled and drained after a second reboot, until the alert is acknowledged', async () => {
    await rebootH3('cleanly');
    await untilAlerts(/^host-disabled:h3: .* after a clean shutdown; it is drained$/);
    await until(async () => expect((await cluster.hosts(0))[2]?.state).toBe('drained'));
    await untilRefused('h3 is disabled');
    expect((await cluster.trellis(0, ['host', 'show', 'h3'])).stdout).toContain('host ack h3');
    await cluster.json(0, ['alert', 'ack', 'host-disabled:h3']);
    await untilReleased();
    await untilAlerts();
    await cluster.waitReady(3, [0]);
  });

  it('raises no alert for a reboot during `host drain --until-boot`', async () => {
    await cluster.json(0, ['host', 'drain', 'h3', '--until-boot']);
    await rebootH3('cleanly');
    await untilReleased();
    await until(async () => {
      const events = await cluster.json<EventRow[]>(0, ['events', '--max', '500']);
      expect(events.map(({ text }) => text).join('\n')).toContain('h3 rebooted as expected');
    });
    expect((await cluster.hosts(0))[2]?.notes).toBeUndefined();
  });

  it('gets it from no vault host after its memory is wiped, until `host ack`', async () => {
    await restartDaemon(wipe);
    await untilAlerts(/^boot-refused:h3: h3 requested its secrets a second time without rebooting/);
    await untilRefused('a second time');
    const { stdout } = await cluster.trellis(0, ['host', 'ack', 'h3']);
    expect(stdout).toContain('accept the current boot of h3');
    await until(async () => expect(copiesOnH3()).not.toEqual([]));
    await untilAlerts();
  });

  it('gets nothing with an old boot key, as after restoring a snapshot', async () => {
    await restartDaemon(`${wipe}; mkdir ${secretsDir}; cd /root
      cp *.boot-key ${secretsDir}; cp boot /var/lib/trellis/plugins/reboots; cp boot-id /run`);
    await untilAlerts(/^boot-refused:h3: h3 requested its secrets with an outdated boot/);
    await untilRefused('outdated boot');
  });
});
