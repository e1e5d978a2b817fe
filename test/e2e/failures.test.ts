/**
 * Tests failing services on real container engines. `apply --wait` fails immediately with the reason, and `status`,
 * `ps` and `alert ls` report the same reason. All cases share two hosts.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { DoctorAnswer } from '../../daemon/answers/doctor.ts';
import type { StatusAnswer, AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage, webImage } from '../testbed/image.ts';

let cluster: TestCluster;
let h1: LocalHost;

const apply = (services: string, flags = ['--wait']) =>
  cluster.apply(0, `apiVersion: trellis/v1\nservices:\n${services}`, flags);
const alerts = () => cluster.ask<AlertRow[]>(0, 'alert/ls');
const status = () => cluster.ask<StatusAnswer>(0, 'cluster/status');
const page = async (port: number): Promise<string> =>
  (await h1.exec(['curl', '-s', '-m', '3', `http://${h1.ip}:${port}/`])).stdout.trim();

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, roles: [['web'], ['other']] });
  h1 = cluster.bed.host(0);
  await webImage(h1, 'demo/site:1', 'site');
  await makeImage(h1, 'demo/crash:1', {
    command: ['sh', '-c', 'echo reading /etc/crash.conf; echo no such file >&2; exit 3'],
  });
  const roles = 'apiVersion: trellis/v1\nroles: { web: {}, other: {} }\n';
  await cluster.mustApply(0, roles, ['--source', 'roles']);
}, 240_000);

afterAll(() => cluster?.destroy());

describe('a failing service', { timeout: 120_000 }, () => {
  it.each([
    ['crash', 'image: demo/crash:1', /^crash-0 on h1 has exited .*exit code 3$/, 'no such file'],
    [
      'sick',
      'image: demo/site:1, ports: [{ name: http, container: 80 }], health: { http: { port: http, path: /missing }, interval: 1s, timeout: 1s, retries: 2, startPeriod: 1s }',
      /^the health check of sick-0 on h1 is failing: HTTP 404 for \/missing$/,
      '',
    ],
    [
      'lost',
      'image: demo/nowhere:1',
      /^lost-0 on h1 cannot start: image demo\/nowhere:1 is unavailable/,
      '',
    ],
    [
      'late',
      'image: demo/site:1, ports: [{ name: http, container: 80, host: 8090 }]',
      /^late-0 on h1 cannot start: port 8090 is in use by busybox/,
      '',
    ],
  ])(
    '%s: is reported immediately, with the same message in every command',
    async (name, fields, cause, output) => {
      const program = await h1.spawn(['busybox', 'httpd', '-f', '-p', '8090']);
      const { code, data } = await apply(`  ${name}: { role: web, stopGrace: 1s, ${fields} }\n`);
      expect([code, data]).toMatchObject([1, { error: { code: 'SERVICE_FAILED' } }]);
      const { details } = (data as { error: { details: { reason: string; output: string[] } } })
        .error;
      expect(details.reason).toMatch(cause);
      expect(details.output.join('\n')).toContain(output);
      const { services, differences } = await status();
      expect(services.find((row) => row.name === name)?.cause).toMatch(cause);
      expect(differences.join('\n')).toContain(`service ${name}: `);
      expect((await cluster.ps(0, name))[0]?.cause).toMatch(cause);
      const alert = (await alerts()).find(({ id }) => id === `service-down:${name}`);
      expect(alert?.text).toMatch(cause);
      expect(alert?.todo).not.toBe('');
      await program.signal('KILL');
      await cluster.mustApply(0, 'apiVersion: trellis/v1\n', ['--prune', '--yes']);
    },
  );

  it('is reported when another process uses its new port, and moves to that port once it is free', async () => {
    const site = (port: number) =>
      `  site: { role: web, image: demo/site:1, stopGrace: 1s, ports: [{ name: http, container: 80, host: ${port} }] }\n`;
    expect((await apply(site(8091))).code).toBe(0);
    const program = await h1.spawn(['busybox', 'httpd', '-f', '-p', '8092']);
    const { code, data } = await apply(site(8092));
    expect([code, JSON.stringify(data)]).toEqual([1, expect.stringContaining('in use by busybox')]);
    await program.signal('KILL');
    expect((await apply(site(8092))).code).toBe(0);
    expect(await page(8092)).toBe('site');
  });

  it('is recreated when its image is rebuilt under the same name', async () => {
    await webImage(h1, 'demo/site:1', 'rebuilt');
    // Simulate a host that loads iptables rules slowly. `--wait` must not return while the rules still point to the old
    // container.
    const slow = '#!/bin/sh\nsleep 1\nexec /usr/sbin/iptables-restore "$@"\n';
    h1.writeFile('/usr/local/sbin/iptables-restore', slow, 0o755);
    const same = `  site: { role: web, image: demo/site:1, stopGrace: 1s, ports: [{ name: http, container: 80, host: 8092 }] }\n`;
    expect((await apply(same)).code).toBe(0);
    expect(await page(8092)).toBe('rebuilt');
  });
});

it("an alert suggests the command to run when Docker's firewall rules have been flushed", async () => {
  await h1.mustExec('nft flush ruleset');
  const isReported = async () =>
    (await alerts()).find(({ id }) => id === 'host-fault:engine-rules on h1');
  await eventually(async () => (await isReported()) !== undefined, {
    withinMs: 60_000,
    what: 'an alert',
  });
  expect((await isReported())?.todo).toContain('systemctl restart docker');
  expect((await status()).differences.join('\n')).toContain('systemctl restart docker');
  const doctor = (await cluster.trellis(0, ['doctor', '--json'])).data as DoctorAnswer;
  expect(doctor.checks.find(({ name }) => name === 'surroundings')).toMatchObject({
    result: 'fail',
    todo: expect.stringContaining('systemctl restart docker') as string,
  });
  // Trellis has restored its own rules automatically.
  await eventually(async () => (await page(8092)) === 'rebuilt', { withinMs: 20_000 });
  await h1.stopEngine('kill');
  await h1.startEngine();
  await eventually(async () => (await isReported()) === undefined, {
    withinMs: 60_000,
    what: 'the alert has cleared',
  });
}, 180_000);
