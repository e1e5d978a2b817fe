/** Tests which DNS records sites should have, and the settings and commands for them. No provider is involved. */
import { describe, expect, test } from 'vitest';
import { levelOfPuts } from '../../../crdt/levels.ts';
import { settingPrivilege } from '../../../crdt/privileges/settings.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { dnsMethod } from '../../../plugins/sites/certificates/dns-hook.ts';
import { decide, ownerValue, type NameFacts } from '../../../plugins/sites/dns/changes.ts';
import { failingRecords } from '../../../plugins/sites/dns/status.ts';
import { stableMs, WantedAddresses } from '../../../plugins/sites/dns/wanted.ts';
import type { SiteAddAnswer } from '../../../plugins/sites/operations/site-answers.ts';
import { balancerTopic } from '../../../plugins/sites/schema/balancer-fact.ts';
import { addresses, DnsWorld } from './dns-world.ts';

const [one, two, three] = addresses;
const secret = 'DO_AUTH_TOKEN=the-token';

describe('the decision for one name', () => {
  const [owner, rival] = [ownerValue('c1', 'prod'), ownerValue('c1', 'staging')];
  const record = (type: string, value: string, ttl = 30) => ({ name: 'a.test', type, value, ttl });
  const a = (value: string) => record('A', value);
  const unowned = { texts: [] };

  function outcome(wanted: Partial<NameFacts['wanted']>, facts: Partial<NameFacts>): string[] {
    const { state, changes } = decide({
      name: 'a.test',
      owner,
      ttl: 30,
      current: [],
      texts: [record('TXT', owner)],
      isTakeover: false,
      wanted: { stable: [], recent: [], unknown: [], ...wanted },
      ...facts,
    });
    return [state, ...changes.map((change) => `${change.action} ${change.record.value}`)];
  }

  test('claims a free name before it adds addresses, and only if there are any', () => {
    expect(outcome({ stable: [one] }, unowned)).toEqual(['ok', `add ${owner}`, `add ${one}`]);
    expect(outcome({}, unowned)).toEqual(['waiting']);
  });

  test('adds before it removes, and never removes the last record', () => {
    const current = [a(one)];
    expect(outcome({ stable: [two] }, { current })).toEqual(['ok', `add ${two}`, `remove ${one}`]);
    expect(outcome({}, { current })).toEqual(['waiting']);
    expect(outcome({ unknown: [two] }, { current })).toEqual(['waiting']);
  });

  test('keeps a recent or unknown load balancer, and adds a recent one only as a last resort', () => {
    const current = [a(one), a(two)];
    expect(outcome({ recent: [one, three], unknown: [two] }, { current })).toEqual(['ok']);
    expect(outcome({ recent: [three] }, { current })).toContain(`add ${three}`);
  });

  test('compares IPv6 addresses in any spelling', () => {
    const current = [record('AAAA', '2001:DB8:0::1')];
    expect(outcome({ stable: ['2001:db8::1'] }, { current })).toEqual(['ok']);
  });

  test.each([
    ['an address, even the right one', { ...unowned, current: [a(one)] }],
    ['a CNAME record, even on an owned name', { current: [record('CNAME', 'b.test')] }],
    ['the claim of another environment', { texts: [record('TXT', rival)] }],
    ['two claims', { texts: [record('TXT', rival), record('TXT', owner)] }],
  ])('leaves a name alone that has %s', (_, facts) => {
    expect(outcome({ stable: [one] }, facts)).toEqual(['foreign']);
  });

  test('takes over from another environment, and leaves other TXT records', () => {
    const texts = [record('TXT', rival), record('TXT', 'other')];
    const facts = { texts, current: [record('A', one, 3_600)], isTakeover: true };
    const changes = [`add ${owner}`, `set-ttl ${one}`, `remove ${rival}`];
    expect(outcome({ stable: [one] }, facts)).toEqual(['ok', ...changes]);
    expect(outcome({}, facts)).toEqual(['waiting']);
  });
});

