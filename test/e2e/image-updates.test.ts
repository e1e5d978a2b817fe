/** Reports and deploys the moved tags of Debian's docker-registry, on three hosts with snapshots. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ProjectVersion } from '../../daemon/answers/history.ts';
import type { ListedImage } from '../../daemon/answers/image.ts';
import type { ProjectRow } from '../../daemon/answers/project.ts';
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
  cluster = await TestCluster.create({ hosts: 3, engines: true, daemonEnv: relaxedTimeouts });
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

  test('runs two versions of one tag in two projects', { timeout: 420_000 }, async () => {
    const image = `${forge.registry}/db:7`;
    const versions = async () => [await version('blog-db'), await version('wiki-db')];
    const containers = async () => {
      const list = 'docker ps --all --quiet --filter name=blog-db';
      return await Promise.all([0, 1, 2].map((index) => cluster.bed.host(index).mustExec(list)));
    };
    const stored = async () =>
      (await cluster.ask<ListedImage[]>(0, 'image/ls'))
        .flatMap(({ reference, projects }) => (reference === image ? projects!.join() : []))
        .toSorted();
    const untilProtected = () =>
      eventually(async () => {
        const rows = await cluster.ask<ProjectRow[]>(0, 'project/ls');
        for (const { name, protection } of rows.filter((row) => row.name !== 'shop'))
          expect(protection, name).toMatchObject({ state: 'protected' });
        return true;
      }, patience);
    await publish('db:7', '7.0');
    for (const project of ['blog', 'wiki']) {
      const db = `{ image: '${image}', restart: always, stop_grace_period: 1s, volumes: ['data:/data'] }`;
      const file = `services: { db: ${db} }\nvolumes: { data: }`;
      cluster.bed.host(0).writeFile(`/root/${project}/compose.yaml`, file);
      await json(`apply -f /root/${project} --wait`);
    }
    expect(await stored()).toEqual(['blog,wiki']);
    await untilProtected();
    const before = await containers();

    await publish('db:7', '7.1');
    await json('apply -f /root/wiki --pull --wait');
    expect(await versions()).toEqual(['7.0', '7.1']);
    const [{ version: earlier }] = await cluster.ask<[ProjectVersion]>(0, 'project/versions', {
      project: 'wiki',
    });
    await publish('db:7', '7.2');
    expect(await json('image update wiki')).toMatchObject({ updated: [image], skipped: [] });
    expect(await versions()).toEqual(['7.0', '7.2']);
    await json(`project rollback wiki --to ${earlier} --yes --wait`);
    expect(await versions()).toEqual(['7.0', '7.1']);

    await makeImage(cluster.bed.host(0), image, { files: { '/version': '7.3' } });
    await json(`image push ${image}`);
    expect(await stored()).toEqual(['', 'blog', 'wiki']);
    await json('image rm --unused');
    expect(await stored()).toEqual(['blog', 'wiki']);
    expect(await containers()).toEqual(before);

    // Both projects fail over together, and the registry no longer has their versions under the tag.
    for (const project of ['blog', 'wiki']) {
      await untilProtected();
      const [holder] = await cluster.holders(`storage ${project}`);
      if (holder!.index !== 1) await json(`project move ${project} h2 --yes`);
    }
    await untilProtected();
    await cluster.bed.host(1).powerCut();
    expect(await eventually(versions, patience)).toEqual(['7.0', '7.1']);
  });

  test('does not call an image current while its registry is down', async () => {
    await forge.host.powerCut();
    const { code, stdout } = await cluster.bed.host(0).trellis(['image', 'outdated']);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/not checked.*cannot reach/s)]);
  });
});
