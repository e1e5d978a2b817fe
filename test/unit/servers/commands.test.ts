/** Tests floating addresses, servers and outgoing restrictions against a simulated cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import addressHooks from '../../../plugins/address/hooks.ts';
import type { DesiredView } from '../../../plugins/api.ts';
import { mailRelays } from '../../../plugins/servers/service.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const address = '192.0.2.100';
let world: PageWorld;

async function run(line: string): Promise<string> {
  const { output } = await runLine(world, line, { answers: ['y'] });
  world.pass(1_000);
  return output;
}
const own = (index: number): string => `192.0.2.${index + 1}`;
const viewOf = (index: number): DesiredView => world.host(index).node.desiredView(own(index))!;
const apply = (roles: object, operator = 'anna'): Promise<unknown> =>
  world.call(
    'desired/apply',
    { text: JSON.stringify({ apiVersion: 'trellis/v1', roles }), source: 'net.yaml' },
    { operator },
  );

function report(index: number, status: object): void {
  world
    .host(index)
    .node.publishFact('address' as Topic, { [address]: { isReady: true, ...status } });
  world.pass(2_000);
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
  world.addOperator('otto', [{ right: 'operator' }]);
  for (const index of [0, 1, 2]) world.host(index).advertise = own(index);
  await run('role add infra --host h1 --host h2');
});

afterAll(() => world.stop());

test("mail goes to the local servers, or else the role's address, or else its hosts", async () => {
  const relays = () => mailRelays(world.host(2).node);
  expect(relays()).toEqual([]);
  expect(await run('env set mail.role infra')).toContain('all mail waits in the queue');
  expect(relays()).toEqual([own(0), own(1)]);
  expect(await run(`address set infra ${address} --dry-run`)).toContain(
    `adds an IP address to its hosts: ${address}`,
  );
  await run(`address set infra ${address}`);
  expect(relays()).toEqual([address]);
  await run('env set mail.local 192.0.2.25, 192.0.2.26');
  expect(relays()).toEqual(['192.0.2.25', '192.0.2.26']);
  await run('env set mail.local off');
  expect(await run('server ls')).toMatch(/mail +infra +192.0.2.100 +- +h1 starting, h2 starting/);
});

test.each([
  ['dns.upstream', 'dns.example.test'],
  ['dns.upstream', '127.0.0.53'],
  ['dns.upstream', '192.0.2.1\nconf-file=/x'],
  ['mail.upstream', '${run{x}}'],
  ['mail.upstream', 'smtp.example.test:65536'],
  ['time.upstream', '192.0.2.256'],
  ['time.local', 'ntp.example.test'],
  ['time.role', 'infra web'],
  ['outgoing.deny', 'dns off'],
  ['outgoing.allow', '10.0.0.0/33'],
])('rejects %s %j', async (key, value) => {
  await expect(world.call('env/set', { key, value: [value] })).rejects.toMatchObject({
    code: 'INVALID',
  });
});

test('rejects unknown roles, and addresses that are malformed or taken', async () => {
  for (const line of [
    'env set dns.role typo',
    'env set outgoing.role typo',
    'address set typo 192.0.2.99',
  ])
    expect(await run(line)).toContain('NOT_FOUND');
  for (const [text, reason] of [
    [own(2), 'of host h3'],
    [address, 'of role infra'],
    ['192.0.2.9/24', 'without a prefix'],
  ] as const) {
    expect(await run(`address set web ${text}`)).toContain(reason);
    await expect(apply({ edge: { address: text } })).rejects.toThrow(reason);
  }
  await expect(apply({ edge: { addressHook: '/bin/x" y' } })).rejects.toThrow('absolute path');
});

test('only an admin can set an address, a hook, a server or a restriction', async () => {
  const forbidden = { code: 'FORBIDDEN' };
  for (const edge of [{ address: '192.0.2.99' }, { addressHook: '/opt/claim' }])
    await expect(apply({ edge }, 'otto')).rejects.toMatchObject(forbidden);
  for (const [key, value] of [
    ['dns.local', '192.0.2.53'],
    ['mail.role', 'off'],
    ['outgoing.deny', 'off'],
  ])
    await expect(world.call('env/set', { key, value }, { operator: 'otto' })).rejects.toMatchObject(
      forbidden,
    );
});

test('an address without a holder, or with two, is reported', async () => {
  const problems = () =>
    addressHooks
      .checks![0]!.find(world.host(2).node, 0)
      .map(({ text }) => text)
      .join();
  expect(problems()).toContain(`no online host holds ${address}`);
  for (const index of [0, 1]) report(index, { isHeld: true });
  expect(problems()).toContain('on more than one host: h1 and h2');
});

test('a holder yields only to a host that has seen its takeover, and not to a stale report', () => {
  const rivals = (takeovers: string) => {
    for (const index of [0, 1]) report(index, { isHeld: true, takenAtMs: 2_000, takeovers });
    return [0, 1].map((index) => viewOf(index).floating![0]!.rival).toSorted();
  };
  expect(rivals('1000')).toEqual(['other', 'other']);
  expect(rivals('2000')).toEqual(['other', 'senior']);
});

test('a host gives up the address only if another can serve it', async () => {
  await run('host drain h1 --yes');
  report(1, { running: [] });
  expect(viewOf(0).floating).toMatchObject([{ isDrained: false, needs: [], peers: [own(1)] }]);
  report(1, { running: ['mail'] });
  expect(viewOf(0).floating).toMatchObject([{ isDrained: true, needs: ['mail'] }]);
  expect(viewOf(2).floating).toBeUndefined();
});

test('a restriction names what breaks, spares upstreams and exempt roles, and keeps the firewall on', async () => {
  await run('env set mail.upstream smtp.example.test:587');
  const checks = {
    partner: { url: 'https://partner.example.test/' },
    paused: { url: 'https://paused.example.test/', enabled: false },
    backlog: { command: ['true'] },
  };
  const text = JSON.stringify({ apiVersion: 'trellis/v1', checks });
  await world.call('desired/apply', { text, source: 'checks.yaml' }, { operator: 'anna' });
  expect(await run('env set outgoing.deny mail --dry-run')).not.toContain('URL checks');
  const preview = await run('env set outgoing.deny all --dry-run');
  expect(preview).toContain('the URL checks partner will fail');
  expect(preview).toContain('DNS lookups will fail');
  expect(preview).not.toContain('sending mail');
  expect(viewOf(2).firewall?.outgoing).toBeUndefined();
  await run('env set outgoing.deny all');
  const reachable = () =>
    [1, 2].map((index) => viewOf(index).firewall?.outgoing?.exceptions.map(({ host }) => host));
  expect(reachable()).toEqual([[address, 'smtp.example.test'], [address]]);
  await run('env set outgoing.role infra');
  expect(reachable()).toEqual([undefined, [address]]);
  expect(await run('env set firewall off')).toContain('outgoing.deny off');
});
