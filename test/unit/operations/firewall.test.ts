/** Tests the writes, validation and output of `env set firewall`, `firewall allow` and `firewall close`. */
import { expect, test } from 'vitest';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import type { FirewallAnswer } from '../../../plugins/firewall/host/report-types.ts';
import { firewallOperations } from '../../../plugins/firewall/operations/firewall.ts';
import { shownFirewall } from '../../../plugins/firewall/operations/policy-setting.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { firewallReport } from '../../../plugins/firewall/commands.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

const tools = { plugin: () => ({ neverClosed: () => [2222] }) } as unknown as HostTools;
const operations = [...envOperations, ...firewallOperations(tools)];

const answer: FirewallAnswer = {
  host: 'h1',
  policy: 'closed',
  hosts: 'potential',
  state: 'trial',
  leftMs: 41_200,
  rows: [
    {
      kind: 'site',
      port: '443/tcp',
      from: ['everybody'],
      askedBy: 'site shop.example.com',
      letIn: 12_031,
      refused: 0,
    },
    { kind: 'taken-over', port: '3306/tcp', from: ['everybody'], askedBy: 'taken over: mysqld' },
    {
      kind: 'closed',
      port: '111/udp',
      from: [],
      askedBy: 'not ours: rpcbind',
      refused: 17,
      lastRefused: '198.51.100.9',
    },
  ],
  refused: [{ from: 'blog', to: 'db/sql' }],
  others: ['table ip filter, chain INPUT'],
};

function cluster(shown = answer) {
  const node = new FakeNode(['h1', 'h2']);
  const remote = (host: string) =>
    host === node.self.host ? Promise.resolve(shown) : Promise.reject(new Error('ss is missing'));
  const run = (name: string, given: object) =>
    runOperation(operations, name, given, { node, remote }) as Promise<EditAnswer>;
  const portRules = () =>
    node
      .envView()
      .firewall?.ports.map(({ scope, first, from }) => [
        scope.replace(node.host('h2').id, 'h2'),
        first,
        from,
      ]);
  return { node, run, said: portRules };
}

test('sets policy and hosts together or separately, stores nothing for the defaults, and rejects other values', async () => {
  const { node, run } = cluster();
  const set = async (value: string): Promise<string | undefined> => {
    await run('env/set', { key: 'firewall', value });
    return shownFirewall(node.envView());
  };
  expect(await set('declared actual')).toBe('declared actual');
  expect(await set('off')).toBe('off actual');
  expect(await set('potential own')).toBeUndefined();
  expect(node.envView().firewall).toBeUndefined();
  for (const value of ['open', 'own closed', 'closed now'])
    await expect(set(value)).rejects.toMatchObject({ code: 'INVALID' });
});

test('a dry run lists what each host would block and keep open, and which hosts could not be checked', async () => {
  const { node, run } = cluster();
  const { warnings } = await run('env/set', { key: 'firewall', value: 'closed', dryRun: true });
  expect(warnings).toEqual([
    expect.stringMatching(/^h1 has seen .*: blog to db\/sql;/),
    expect.stringMatching(/^h1 will leave these listening ports open: 3306\/tcp \(mysqld\);/),
    'could not check which connections h2 would block: ss is missing',
    expect.stringContaining('`trellis firewall keep`'),
  ]);
  expect([node.envView().firewall, node.committedPlan()]).toEqual([undefined, null]);
});

test('a dry run names the checked hosts that would block nothing', async () => {
  const given = { key: 'firewall', value: 'closed', dryRun: true };
  const quiet = await cluster({ ...answer, refused: [] }).run('env/set', given);
  expect(quiet.plan?.at(-1)).toBe('no recent connection would be blocked on h1');
  expect((await cluster().run('env/set', given)).plan?.join()).not.toContain('would be blocked');
});

test('closing a port that is neither open nor allowed causes a warning, unless the host cannot be checked', async () => {
  const { run, said: portRules } = cluster();
  const close = async (given: object) => (await run('firewall/strike', given)).warnings;
  await run('env/set', { key: 'firewall', value: 'closed' });
  expect(await close({ port: '3307' })).toEqual([
    expect.stringMatching(
      /^h1 has no open or allowed port 3307\/tcp: .*other hosts were not checked$/,
    ),
  ]);
  expect(portRules()).toEqual([['all', 3307, false]]);
  expect(await close({ port: '3306/udp', host: 'h1' })).toEqual([
    expect.stringMatching(/^h1 has no open or allowed port 3306\/udp: [^;]*$/),
  ]);
  expect(await close({ port: '3306' })).toEqual([]);
  expect(await close({ port: '3308', host: 'h2' })).toEqual([]);
});

test('a rule for all hosts replaces earlier per-host rules, and a rule without effect causes a warning', async () => {
  const { run, said: portRules } = cluster();
  const first = await run('firewall/allow', {
    port: '9100',
    host: 'h2',
    from: ['10.1.2.3/8,fd00::1'],
  });
  expect(first.warnings).toEqual([expect.stringContaining('`trellis env set firewall closed`')]);
  expect(portRules()).toEqual([['host h2', 9100, ['10.0.0.0/8', 'fd00::1/128']]]);
  await run('env/set', { key: 'firewall', value: 'closed' });
  expect((await run('firewall/strike', { port: '9100/tcp' })).warnings).toEqual([]);
  expect(portRules()).toEqual([['all', 9100, false]]);
  expect((await run('firewall/strike', { port: '2222', dryRun: true })).warnings).toEqual([
    'the ports of SSH and of Trellis itself are never closed',
  ]);
  await run('firewall/allow', { port: '7000-8000' });
  expect((await run('firewall/strike', { port: '7440' })).warnings).toEqual([
    expect.stringContaining('never closed'),
    expect.stringContaining('7000-8000/tcp is also allowed'),
  ]);
});

test.each([
  [{ port: '0' }, 'INVALID'],
  [{ port: '80; flush ruleset' }, 'INVALID'],
  [{ port: '80', from: ['example.com'] }, 'INVALID'],
  [{ port: '80', host: 'h1', role: 'web' }, 'INVALID'],
  [{ port: '80', role: 'nobody' }, 'NOT_FOUND'],
])('rejects allow %j', async (given, code) => {
  const { run, said: portRules } = cluster();
  await expect(run('firewall/allow', given)).rejects.toMatchObject({ code });
  expect(portRules()).toBeUndefined();
});

test('firewall show lists each port with its allowed sources, its origin and its counters', () => {
  expect(firewallReport(answer, { style: makeStyle(false), params: {} }).split('\n')).toEqual([
    'h1: firewall closed, on trial for another 42 s',
    'PORT      OPEN TO    REQUIRED BY                                      CONNECTION ATTEMPTS',
    '443/tcp   everybody  site shop.example.com                            12,031 allowed',
    '3306/tcp  everybody  mysqld, kept open because it was already in use',
    '111/udp   nobody     not ours: rpcbind                                17 refused, last from 198.51.100.9',
    'blog has connected to db/sql and would be blocked',
    'another firewall drops traffic by default: table ip filter, chain INPUT; its rules for this host do not apply to service ports',
  ]);
});
