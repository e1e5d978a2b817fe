import { describe, expect, test } from 'vitest';
import type { DifferenceRow } from '../../../plugins/promotion/answers.ts';
import { waitingOf } from '../../../plugins/promotion/model/ledger.ts';
import { fileOf } from '../../page/chained.ts';
import { cli, deployed, withShop } from './fixture.ts';

const site = { 'test.example.com': 'example.com' };
const withSite = (fields: object): object => ({
  ...withShop({ ports: [{ container: 80 }] }),
  sites: { 'test.example.com': { service: 'shop', lb: 'web', ...fields } },
});

describe('a new site', () => {
  test('keeps its TLS mode, which each environment can then change', async () => {
    const tls = 'off';
    const chain = await deployed();
    await chain.apply('staging', withSite({ tls, timeout: '5m' }));
    const first = await chain.promote({ site });
    expect(first.stays).toEqual([]);
    expect(chain.view().sites.get('example.com')).toMatchObject({ tls, timeoutMs: 300_000 });
    await chain.apply('staging', withSite({ tls: 'acme' }));
    expect((await chain.promote()).stays).toEqual(['sites/example.com/tls']);
    expect(chain.view().sites.get('example.com')?.tls).toBe(tls);
  });

  test('gets the default TLS mode with --keep, and the preview names what it lacks', async () => {
    const chain = await deployed();
    await chain.apply('staging', withSite({ tls: 'off', allow: ['10.0.0.0/8'] }));
    const keep = '--keep sites/example.com/tls --keep sites/example.com/allow';
    const line = `promote --site test.example.com=example.com ${keep} --yes`;
    const { out, error } = await cli(chain, `${line} --dry-run`);
    expect(out + error).toContain('not promoted: sites/example.com/allow, sites/example.com/tls\n');
    expect(out + error).toContain(
      'warning: site example.com will not be restricted by the allow that it has in staging',
    );
    expect((await cli(chain, line)).exit).toBe(0);
    expect(chain.view().sites.get('example.com')?.tls).toBeUndefined();
  });
});

describe('a protected site', () => {
  const rules = { allow: ['10.0.0.0/8'], basicAuth: [`ann:$2y$05$${'a'.repeat(53)}`] };

  test('keeps its access rules, which each environment can then change', async () => {
    const chain = await deployed();
    await chain.apply('staging', withSite(rules));
    expect((await chain.promote({ site })).warnings).toEqual([]);
    expect(chain.view().sites.get('example.com')).toMatchObject(rules);
    await chain.apply('staging', withSite({ timeout: '5m' }));
    await chain.promote();
    expect(chain.view().sites.get('example.com')).toMatchObject({ ...rules, timeoutMs: 300_000 });
  });

  test('keeps the rules that its change set lacks, as every one does below feature level 10', async () => {
    const chain = await deployed();
    await chain.apply('staging', withSite({}));
    await chain.call('change/publish', { name: 'v2', env: 'staging' });
    await chain.apply('staging', withSite(rules));
    await chain.promote({ site });
    expect(chain.view().sites.get('example.com')).toMatchObject(rules);
  });

  test('has its rules in a change set from feature level 10', async () => {
    const chain = await deployed();
    await chain.apply('staging', withSite(rules));
    const hasRules = (needs: number): boolean[] =>
      Object.keys(rules).map((rule) =>
        waitingOf({ ...chain.view('staging'), needs }).has(`sites/test.example.com/${rule}`),
      );
    expect([...hasRules(9), ...hasRules(10)]).toEqual([false, false, true, true]);
  });

  test('keeps the rules that it inherits from a domain which is not promoted', async () => {
    const chain = await deployed();
    const sites = {
      'test.example.com': { service: 'shop', ...rules },
      'test.example.com/admin': { service: 'shop' },
    };
    await chain.apply('staging', { ...withSite({}), sites });
    await chain.promote({
      site: { 'test.example.com/admin': 'example.com/admin' },
      stay: ['sites/test.example.com'],
    });
    expect([...chain.view().sites.values()]).toMatchObject([
      { name: 'example.com/admin', ...rules },
    ]);
  });

  test('cannot get its rules from a draft once it exists', async () => {
    const chain = await deployed();
    await chain.apply('staging', withSite({}));
    const draft = {
      ...fileOf(withSite({ ...rules, sticky: true })),
      env: 'staging',
      draft: 'next',
    };
    expect((await chain.refused('desired/apply', draft)).message).toContain(
      'cannot hold sites/test.example.com/allow',
    );
  });

  test('is refused while the target lacks its authentication service', async () => {
    const chain = await deployed();
    const web = { ports: [{ container: 80 }] };
    await chain.apply('staging', {
      ...withSite({ forwardAuth: 'http://sso:80/' }),
      ...withShop(web, { sso: { role: 'web', image: 'demo/sso:1', ...web } }),
    });
    const { message } = await chain.refused('cluster/promote', { site, stay: ['services/sso'] });
    expect(message).toContain('there is no service named sso');
    expect(chain.view().sites.size).toBe(0);
  });
});

