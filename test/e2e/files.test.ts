/**
 * Tests configuration values and files in real containers on three hosts: how they are delivered, how they are updated,
 * and what happens to manual changes.
 */
import { createHash, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import type { EventRow } from '../../daemon/answers/overview.ts';
import type { ChangeAnswer } from '../../daemon/answers/rollout.ts';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';
import { underLoad } from '../testbed/under-load.ts';

const all = [0, 1, 2];
const slowStartS = 10;
const large = randomBytes(200_000);

/**
 * Serves the files as it read them at startup or at the last SIGHUP. If a file contains the word `bad`, the script
 * exits or fails its health check.
 */
const program = `#!/bin/sh
grep -q bad /etc/shop.ini && { echo 'cannot read shop.ini'; exit 1; }
load() {
  cat /etc/live.conf /etc/parts/part.conf > /www/loaded
  if grep -q bad /etc/live.conf; then rm -f /www/well; else echo yes > /www/well; fi
}
trap 'date +%s >> /www/signals; load' HUP
trap exit TERM
mkdir -p /www; load; echo "1 $(hostname)" > /www/index.html
sleep "$SLOW"
httpd -f -p 80 -h /www &
while :; do wait $!; done
`;

const yaml = (live = 'one, and a tail') => `apiVersion: trellis/v1
roles: { web: {} }
config:
  shop.currency: { default: EUR }
  shop.sender: { description: address that orders are mailed from }
  slow: { default: 0 }
  part: { default: a }
files:
  shop-ini:
    template: |
      self = {{ services.shop.host }}:{{ services.shop.ports.http }}
      money = {{ config.shop.currency }}, mail = {{ config.shop.sender }}
    variants: [{ when: { dc: west }, template: { from: ./west.ini } }]
    mode: 640
    owner: '1000:1000'
  live.conf: { content: "${live}\\n", onChange: reload }
  part.conf: { template: "part {{ config.part }}\\n", onChange: reload }
  logo: { content: { from: logo.bin } }
  motd: { template: "{{ host.name }} {{ config.shop.currency }}\\n", path: /var/lib/shop/motd, role: web }
services:
  shop:
    role: web
    image: demo/shop:1
    count: { perHost: 1 }
    env: { SLOW: "{{config.slow}}" }
    ports: [{ name: http, container: 80 }]
    health: { http: /well, interval: 1s }
    update: { watch: 2s, healthTimeout: 30s }
    files:
      - { file: shop-ini, mount: /etc/shop.ini }
      - { file: live.conf, mount: /etc/live.conf }
      - { file: part.conf, mount: /etc/parts/ }
      - { file: logo, mount: /srv/logo.bin }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: all.map(() => ['web']) });
  await cluster.waitVoters(3);
  const first = cluster.bed.host(0);
  const files = { '/bin/serve': program };
  await makeImage(first, 'demo/shop:1', { files, command: ['/bin/serve'] });
  first.writeFile('/run/west.ini', '\ufeffwest = {{ config.shop.currency }}\r\n');
  first.writeFile('/run/logo.bin', large);
  await cluster.json(0, ['host', 'set', 'h3', 'dc=west']);
}, 600_000);

afterAll(() => cluster?.destroy());

/** Waits until the service has exactly one container on the host, and returns its ID. */
function containerOn(index: number): Promise<string> {
  return eventually(
    async () => {
      const text = await cluster.bed
        .host(index)
        .mustExec('docker ps -q --no-trunc --filter label=trellis.service=shop');
      const ids = text.trim().split('\n');
      return ids.length === 1 && ids[0] !== '' ? ids[0] : null;
    },
    { withinMs: 90_000, everyMs: 300, what: `one container on host ${index}` },
  );
}

const containers = (): Promise<string[]> => Promise.all(all.map(containerOn));

async function inside(index: number, script: string): Promise<string> {
  const id = await containerOn(index);
  return await cluster.bed.host(index).mustExec(['docker', 'exec', id, 'sh', '-c', script]);
}

const everywhere = (script: string): Promise<string[]> =>
  Promise.all(all.map((index) => inside(index, script)));

const thrice = (text: string): string[] => all.map(() => text);

const until = (what: string, isSo: () => Promise<boolean>): Promise<unknown> =>
  eventually(isSo, { withinMs: 90_000, everyMs: 1_000, what });

const untilSettled = (): Promise<unknown> =>
  until('no rollout is in progress', async () => {
    const changes = await cluster.ask<ChangeAnswer[]>(0, 'service/progress');
    return changes.every(({ slots }) =>
      slots.every(({ state }) => state === 'there' || state === 'refused'),
    );
  });

const set = (name: string, value: string) =>
  cluster.trellis(0, ['config', 'set', name, value, '--wait', '--timeout', '300s'], 320_000);

const gaps = (times: readonly number[]): number[] =>
  times.toSorted((a, b) => a - b).flatMap((at, i, sorted) => (i === 0 ? [] : at - sorted[i - 1]!));

describe('a service with values and files', { timeout: 600_000 }, () => {
  it('is rejected while a value is missing, and then gets each file rendered for its host', async () => {
    const refused = await cluster.apply(0, yaml());
    expect(refused.stdout).toMatch(/line 5: config\.shop\.sender .*--set shop\.sender=VALUE/);
    await cluster.mustApply(0, yaml(), ['--set', 'shop.sender=a&b@example.com', '--wait']);
    const { ports } = await cluster.ask<ServiceDetails>(0, 'service/show', { service: 'shop' });
    const own = new RegExp(
      `^self = shop\\.\\w+\\.internal:${ports[0]?.number}\nmoney = EUR, mail = a&b@example.com\n$`,
    );
    expect(await everywhere('cat /etc/shop.ini')).toEqual([
      expect.stringMatching(own),
      expect.stringMatching(own),
      'west = EUR\n',
    ]);
    expect(await everywhere('stat -c "%a %u:%g" /etc/shop.ini')).toEqual(thrice('640 1000:1000\n'));
    const hash = createHash('sha256').update(large).digest('hex');
    expect(await everywhere('sha256sum < /srv/logo.bin')).toEqual(thrice(`${hash}  -\n`));
    expect(cluster.bed.host(1).readFile('/var/lib/shop/motd')).toBe('h2 EUR\n');
  });

  it('fails `--wait` if a file cannot be written on its host', async () => {
    cluster.bed.host(1).writeFile('/var/lib/shop/theirs', 'theirs');
    const text =
      'apiVersion: trellis/v1\nfiles: { ours: { content: x, path: /var/lib/shop/theirs, role: web } }';
    cluster.bed.host(0).writeFile('/run/ours.yaml', text);
    const apply = ['apply', '-f', '/run/ours.yaml', '--wait', '--yes'];
    expect((await cluster.trellis(0, apply)).stderr).toContain(
      'h2: cannot write file ours because /var/lib/shop/theirs already exists',
    );
    await cluster.bed.host(1).mustExec('rm /var/lib/shop/theirs');
    cluster.bed.host(0).writeFile('/run/ours.yaml', text.replace('content: x', 'content: y'));
    await cluster.json(0, apply);
    expect(cluster.bed.host(1).readFile('/var/lib/shop/theirs')).toBe('y');
  });

  it('shows new content in the plan, writes it before the reload signal, and changes nothing on a second apply', async () => {
    const before = await containers();
    const dry = (await cluster.apply(0, yaml('two'), ['--dry-run'])).data as ApplyAnswer;
    expect(dry.plan?.services).toEqual([
      { name: 'shop', what: 'file live.conf', how: 'without a restart: reloaded, one at a time' },
      { name: 'file live.conf', what: 'content', how: '- "one, and a tail"; + "two"' },
    ]);
    await cluster.mustApply(0, yaml('two'));
    expect(await everywhere('cat /www/loaded')).toEqual(thrice('two\npart a\n'));
    const signals = await everywhere('cat /www/signals');
    expect(signals.map((text) => text.trim().split('\n').length)).toEqual([1, 1, 1]);
    expect(Math.min(...gaps(signals.map(Number)))).toBeGreaterThanOrEqual(1);
    const again = (await cluster.apply(0, yaml('two'))).data as ApplyAnswer;
    expect([again.hash, again.plan?.services]).toEqual([null, []]);
    expect(await set('part', 'b')).toMatchObject({ code: 0 });
    expect(await everywhere('cat /www/loaded')).toEqual(thrice('two\npart b\n'));
    expect(await containers()).toEqual(before);
  });

  it('reverts content that makes the first instance unhealthy, without recreating the container', async () => {
    const before = await containers();
    const count = async (): Promise<number[]> =>
      (await everywhere('wc -l < /www/signals')).map(Number);
    const reported = await count();
    const failed = await cluster.apply(0, yaml('bad'));
    expect(failed.stdout).toMatch(/did not become ready.*404/);
    await until('the previous content is loaded', async () =>
      (await everywhere('cat /www/loaded')).every((text) => text === 'two\npart b\n'),
    );
    expect(
      (await count()).map((now, index) => now - reported[index]!).toSorted((a, b) => a - b),
    ).toEqual([0, 0, 2]);
    expect(await containers()).toEqual(before);
    await cluster.mustApply(0, yaml('two'));
  });

  it('undoes and reports manual changes, and still receives later content', async () => {
    const host = cluster.bed.host(1);
    const format =
      '{{range .Mounts}}{{if eq .Destination "/etc/live.conf"}}{{.Source}}{{end}}{{end}}';
    const source = await host.mustExec(['docker', 'inspect', '-f', format, await containerOn(1)]);
    await host.mustExec(['sed', '-i', 's/two/own/', source.trim()]);
    await host.mustExec('chmod 666 /var/lib/shop/motd');
    await until('both are reported', async () => {
      const texts = (await cluster.json<EventRow[]>(0, ['events', '--max', '500']))
        .map(({ text }) => text)
        .join();
      return (
        /restored file live\.conf of shop-.*: it had different content/.test(texts) &&
        texts.includes('restored file motd at /var/lib/shop/motd: it had mode 666')
      );
    });
    expect(await host.mustExec('stat -c %a /var/lib/shop/motd')).toBe('644\n');
    await cluster.mustApply(0, yaml('three'));
    expect(await everywhere('cat /etc/live.conf')).toEqual(thrice('three\n'));
  });

  it('can still be restarted by Docker alone after a reload', async () => {
    const host = cluster.bed.host(2);
    const id = await containerOn(2);
    const saved = await host.mustExec(
      `cat "$(docker info -f '{{.DockerRootDir}}')/containers/${id}/config.v2.json"`,
    );
    expect(JSON.parse(saved)).toMatchObject({ HasBeenManuallyStopped: false });
  });

  it('restarts slow instances one at a time when a value changes, and no request fails', async () => {
    const before = await containers();
    const shop = await cluster.ask<ServiceDetails>(0, 'service/show', { service: 'shop' });
    const url = `http://${shop.address}:${shop.ports[0]?.number}/`;
    const asking = { part: '-shop-', url, isSlowAsked: false, newEveryMs: 100, keptEveryMs: 500 };
    const { load, running } = await underLoad(cluster.bed.hosts, asking, async () => {
      expect(await set('slow', String(slowStartS))).toMatchObject({ code: 0 });
    });
    expect({ complaints: load.complaints, fewest: running.fewest }).toEqual({
      complaints: [],
      fewest: 3,
    });
    const now = await containers();
    expect(now.filter((id) => before.includes(id))).toEqual([]);
    const started = await Promise.all(
      all.map((index) =>
        cluster.bed.host(index).mustExec(['docker', 'inspect', '-f', '{{.Created}}', now[index]!]),
      ),
    );
    const times = started.map((text) => Date.parse(text.trim()));
    expect(Math.min(...gaps(times))).toBeGreaterThanOrEqual(slowStartS * 1_000);
  });

  it('keeps its containers and their content when a value is bad, and can be rolled back by command', async () => {
    const before = await containers();
    const failed = await set('shop.currency', 'bad');
    expect(failed.stderr).toContain('cannot read shop.ini');
    await untilSettled();
    expect(await containers()).toEqual(before);
    expect(await inside(2, 'cat /etc/shop.ini')).toBe('west = EUR\n');
    await cluster.json(0, ['service', 'rollback', 'shop', '--wait']);
    expect(await cluster.json(0, ['config', 'get', 'shop.currency'])).toMatchObject({
      value: 'EUR',
      from: 'default',
    });
    expect(await containers()).toEqual(before);
    await cluster.waitAsDesired(0);
  });

  it('resumes a reload that was interrupted by killing its daemon', async () => {
    const before = await containers();
    await cluster.mustApply(0, yaml('four').replace('watch: 2s', 'watch: 15s'), []);
    const first = await eventually(
      async () => {
        const index = (await everywhere('cat /etc/live.conf')).indexOf('four\n');
        return index < 0 ? null : { index };
      },
      { withinMs: 60_000, everyMs: 200, what: 'the first instance has the content' },
    );
    await cluster.signalDaemon(first.index, 'KILL');
    expect((await everywhere('cat /etc/live.conf')).filter((one) => one === 'four\n')).toHaveLength(
      1,
    );
    await cluster.startDaemon(first.index);
    await until('all have loaded it', async () =>
      (await everywhere('cat /www/loaded')).every((text) => text.startsWith('four\n')),
    );
    await cluster.waitAsDesired(0, 120_000);
    expect(await containers()).toEqual(before);
  });
});

