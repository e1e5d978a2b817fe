/** Reports and deploys the moved tags of Debian's docker-registry, on two hosts with snapshots. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { startForge, type Forge } from '../testbed/forge.ts';
import { makeImage } from '../testbed/image.ts';

const patience = { withinMs: 120_000, everyMs: 500 };
let cluster: TestCluster;
let forge: Forge;
let builder: LocalHost;

const json = (line: string) => cluster.json(0, line.split(' '));
const version = (service: string) =>
  cluster.bed.host(0).mustExec(`trellis exec ${service} -- cat /version`);
const notified = (pattern: RegExp) =>
  eventually(() => {
    const texts = forge.received('webhook').map(({ text }) => text ?? '');
    return texts.find((text) => pattern.test(text)) ?? expect.fail(texts.join('\n'));
  }, patience);
/** A change of the settings makes the next update due at once. */
const updateNow = async () => [
  await json('image auto-update shop --off'),
  await json('image auto-update shop'),
];

async function publish(name: string, text: string, isBroken = false): Promise<void> {
  const changes = [`LABEL org.opencontainers.image.version=${text}`];
  await makeImage(builder, `${forge.registry}/${name}`, {
    files: { '/version': text },
    changes,
    ...(isBroken && { command: ['false'] }),
  });
  await builder.mustExec(`docker push ${forge.registry}/${name}`);
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 2, engines: true, daemonEnv: relaxedTimeouts });
  builder = await cluster.bed.grow({ engine: true });
  forge = await startForge(cluster.bed);
  await publish('web:1.4', '1.4.0');
  await publish('tool:latest', '3.0');
  cluster.bed.host(0).writeFile(
    '/root/shop/compose.yaml',
    `services:
  web: { image: '${forge.registry}/web:1.4', restart: always, volumes: ['data:/data'] }
  tool: { image: '${forge.registry}/tool' }
volumes: { data: }`,
  );
  await json('apply -f /root/shop --wait');
  await cluster.ask(0, 'channel/add', {
    name: 'team',
    type: 'webhook',
    secretUrl: `${forge.base}/webhook/TOKEN`,
  });
}, 300_000);

afterAll(() => cluster?.destroy());

describe('image updates', { timeout: 240_000 }, () => {
  test('reports a moved tag and newer versions, and downloads no manifest twice', async () => {
    const current = { movedTo: null, newerTags: [], error: null };
    expect(await json('image outdated')).toMatchObject([current, current]);
    for (const tag of ['1.4', '1.10', '2.0', '2.1-rc1']) await publish(`web:${tag}`, `${tag}.1`);
    const moved = { movedTo: expect.stringMatching(/^sha256:/), newerTags: ['1.10', '2.0'] };
    expect(await json('image outdated')).toMatchObject([current, moved]);
    const seen = forge.registryLog().length;
    await json('image outdated');
    expect(
      new Set(
        forge
          .registryLog()
          .slice(seen)
          .match(/\w+(?= \/v2\/\w+\/manifests)/g),
      ),
    ).toEqual(new Set(['HEAD']));
    expect(await json('image update shop --dry-run')).toMatchObject({
      updated: [`${forge.registry}/web:1.4`],
    });
    expect(await version('web')).toBe('1.4.0');
  });

  test('deploys a moved tag after a snapshot, but no other major version', async () => {
    await publish('tool:latest', '4.0');
    await updateNow();
    expect(await notified(/updated \S+web:1.4 in shop/)).toContain('another major version');
    expect([await version('web'), await version('tool')]).toEqual(['1.4.1', '3.0']);
    expect(JSON.stringify(await json('storage snapshots shop'))).toContain('before-update');
  });

  test('rolls a bad image back, and neither the next update nor `apply` brings it again', async () => {
    await publish('web:1.4', '1.4.2', true);
    await updateNow();
    await notified(/failed.*previous version runs again/);
    expect(await version('web')).toBe('1.4.1');
    await publish('tool:latest', '3.1');
    await updateNow();
    await notified(/updated \S+tool in shop/);
    await json('apply -f /root/shop --wait');
    expect([await version('web'), await version('tool')]).toEqual(['1.4.1', '3.1']);
  });

  test('does not call an image current while its registry is down', async () => {
    await forge.host.powerCut();
    const { code, stdout } = await cluster.bed.host(0).trellis(['image', 'outdated']);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/not checked.*cannot reach/s)]);
  });
});