test("a promotion does not take another project's domain, even with --take", async () => {
  const chain = await deployed();
  const blog = { role: 'web', image: 'demo/blog:1', ports: [{ container: 80 }] };
  const own = { services: { blog }, sites: { 'example.com': { service: 'blog' } } };
  await chain.apply('prod', own, { source: 'blog.yaml' });
  await chain.apply('staging', withSite({}));
  const { message } = await chain.refused('cluster/promote', { site, take: ['sites'] });
  expect(message).toContain('example.com belongs to service blog');
});

test('a new site with a certificate that the target lacks is a question', async () => {
  const chain = await deployed();
  await chain.apply('staging', withShop({ ports: [{ container: 80 }] }));
  await chain.promote();
  const path = 'sites/test.example.com';
  const fields = {
    [path]: [null, true],
    [`${path}/service`]: [null, 'shop'],
    [`${path}/tls`]: [null, 'office'],
  };
  const params = { site, text: JSON.stringify({ apiVersion: 'trellis/v1', change: 'v2', fields }) };
  expect((await chain.refused('cluster/promote', params)).message).toContain(
    'run `trellis cert put office CHAIN KEY` in prod, or add --keep sites/example.com/tls',
  );
  await chain.force('cluster/promote', { ...params, keep: ['sites/example.com/tls'] });
  expect([...chain.view().sites.keys()]).toEqual(['example.com']);
});

test('a change has no `tls` while hosts of the previous release may have to promote it', async () => {
  const chain = await deployed();
  await chain.apply('staging', withSite({ tls: 'off' }));
  const hasTls = (needs: number) =>
    waitingOf({ ...chain.view('staging'), needs }).has('sites/test.example.com/tls');
  expect([hasTls(7), hasTls(8)]).toEqual([false, true]);
});

describe('a site for Trellis itself', () => {
  test('is not promoted, and needs no confirmation in a later environment', async () => {
    const chain = await deployed();
    for (const env of ['staging', 'prod']) {
      const sites = { [`${env}.example.com`]: { service: 'trellis', lb: 'web' } };
      await chain.call('desired/apply', { ...fileOf({ sites }), source: 'sites.yaml', env });
    }
    expect((await chain.promote()).changes).toEqual([]);
    await chain.apply('staging', withShop({ image: 'demo/shop:2' }));
    expect((await chain.promote()).fields).toMatchObject([{ path: 'services/shop/image' }]);
    expect([...chain.view().sites.keys()]).toEqual(['prod.example.com']);
    const rows = await chain.call<DifferenceRow[]>('env/diff', {
      first: 'staging',
      second: 'prod',
    });
    expect(rows.map(({ cause }) => cause)).toEqual(Array(2).fill('set in each environment'));
  });

  test('is left out of a change that an earlier release published', async () => {
    const chain = await deployed();
    const fields = {
      'services/shop/image': ['demo/shop:1', 'demo/shop:2'],
      'sites/staging.example.com': [null, true],
      'sites/staging.example.com/service': [null, 'trellis'],
    };
    const text = JSON.stringify({ apiVersion: 'trellis/v1', change: 'v2', fields });
    const { stays } = await chain.force<{ stays: string[] }>('cluster/promote', { text });
    expect(stays).toContain('sites/staging.example.com');
    expect([chain.view().services.get('shop')?.image, chain.view().sites.size]).toEqual([
      'demo/shop:2',
      0,
    ]);
  });
});