const exclusive = `apiVersion: trellis/v1
config: { word: { default: one } }
files: { db.conf: { template: "{{ config.word }}\\n", onChange: reload } }
services:
  db:
    role: web
    image: demo/db:1
    exclusive: true
    update: { watch: 1s }
    files: [{ file: db.conf, mount: /etc/db.conf }]
    reload: [sh, -c, 'if grep -q bad /etc/db.conf; then echo no such word; exit 3; fi; cp /etc/db.conf /tmp/loaded']
`;

describe('an exclusive service with files', { timeout: 600_000 }, () => {
  const holder = async (): Promise<number> =>
    eventually(async () => (await cluster.holders('service db'))[0] ?? null, {
      withinMs: 60_000,
      what: 'a host holds db',
    }).then(({ index }) => index);
  const inDb = async (script: string): Promise<string> =>
    await cluster.bed
      .host(await holder())
      .mustExec(`docker exec $(docker ps -q --filter label=trellis.service=db) ${script}`);

  it('is reloaded by its reload command, reverts if that command fails, and has the content after a switchover', async () => {
    await makeImage(cluster.bed.host(0), 'demo/db:1');
    await cluster.mustApply(0, exclusive, ['--source', 'db', '--wait']);
    expect(await set('word', 'two')).toMatchObject({ code: 0 });
    expect(await inDb('cat /tmp/loaded')).toBe('two\n');
    expect((await set('word', 'bad')).stderr).toContain('sh exited with code 3: no such word');
    expect(await inDb('cat /etc/db.conf')).toBe('two\n');
    expect(await set('word', 'three')).toMatchObject({ code: 0 });
    const next = ((await holder()) + 1) % all.length;
    await cluster.json(0, ['lease', 'switch', 'db', '--to', `h${next + 1}`, '--yes']);
    await until('db runs on the next host', async () =>
      (await cluster.containers(next)).some((name) => name.includes('-db-')),
    );
    expect([await holder(), await inDb('cat /etc/db.conf')]).toEqual([next, 'three\n']);
  });
});
