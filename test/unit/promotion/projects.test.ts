/** Promotes Compose projects, and edits them afterwards in both environments. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { Chained } from '../../page/chained.ts';
import { cli } from './fixture.ts';

const web = { image: 'demo/web:1', environment: { FEATURE: '${FEATURE}', MODE: 'fast' } };
const confirmed = '--yes --confirm-env prod';

async function chainOf(envs?: string[]): Promise<Chained> {
  const chain = await Chained.make(envs);
  onTestFinished(() => chain.world.stop());
  return chain;
}

/** Applies the project `shop` with the CLI. Its `.env` sets FEATURE to off. */
function apply(chain: Chained, env: string, project: object, flags = '') {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-promotion-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'compose.yaml'), stringify({ name: 'shop', ...project }));
  writeFileSync(join(dir, '.env'), 'FEATURE=off\n');
  const line = `apply -f ${dir}/compose.yaml --env ${env} --yes --confirm-env ${env} ${flags}`;
  return cli(chain, line.trim());
}

async function succeeds(run: ReturnType<typeof cli>): Promise<void> {
  const { exit, error } = await run;
  expect(exit, error).toBe(0);
}

async function promoted(services: object = { web }): Promise<Chained> {
  const chain = await chainOf();
  await succeeds(apply(chain, 'staging', { services }));
  await chain.promote({ set: 'web' in services ? { FEATURE: 'off' } : {} });
  return chain;
}

const envOf = (chain: Chained, service = 'shop-web') => chain.view().services.get(service)?.env;

async function promotable(chain: Chained): Promise<string[]> {
  const { fields, questions } = await chain.promote({ dryRun: true });
  return [...fields.map(({ path }) => path), ...questions.map(({ subject }) => subject)];
}

describe('the first apply of a promoted project', () => {
  test('keeps a change that was made there, also after a later promotion', async () => {
    const chain = await promoted();
    await succeeds(cli(chain, `service update shop-web --set-env WORKERS=8 ${confirmed}`));
    const next = { services: { web: { ...web, image: 'demo/web:2' } } };
    await succeeds(apply(chain, 'staging', next));
    await chain.promote();
    expect((await apply(chain, 'prod', next)).error).toMatch(/env\/WORKERS \(now "8"\) changed/);
    expect((await cli(chain, `down shop ${confirmed}`)).error).toContain('would be removed');
    expect(envOf(chain)).toHaveProperty('WORKERS');
    await succeeds(apply(chain, 'prod', next, '--overwrite'));
    expect(envOf(chain)).toEqual({ FEATURE: 'off', MODE: 'fast' });
  });

  test('may be a `down`, if the project was only promoted', async () => {
    const chain = await promoted();
    await succeeds(apply(chain, 'staging', { services: { web: { ...web, command: ['a'] } } }));
    await chain.promote();
    await succeeds(cli(chain, `down shop ${confirmed}`));
    expect(chain.view().services.size).toBe(0);
  });

  test('replaces what was only promoted', async () => {
    const chain = await promoted();
    await succeeds(apply(chain, 'staging', { services: { web: { ...web, image: 'demo/web:2' } } }));
    await chain.promote();
    await succeeds(apply(chain, 'prod', { services: { web: { image: 'demo/web:3' } } }));
    expect(chain.view().services.get('shop-web')).toMatchObject({ image: 'demo/web:3', env: {} });
  });
});

