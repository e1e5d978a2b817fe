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
    const line = 'promote --site test.example.com=example.com --keep sites/example.com/tls --yes';
    const { out, error } = await cli(chain, `${line} --dry-run`);
    expect(out + error).toContain('not promoted: sites/example.com/tls, sites/example.com/allow\n');
    expect(out + error).toContain('warning: site example.com will be open to all clients');
    expect((await cli(chain, line)).exit).toBe(0);
    expect(chain.view().sites.get('example.com')?.tls).toBeUndefined();
  });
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
