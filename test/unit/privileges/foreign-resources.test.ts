/** What a project had before resources had owners keeps working, and is listed until an admin allows it. */
import { expect, onTestFinished, test } from 'vitest';
import { keptReferences } from '../../../plugins/permissions/kept-references.ts';
import { PageWorld } from '../../page/world.ts';

const file = (text: string) => `apiVersion: trellis/v1\n${text}`;
const blog = file(`services: { blog-web: { role: web, image: 'demo/site:1', ports: [80] } }
sites: { blog.example.test: { service: blog-web, tls: 'off' } }`);
const shop = (image = 'demo/site:1') =>
  file(`services: { shop-web: { role: web, image: '${image}', ports: ['8080:80'], dependsOn: [blog-web] } }
sites: { blog.example.test/login: { service: shop-web } }`);
const ben = { operator: 'ben' };

async function sharedCluster() {
  const world = await PageWorld.make('shop', {
    hostCount: 1,
    roles: ['web'],
    startWallMs: Date.now(),
  });
  onTestFinished(() => world.stop());
  await world.call('desired/apply', { source: 'blog', text: blog });
  await world.call('desired/apply', { source: 'shop', text: shop() });
  await world.call('project/grant', { project: 'shop', domain: ['*.example.test'] });
  return world;
}

test('a finding lists what a limited operator could not add again, with the grant that allows it', async () => {
  const world = await sharedCluster();
  const advice = () =>
    keptReferences(world.host(0).node)
      .map(({ todo }) => /trellis project grant [^`]*/.exec(todo)![0])
      .toSorted();
  expect(advice()).toEqual([]);
  world.addOperator('ben', [{ right: 'project', project: 'shop' }]);
  expect(advice()).toEqual([
    'trellis project grant shop --domain blog.example.test/login',
    'trellis project grant shop --service blog-web',
  ]);
  world.pass(3_000);
  expect(JSON.stringify(await world.call('cluster/findings'))).toContain('foreign-resource:');
  await world.call('service/update', { service: 'shop-web', variables: { A: 'b' } }, ben);
  const change = { timeoutMs: 1_000, dryRun: true, sticky: true };
  await world.call('site/add', { site: 'blog.example.test/login', ...change }, ben);
  await expect(
    world.call('site/add', { site: 'blog.example.test', ...change }, ben),
  ).rejects.toThrow('access service blog-web');
  await world.call('project/grant', {
    project: 'shop',
    domain: ['blog.example.test/login'],
    service: ['blog-web'],
  });
  expect(advice()).toEqual([]);
  expect(await world.call('project/owners', {}, ben)).toEqual([
    { kind: 'domain', name: 'blog.example.test/login', owner: 'shop', isUsed: true },
  ]);
});

test('a grant names the other owner, a revocation names what stays in use, and the web UI keeps its domain', async () => {
  const world = await sharedCluster();
  world.addOperator('ben', [{ right: 'project', project: 'shop' }]);
  const grants = { project: 'shop', domain: ['blog.example.test/login'], image: ['demo/site'] };
  expect(await world.call('project/grant', grants)).toMatchObject({
    warnings: [expect.stringContaining('belongs to project blog')],
  });
  const { warnings } = await world.call<{ warnings: string[] }>('project/revoke', grants);
  expect(warnings).toEqual([
    expect.stringMatching(/^site blog.example.test\/login keeps using domain/),
    expect.stringMatching(/^service shop-web keeps using image demo\/site/),
  ]);
  await expect(
    world.call('site/add', { site: 'new.example.test', timeoutMs: 1_000 }, ben),
  ).rejects.toThrow('pass `--service NAME`');
  await world.call('desired/apply', {
    source: 'ui',
    text: file('sites: { ui.example.test: { service: trellis } }'),
  });
  await expect(
    world.call('project/grant', { project: 'shop', domain: ['ui.example.test/x'] }),
  ).rejects.toMatchObject({ code: 'CONFLICT' });
});

test.each([
  ['demo/site:2', ['demo/site:2'], true],
  ['demo/other:1', [], false],
  // The project runs a private image that an operator has given it, and may use its other tags.
  ['demo/site:2', [], true],
  // A public image does not open the private builds that have its name.
  ['demo/site:2', ['demo/site:1'], false],
])(
  'a limited operator runs %s if the public images are %j: %s',
  async (image, open: string[], isAllowed) => {
    const world = await sharedCluster();
    const atRegistry = async (name: string, _: unknown, isAnonymous = false) =>
      open.includes(name) || !isAnonymous ? { digest: '', platforms: [] } : null;
    world.services.set('runtime', { atRegistry });
    world.addOperator('ben', [{ right: 'project', project: 'shop' }]);
    const applied = world.call('desired/apply', { source: 'shop', text: shop(image) }, ben);
    expect(await applied.then(() => 'applied', String)).toMatch(
      isAllowed ? /^applied$/ : /project grant shop --image/,
    );
  },
);