describe('a variable from .env', () => {
  test('stays local when another one is edited in the web UI, and when that is undone', async () => {
    const chain = await promoted();
    const exported = { env: 'staging', source: 'shop', format: 'json' };
    const was = JSON.stringify(await chain.call('desired/export', exported));
    // The web UI converts an export, in which every value is literal.
    const { hash } = await chain.call<{ hash: string }>('desired/apply', {
      env: 'staging',
      was,
      text: was.replace('fast', 'slow'),
      localVariables: { 'shop-web': [] },
      noPush: true,
    });
    expect(await promotable(chain)).toEqual(['services/shop-web/env/MODE']);
    await succeeds(cli(chain, `history undo ${hash} --env staging --yes`));
    await succeeds(cli(chain, 'service update shop-web --set-env FEATURE=on --env staging --yes'));
    expect(await promotable(chain)).toEqual([]);
  });

  test('is local again when a rollback brings it back', async () => {
    const chain = await promoted();
    chain.world.pass(30_000);
    const services = { web: { ...web, environment: { MODE: 'fast' } } };
    await succeeds(apply(chain, 'staging', { services }));
    chain.world.pass(30_000);
    await succeeds(cli(chain, 'service rollback shop-web --env staging --yes'));
    expect(chain.view('staging').services.get('shop-web')?.env).toHaveProperty('FEATURE');
    expect(await promotable(chain)).toEqual([]);
  });

  test('is no conflict if the change or its revert gives it the same value', async () => {
    const chain = await promoted();
    const literal = { ...web, environment: { ...web.environment, FEATURE: 'off' } };
    await succeeds(apply(chain, 'staging', { services: { web: literal } }));
    await chain.promote();
    await succeeds(apply(chain, 'staging', { services: { web } }));
    await chain.promote();
    await chain.call('change/revert', { names: ['staging-3'] });
    expect(envOf(chain)).toEqual({ FEATURE: 'off', MODE: 'fast' });
  });
});

test('the first variable that a command gives to a service is promoted, in both directions', async () => {
  const chain = await promoted({ a: { image: 'demo/a:1' }, b: { image: 'demo/b:1' } });
  await succeeds(cli(chain, 'service update shop-a --set-env A=1 --env staging --yes'));
  await succeeds(cli(chain, `service update shop-b --set-env B=2 ${confirmed}`));
  await chain.promote();
  await chain.promote({ from: 'prod', env: 'staging' });
  expect(envOf(chain, 'shop-a')).toEqual({ A: '1' });
  expect(chain.view('staging').services.get('shop-b')?.env).toEqual({ B: '2' });
});

describe('a project that is promoted from one host to three', () => {
  const envs = ['prod', 'prod', 'prod', 'staging'];

  test('is the same as if it was applied there', async () => {
    const project = {
      services: {
        web: { image: 'demo/web:1', deploy: { replicas: 3 }, depends_on: ['db'], networks: ['in'] },
        db: { image: 'demo/db:1', volumes: ['data:/data'], networks: { in: { aliases: ['pg'] } } },
        worker: {
          image: 'demo/web:1',
          depends_on: { db: { condition: 'service_started', restart: true } },
        },
      },
      networks: { in: {} },
      volumes: { data: {} },
    };
    const [viaStaging, direct] = [await chainOf(envs), await chainOf(envs)];
    await succeeds(apply(viaStaging, 'staging', project));
    await viaStaging.promote();
    await succeeds(apply(direct, 'prod', project));
    const outcome = async (chain: Chained) => {
      const { placements } = chain.world.host(0).node.committedPlan()!.plan;
      const hosts = placements.filter(({ serviceName }) => serviceName === 'shop-web');
      const file = await chain.call('desired/export', { source: 'shop', format: 'json' });
      return { file, webHosts: new Set(hosts.map(({ host }) => host)).size };
    };
    const result = await outcome(viaStaging);
    expect(result).toEqual(await outcome(direct));
    expect(result).toMatchObject({ webHosts: 3, file: { storage: { shop: { driver: 'sync' } } } });
  });

  test('comes with a warning if it cannot fail over', async () => {
    const chain = await chainOf(envs);
    // A Compose project gets this storage where no host can hold leases.
    const storage = { shop: { role: 'web', path: '/srv/trellis/shop' } };
    await chain.apply('staging', { storage }, { source: 'shop' });
    expect((await chain.promote()).warnings.join()).toContain('will not be replicated');
  });

  test('asks for a host if it is pinned to the host of staging', async () => {
    const chain = await chainOf(envs);
    const services = { web: { image: 'demo/web:1', volumes: ['/mnt/photos:/photos'] } };
    await succeeds(apply(chain, 'staging', { services }, '--init-on h4'));
    const path = 'storage/shop/placement/hosts';
    expect((await chain.refused('cluster/promote')).message).toContain(`--set ${path}=`);
    expect((await chain.refused('cluster/promote', { set: { [path]: 'h9' } })).message).toContain(
      'h9',
    );
    await chain.promote({ set: { [path]: 'h2' } });
    expect(chain.view().storage.get('shop')?.placement).toMatchObject({ hosts: ['h2'] });
  });
});