describe('the wanted addresses', () => {
  async function start() {
    const { node } = await new DnsWorld(secret).publish('a.test', 'a.test/x', ':5000', '192.0.2.9');
    const wanted = new WantedAddresses(node);
    const at = (nowMs: number) => {
      wanted.observe(nowMs);
      expect([...wanted.byName(nowMs).keys()]).toEqual(['a.test']);
      return wanted.byName(nowMs).get('a.test');
    };
    at(-stableMs);
    return { node, at };
  }

  test('lose a dead host at once, and regain it after it has worked for a while', async () => {
    const { node, at } = await start();
    node.host('h2').liveness = 'suspect';
    node.host('h3').liveness = 'dead';
    expect(at(0)).toEqual({ stable: [one, two], recent: [], unknown: [] });
    node.host('h3').liveness = 'alive';
    expect([at(1), at(stableMs)]).toMatchObject([{ recent: [three] }, { recent: [three] }]);
    expect(at(stableMs + 1)?.stable).toEqual(addresses);
  });

  test.each([
    { state: 'failed' },
    { state: 'installing' },
    { state: 'running', taken: [{ port: 80, by: 'nginx' }] },
    { state: 'running', leftOut: [{ site: 'a.test', reason: 'x' }] },
  ])('leave out a load balancer that reports %j', async (fact) => {
    const { node, at } = await start();
    node.setFact(balancerTopic, 'h1', fact);
    expect(at(0)).toEqual({ stable: [two, three], recent: [], unknown: [] });
  });

  test('are private only if no load balancer has a public address, working or not', async () => {
    const { node, at } = await start();
    for (const name of ['h1', 'h2']) node.host(name).meta = {};
    node.host('h3').liveness = 'dead';
    expect(at(0)?.stable).toEqual([]);
    node.host('h3').meta = {};
    expect(at(0)?.stable).toEqual(['10.0.0.1', '10.0.0.2']);
  });

  test("are only the role's floating address if it has one", async () => {
    const { node, at } = await start();
    const view = node.envView();
    const roles = new Map([['web', { address: '192.0.2.100' }]]);
    Object.assign(node, { envView: () => ({ ...view, roles }) });
    expect(at(0)?.stable).toEqual(['192.0.2.100']);
  });
});

describe('the settings', () => {
  test('need credentials for as long as records are on', async () => {
    const world = new DnsWorld(secret);
    const refused = { code: 'CONFLICT' };
    await expect(world.set('dns.records', 'on')).rejects.toMatchObject(refused);
    await expect(world.set('dns.secret', 'dns')).rejects.toMatchObject(refused);
    await world.publish('a.test');
    await expect(world.set('dns.secret', 'off')).rejects.toMatchObject(refused);
    await world.set('acme.dnsSecret', 'dns');
    await world.set('dns.secret', 'off');
    await expect(world.set('acme.dnsSecret', 'off')).rejects.toMatchObject(refused);
    expect((await world.set('dns.records', 'off')).warnings).toHaveLength(1);
    await world.set('acme.dnsSecret', 'off');
  });

  test('do not turn on DNS validation', async () => {
    const { node } = await new DnsWorld(secret).publish('a.test');
    expect(dnsMethod(node.envView().siteSettings!, { credential: () => null })).toBeNull();
  });

  test('accept a TTL in seconds or as a duration', async () => {
    const world = new DnsWorld(secret);
    for (const text of ['300', '5m']) {
      await world.set('dns.ttl', text);
      expect(world.node.envView().siteSettings).toEqual({ dnsTtl: 300 });
    }
    for (const text of ['0', '1500ms', '2d', 'soon'])
      await expect(world.set('dns.ttl', text)).rejects.toMatchObject({ code: 'INVALID' });
  });

  test.each(['/dns/records', '/dns/secret', '/dns/ttl'])(
    '%s needs level 9 and an admin',
    (pointer) => {
      const { doc } = new DnsWorld(secret).node;
      expect(levelOfPuts([{ object: 'settings', pointer, value: 'on' }], doc)?.level).toBe(9);
      for (const value of ['on', null])
        expect(settingPrivilege(pointer, value, { allowedPaths: [] })).not.toBeNull();
    },
  );
});

test('`site add` asks for no manual step, and `site rm` warns when the last site of a domain goes', async () => {
  const world = await new DnsWorld(secret).publish('a.test');
  const site = { site: 'a.test/x', service: 'shop', tls: 'off', noWait: true };
  const { parts, names } = await world.run<SiteAddAnswer>('site/add', site);
  expect(parts.at(-1)?.who).toBe('Trellis');
  expect(names).toMatchObject([{ managed: { state: 'waiting' } }]);
  const remove = (name: string) => world.run<EditAnswer>('site/rm', { site: name });
  expect((await remove('a.test/x')).warnings).toEqual([]);
  expect((await remove('a.test')).warnings?.join()).toContain('_trellis.a.test');
});

test.each([null, 'OTHER_TOKEN=hidden'])(
  'a host whose secret is %j only reports that',
  async (text) => {
    const world = await new DnsWorld(secret).publish('a.test');
    world.secret = text;
    await world.advance();
    expect(await world.run('site/dns')).toMatchObject([{ state: 'waiting', host: null }]);
    expect(failingRecords(world.node)).toHaveLength(1);
    expect(JSON.stringify(failingRecords(world.node))).not.toContain('hidden');
    await expect(world.run('site/take-over', { domain: 'a.test' })).rejects.toMatchObject({
      code: 'CONFLICT',
    });
  },
);