describe('the form for variables', () => {
  const set = (chain: Chained, ...variables: object[]) =>
    chain.call('project/set-variables', {
      env: 'staging',
      source: 'shop',
      variables: variables.map((one) => ({ service: 'shop-web', ...one })),
    });
  const list = (chain: Chained) =>
    chain.call('project/variables', { env: 'staging', source: 'shop' });

  test('keeps the origin of each value, so that only those of the file are promoted', async () => {
    const chain = await promoted();
    await set(
      chain,
      { name: 'FEATURE', value: 'on' },
      { name: 'MODE', value: 'slow' },
      { name: 'URL', value: 'staging.test', origin: 'local' },
    );
    expect(await list(chain)).toMatchObject([
      { name: 'FEATURE', value: 'on', origin: 'local' },
      { name: 'MODE', value: 'slow', origin: 'file' },
      { name: 'URL', origin: 'local' },
    ]);
    await chain.promote({ set: { URL: 'prod.test' } });
    expect(envOf(chain)).toEqual({ FEATURE: 'off', MODE: 'slow', URL: 'prod.test' });
  });

  test('stores any text as it was typed, and removes a variable', async () => {
    const chain = await promoted();
    const value = ' {{host.name}} {{ x }} ${HOME} "a" #b\n\\ ';
    await set(chain, { name: 'MODE', value }, { name: 'FEATURE', value: null });
    expect(await list(chain)).toMatchObject([{ name: 'MODE', value }]);
    expect(chain.view('staging').services.get('shop-web')?.env['MODE']).not.toContain('{{host');
  });

  test('refuses a service of another project', async () => {
    const chain = await promoted();
    await succeeds(apply(chain, 'staging', { name: 'blog', services: { web } }));
    await expect(set(chain, { service: 'blog-web', name: 'MODE', value: 'x' })).rejects.toThrow(
      'shop has no service named blog-web',
    );
  });
});

test('a service that is added in the editor belongs to the project, and its values are promoted', async () => {
  const chain = await promoted();
  const was = 'apiVersion: trellis/v1\n';
  const text = `${was}services: { shop-cache: { role: web, image: 'demo/cache:1', env: { A: b } } }`;
  await chain.call('desired/apply', {
    env: 'staging',
    source: 'shop',
    was,
    text,
    noPush: true,
    localVariables: {},
  });
  await chain.promote();
  expect(envOf(chain, 'shop-cache')).toEqual({ A: 'b' });
  expect(chain.view('staging').services.get('shop-cache')?.source).toBe('shop');
});

test('the preview and `change show` print the difference between the Compose files', async () => {
  const chain = await promoted();
  const environment = { ...web.environment, MODE: 'slow' };
  await succeeds(apply(chain, 'staging', { services: { web: { ...web, environment } } }));
  const lines = [
    'change show --env staging',
    'change publish v2 --env staging',
    'change show v2',
    'promote --dry-run',
  ];
  for (const line of lines)
    expect((await cli(chain, line)).out).toContain(
      'service shop-web (changed)\n    environment:\n  -   MODE: fast\n  +   MODE: slow\n',
    );
});

test('every command that renames a volume warns of the data that it leaves behind', async () => {
  const chain = await chainOf();
  const withVolume = (name: string) => ({
    services: { db: { image: 'demo/db:1', volumes: [`${name}:/data`] } },
    volumes: { [name]: {} },
  });
  await succeeds(apply(chain, 'staging', withVolume('old')));
  const first = await chain.promote();
  chain.world.pass(60_000);
  await succeeds(apply(chain, 'staging', withVolume('new')));
  expect((await cli(chain, 'promote --dry-run')).out).toMatch(/without the data in \S+\/old/);
  const second = await chain.promote();
  for (const line of [
    'change revert staging-2',
    `project rollback shop --to ${first.hash}`,
    'service rollback shop-db',
    `history undo ${second.hash}`,
  ]) {
    const { out, error } = await cli(chain, `${line} --dry-run`);
    expect(out + error, line).toMatch(/without the data in \S+\/new/);
  }
  await succeeds(cli(chain, 'change revert staging-2 --yes'));
  const { out } = await cli(chain, 'project versions shop');
  expect(out.match(/\(.*current\)/g)).toEqual(['(current)', '(same as current)']);
});
