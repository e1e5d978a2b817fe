import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import { terminalSize } from '../../../daemon/cli/terminal.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { DoctorAnswer } from '../../../daemon/answers/doctor.ts';
import type { ServerLine } from '../../../daemon/answers/wire.ts';
import { fakeClient } from './fake-client.ts';
import type { Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-cli-'));
afterAll(() => rmSync(dir, { recursive: true }));

async function cli(
  argv: readonly string[],
  answers: Readonly<Record<string, Answer>>,
  options: Parameters<typeof fakeTerminal>[0] = {},
) {
  const terminal = fakeTerminal(options);
  const client = fakeClient(answers);
  const exit = await runCli(argv, terminal, () => client);
  return { exit, stdout: terminal.stdout(), stderr: terminal.stderr(), asked: client.asked };
}

const rows = [
  {
    name: 'web',
    live: 1,
    hosts: ['h1'],
    minHosts: 2,
    dedicated: false,
    services: [],
    exists: true,
  },
];

test('prints a table by default, and exactly one JSON value with --json', async () => {
  const answers = { 'role/ls': () => rows };
  const people = await cli(['role', 'ls'], answers);
  expect(people.stdout.split('\n')[1]).toMatch(/^web +1\/1 +2$/);
  const programs = await cli(['role', 'ls', '--json'], answers);
  expect(JSON.parse(programs.stdout)).toEqual(rows);
  expect(programs.stdout.trim().split('\n').length).toBe(1);
});

test.each([
  ['NOT_FOUND', 4],
  ['STALE', 3],
  ['TIMED_OUT', 5],
  ['INVALID', 2],
  ['INTERNAL', 1],
] as const)(
  '%s exits with %i and is printed to stderr, or as JSON to stdout with --json',
  async (code, exit) => {
    const answers = {
      'role/ls': () => {
        throw new ClusterError(code, { reason: 'because' });
      },
    };
    const people = await cli(['role', 'ls'], answers);
    expect([people.exit, people.stdout]).toEqual([exit, '']);
    expect(people.stderr).toMatch(new RegExp(`^error ${code}: .*; .*\n$`));
    const programs = await cli(['role', 'ls', '--json'], answers);
    expect([programs.exit, programs.stderr]).toEqual([exit, '']);
    expect(JSON.parse(programs.stdout)).toMatchObject({
      error: { code, details: { reason: 'because' } },
    });
  },
);

test('text from hosts cannot send control sequences to the terminal', async () => {
  const evil = 'web\u001b]0;owned\u0007\u009b2J';
  const answers = { 'role/ls': () => [{ ...rows[0], name: evil }] };
  const people = await cli(['role', 'ls'], answers);
  expect(people.stdout).toContain('web?]0;owned??2J');
  const programs = await cli(['role', 'ls', '--json'], answers);
  expect(programs.stdout).not.toContain('\u001b');
  expect((JSON.parse(programs.stdout) as { name: string }[])[0]?.name).toBe(evil);
});

test('reports a usage error as JSON if --json was given', async () => {
  const { exit, stdout } = await cli(['rol', '--json'], {});
  expect(exit).toBe(2);
  expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'USAGE' } });
});

test('status exits 1 when something is wrong', async () => {
  const status = (ok: boolean) => ({
    ok,
    cluster: 'c',
    env: 'e',
    services: [],
    hosts: [],
    conflicts: 0,
    problems: [],
    alarms: [],
    unplaceable: [],
    planIsStale: false,
    differences: ok ? [] : ['host h3 is dead'],
  });
  expect((await cli(['status'], { 'cluster/status': () => status(true) })).exit).toBe(0);
  const bad = await cli(['status'], { 'cluster/status': () => status(false) });
  expect(bad.exit).toBe(1);
  expect(bad.stdout).toContain('host h3 is dead');
});

test('findings shows each problem with its age and fix, and exits with 1 until all are acknowledged', async () => {
  const finding = {
    id: 'all-failed:storage shop',
    kind: 'lease',
    severity: 'bad',
    rank: 1,
    subject: 'shop',
    objects: [],
    text: 'is down',
    todo: 'run `trellis lease show shop`',
    since: new Date(Date.now() - 120_000).toISOString(),
    acknowledged: null,
  };
  const run = (...found: object[]) => cli(['findings'], { 'cluster/findings': () => found });
  const bad = await run(finding);
  expect(bad.exit).toBe(1);
  expect(bad.stdout).toMatch(/shop is down \(for 2 min\)\n +run `trellis lease show shop`/);
  expect(bad.stdout).toContain("`trellis alert ack 'all-failed:storage shop'`");
  const seen = await run({ ...finding, acknowledged: { at: finding.since, operator: 'ada' } });
  expect([seen.exit, seen.stdout]).toEqual([0, expect.stringContaining('acknowledged by ada')]);
  expect(await run()).toMatchObject({ exit: 0, stdout: 'nothing needs attention\n' });
});

test('a plan reports service downtime, unless it comes from an older daemon', async () => {
  const step = { kind: 'update', service: 'db', slot: '0', host: 'h1', reason: 'changed: image' };
  const answer = { id: 'abc', steps: [step], warnings: [], unplaceable: [] };
  const summary = '1 is recreated; db is down for at least 2 s, no other downtime';
  const reported = { ...answer, summary, interrupts: [] };
  expect((await cli(['plan'], { 'plan/show': () => reported })).stdout).toContain(summary);
  expect((await cli(['plan'], { 'plan/show': () => answer })).stdout).toContain('plan apply abc');
});

test('a parameter error names the flag or argument that the user typed', async () => {
  const refused = (reason: string, field: string) => () => {
    throw new ClusterError('INVALID', { reason, fields: [field] });
  };
  const long = await cli(['host', 'load', 'h1', '--since', '90d'], {
    'host/load': refused('sinceMs must be at most 3024000000', 'sinceMs'),
  });
  expect(long.stderr).toContain('--since must be at most 35d; correct it');
  const late = await cli(['history', 'undo', 'x', '--timeout', '0', '--yes'], {
    'history/undo': refused('timeoutMs must be at least 1', 'timeoutMs'),
  });
  expect(late.stderr).toContain('--timeout must be at least 1ms; correct it');
  const odd = await cli(['history', 'undo', 'x', '--yes'], {
    'history/undo': refused('hash cannot be "x"', 'hash'),
  });
  expect(odd.stderr).toContain('INVALID: EDIT cannot be "x"');
});

test('suggests a similar name for a missing file', async () => {
  writeFileSync(join(dir, 'compose-near.yaml'), '');
  const apply = async (file: string) => (await cli(['apply', '-f', file], {})).stderr;
  const near = join(dir, 'compose-near.yaml');
  expect(await apply(join(dir, 'compose-naer.yaml'))).toContain(
    `file ${join(dir, 'compose-naer.yaml')} does not exist; did you mean ${near}?`,
  );
  expect(await apply('/nowhere/at/all.yaml')).toContain(
    'file /nowhere/at/all.yaml does not exist;',
  );
  expect(await apply(dir)).toContain('contains no Compose file (compose.yaml)');
});

test('doctor reports an unreachable daemon and checks its prerequisites', async () => {
  const none = () => {
    throw new ClusterError('DAEMON_UNREACHABLE', { socket: '/run/trellis/trellis.sock' });
  };
  const { exit, stdout } = await cli(['doctor', '--json'], { 'cluster/doctor': none });
  const { ok, checks } = JSON.parse(stdout) as DoctorAnswer;
  expect([exit, ok, checks.map(({ name }) => name)]).toEqual([
    1,
    false,
    ['daemon', 'engine', 'iptables', 'traffic gate', 'programs', 'disk'],
  ]);
  expect(checks[0]).toMatchObject({
    result: 'fail',
    todo: expect.stringContaining('daemon') as string,
  });
  const elsewhere = await cli(['doctor', '--host', 'h2'], { 'cluster/doctor': none });
  expect(elsewhere.stderr).toContain('DAEMON_UNREACHABLE');
});

test('a destructive command requires confirmation, and is rejected without a terminal', async () => {
  const answers: Record<string, Answer> = {
    'host/remove': (params) =>
      params['dryRun'] === true
        ? { plan: ['remove host h3'] }
        : { hash: null, changed: 0, removed: 'h3' },
  };
  const argv = ['host', 'remove', 'h3'];
  const refused = await cli(argv, answers);
  expect(refused.exit).toBe(3);
  expect(refused.stderr).toContain('remove host h3');
  expect(refused.stderr).toContain('REFUSED_UNCONFIRMED');
  expect(refused.asked.length).toBe(1);
  expect((await cli(argv, answers, { answers: ['n'] })).exit).toBe(3);
  expect((await cli(argv, answers, { answers: ['y'] })).exit).toBe(0);
  const sure = await cli([...argv, '--yes'], answers);
  expect([sure.exit, sure.stdout]).toEqual([0, 'h3 was removed from the cluster\n']);
  expect(sure.asked).toEqual([{ call: 'host/remove', params: { host: 'h3' } }]);
});

test('applies a confirmed change exactly as it was shown, or not at all', async () => {
  const dry = { plan: ['remove host h3'], planned: { id: 'ab12cd34ef56' } };
  const done = { hash: null, changed: 0, removed: 'h3' };
  const remove = (refusal: ClusterError | null, ...flags: string[]) =>
    cli(
      ['host', 'remove', 'h3', ...flags],
      {
        'host/remove': (params) => {
          if (params['dryRun'] === true) return dry;
          if (refusal !== null && params['seenPlan'] !== undefined) throw refusal;
          return done;
        },
      },
      { answers: ['y'] },
    );
  const seen = await remove(null);
  expect(seen.asked.at(-1)?.params).toEqual({ host: 'h3', seenPlan: 'ab12cd34ef56' });
  expect((await remove(null, '--yes')).asked).toMatchObject([{ params: { host: 'h3' } }]);
  const since = 'plan ab12cd34ef56 was shown';
  const stale = new ClusterError('STALE', { what: 'x', since, look: 'y', override: 'z' });
  const late = await remove(stale);
  expect([late.exit, late.asked.length]).toEqual([3, 2]);
  expect(late.stderr).toContain(
    'the cluster changed since the plan was shown, so nothing was applied',
  );
  // An older daemon rejects the `seenPlan` parameter.
  const unknown = new ClusterError('USAGE', { reason: 'x', command: 'y', fields: ['seenPlan'] });
  const old = await remove(unknown);
  expect([old.exit, old.asked.at(-1)?.params]).toEqual([0, { host: 'h3' }]);
});

test('shows a dry run without prompting', async () => {
  const warnings = ['mail has no second host'];
  const answers: Record<string, Answer> = {
    'host/drain': () => ({ plan: ['drain host h3', 'move mail-0 from h3 to h1'], warnings }),
    'host/remove': () => ({ plan: ['remove host h3'] }),
    'lease/switch': () => ({ title: 'service db', from: 'h1', to: null, tookMs: 0, plan: [] }),
    'lease/force-active': () => ({ plan: ['take service db from h1'] }),
  };
  const drained = await cli(['host', 'drain', 'h3', '--dry-run'], answers);
  expect(drained.stdout.split('\n')).toEqual([
    'drain host h3',
    'move mail-0 from h3 to h1',
    'warning: mail has no second host',
    'dry run: nothing was changed',
    '',
  ]);
  const removed = await cli(['host', 'remove', 'h3', '--dry-run'], answers);
  expect([removed.exit, removed.asked.length]).toEqual([0, 1]);
  const moved = await cli(['lease', 'switch', 'db', '--dry-run'], answers);
  expect(moved.stdout).toContain('nothing to do');
  const forced = await cli(['lease', 'force-active', 'db', '--dry-run'], answers);
  expect([forced.exit, forced.asked.length]).toEqual([0, 1]);
  expect(forced.stdout).toContain('take service db from h1');
});

test('a removed host can leave, and the prompt lists what will be deleted', async () => {
  const answers: Record<string, Answer> = {
    'cluster/info': () => ({ isMember: false, clusterName: 'shop', host: { name: null } }),
    'cluster/leave': () => ({ name: 'shop', plan: ['only here: /srv/files'] }),
  };
  const refused = await cli(['leave'], answers);
  expect(refused.stderr).toContain('REFUSED_UNCONFIRMED');
  expect(refused.stderr).toContain('delete the keys and cluster state of this host');
  expect((await cli(['leave'], answers, { answers: ['y'] })).exit).toBe(0);
});

const applied = {
  hash: null,
  changed: 0,
  pruned: [],
  changes: [],
  pushed: [],
  plan: null,
  dryRun: false,
};

test("apply uses the file's path as the source, and prompts only before pruning", async () => {
  const file = join(dir, 'site.yaml');
  writeFileSync(file, 'apiVersion: trellis/v1\n');
  const plain = await cli(['apply', '-f', file], { 'desired/apply': () => applied });
  expect(plain.asked[0]?.params).toEqual({
    source: file,
    fileName: 'site.yaml',
    text: 'apiVersion: trellis/v1\n',
  });
  const prune = { 'desired/apply': () => ({ ...applied, pruned: ['service old'] }) };
  const refused = await cli(['apply', '-f', file, '--prune'], prune);
  expect(refused.exit).toBe(3);
  expect(refused.stderr).toContain('delete service old');
  expect((await cli(['apply', '-f', file, '--prune', '--yes'], prune)).exit).toBe(0);
  expect(
    (await cli(['apply', '-f', file, '--prune'], { 'desired/apply': () => applied })).exit,
  ).toBe(0);
  const missing = await cli(['apply', '-f', join(dir, 'none')], {});
  expect([missing.exit, missing.asked]).toEqual([2, []]);
});

test('rejects --prune for piped input, whose default source name is shared', async () => {
  const answers = { 'desired/apply': () => applied };
  const plain = await cli(['apply', '-f', '-'], answers, { input: 'a: 1\n' });
  expect(plain.asked[0]?.params).toMatchObject({ source: 'stdin' });
  const prune = await cli(['apply', '-f', '-', '--prune', '--yes'], answers, { input: 'a: 1\n' });
  expect([prune.exit, prune.asked]).toEqual([2, []]);
  expect(prune.stderr).toContain('--prune requires --source NAME');
  // This is the kind of path that shell process substitution (`<(…)`) produces.
  const file = join(dir, 'piped');
  writeFileSync(file, 'a: 1\n');
  const fd = openSync(file, 'r');
  const piped = await cli(['apply', '-f', `/proc/self/fd/${fd}`], answers);
  closeSync(fd);
  expect(piped.asked[0]?.params).toMatchObject({ source: 'stdin' });
});

test('apply and diff report objects that belong to another file, and how many changes are not shown', async () => {
  const foreign = [{ object: 'service site', source: '/srv/a.yaml', fields: ['resources/cpu'] }];
  const file = join(dir, 'two words.yaml');
  writeFileSync(file, 'apiVersion: trellis/v1\n');
  const words = 'service site belongs to /srv/a.yaml: resources/cpu is kept as defined there';
  const apply = await cli(['apply', '-f', file], {
    'desired/apply': () => ({ ...applied, foreign }),
  });
  expect(apply.stdout).toContain(words);
  const change = { path: 'services/site/image', from: 'a', to: 'b' };
  const size = { path: 'services/site/resources/memoryBytes', from: 32 << 20, to: 64e6 };
  const diff = await cli(['diff', '-f', file], {
    'desired/diff': () => ({ changes: [change, size], more: 7, pruned: [], absent: [], foreign }),
  });
  expect([diff.exit, diff.stdout]).toEqual([1, expect.stringContaining(words)]);
  expect(diff.stdout).toContain('and 7 more changes');
  // Sizes are shown in the file's notation.
  expect(diff.stdout).toContain('services/site/resources/memory: 32Mi -> 64M\n');
  const step = { kind: 'start', service: 's', slot: '0', host: 'h1', reason: 'new' };
  const answer = { id: 'abc', steps: [step], warnings: [], unplaceable: [] };
  const plan = await cli(['plan', '-f', file, '--prune'], { 'plan/show': () => answer });
  expect(plan.stdout).toContain(`Run \`trellis apply -f '${file}' --prune\` to apply this plan.`);
  const flags = ['--set', 'a.b=c', '--init-on', 'h2', '--empty'];
  const chosen = await cli(['plan', '-f', file, ...flags], { 'plan/show': () => answer });
  expect(chosen.stdout.replaceAll("'", '')).toContain(`${flags.join(' ')}\``);
  expect((await cli(['plan'], { 'plan/show': () => answer })).stdout).toContain('plan apply abc');
});

test('drain reports that instances are still moving, unless --wait was given', async () => {
  const drain = async (...flags: string[]) => {
    const answer = { hash: 'a'.repeat(64), changed: 1 };
    return (await cli(['host', 'drain', 'h2', ...flags], { 'host/drain': () => answer })).stdout;
  };
  expect(await drain()).toContain('the host is draining');
  expect(await drain('--wait')).toContain('all movable instances have left h2');
});

test('decodes UTF-8 and UTF-16 files, and rejects other encodings with the line number', async () => {
  const file = join(dir, 'saved.yaml');
  const text = 'a: 1\nb: Müller\n';
  const sent = async (bytes: Buffer) => {
    writeFileSync(file, bytes);
    return cli(['diff', '-f', file], { 'desired/diff': () => ({ changes: [] }) });
  };
  const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const bytes of [text, `\ufeff${text}`, utf16, Buffer.from(utf16).swap16()])
    expect((await sent(Buffer.from(bytes as string))).asked[0]?.params).toMatchObject({ text });
  const legacy = await sent(Buffer.from(text, 'latin1'));
  expect([legacy.exit, legacy.asked]).toEqual([2, []]);
  expect(legacy.stderr).toContain('line 2 is not valid UTF-8 (in Windows-1252 it reads Müller)');
  const piped = await cli(['plan', '-f', '-'], {}, { input: Buffer.from(text, 'utf16le') });
  expect(piped.stderr).toContain('line 1 looks like UTF-16 without a byte order mark');
});

test("apply --wait warns on Ctrl-C that the change is already applied, and shows a failed process's last output", async () => {
  const file = join(dir, 'site.yaml');
  const terminal = fakeTerminal({});
  const client = fakeClient({
    'desired/apply': (_, hooks) => {
      expect(terminal.onInterrupt()).toBe('');
      hooks.onProgress?.('change saved', [], 'change-saved');
      throw new ClusterError('SERVICE_FAILED', {
        reason: 'crash-0 on h1 exited: exit code 1',
        todo: 'check `trellis logs crash`',
        output: ['permission denied for /srv/pg\u001b[2J'],
      });
    },
  });
  expect(await runCli(['apply', '-f', file, '--wait'], terminal, () => client)).toBe(1);
  expect(terminal.onInterrupt()).toContain('the change was saved');
  expect(terminal.stderr()).toContain(
    'the change was applied, but crash-0 on h1 exited: exit code 1; check `trellis logs crash`\n' +
      'last output:\n  permission denied for /srv/pg?[2J\n',
  );
});

test('reads a passphrase from a file or a prompt, never from the command line', async () => {
  const login = {
    'operator/ls': () => [{ name: 'ada', state: 'active' }],
    'operator/login': () => ({ operator: 'ada', expiresAt: 0 }),
  };
  const file = join(dir, 'pass');
  writeFileSync(file, 'correct horse\nsecond line\n', { mode: 0o600 });
  const fromFile = await cli(['login', '--passphrase-file', file], login);
  expect(fromFile.asked[0]?.params).toEqual({ passphrase: 'correct horse' });
  const typed = await cli(['login'], login, { answers: ['battery'] });
  expect(typed.asked.at(-1)?.params).toEqual({ passphrase: 'battery' });
  expect((await cli(['login', '--passphrase', 'x'], login)).exit).toBe(2);
  const init = {
    'cluster/init': () => ({ clusterId: 'c', name: 'n', env: 'e', operator: 'o', hostName: 'h' }),
  };
  const twice = await cli(['init', '--name', 'n'], init, { answers: ['one', 'two'] });
  expect(twice.exit).toBe(2);
  const generated = await cli(['init', '--name', 'n'], init);
  expect(generated.asked[0]?.params).toEqual({ name: 'n' });
});

test('join lists containers removed from a previous membership and notes that their data is kept', async () => {
  const answer = { name: 'n', hostName: 'h3', env: 'e', roles: ['web'], ended: ['trellis-1-db-0'] };
  const { stdout } = await cli(['join'], { 'cluster/join': () => answer }, { input: 'xyz\n' });
  expect(stdout).toMatch(/^h3 joined cluster n.*\n.*data is kept\):\n {2}trellis-1-db-0\n$/);
});

test('reads the invitation code from a file, the environment or standard input', async () => {
  const join = { 'cluster/join': () => ({ name: 'n', hostName: 'h', env: 'e', roles: [] }) };
  const fromEnv = await cli(['join', '--peer', '10.0.0.1:8443'], join, {
    env: { TRELLIS_CODE: 'abc' },
  });
  expect(fromEnv.asked[0]?.params).toEqual({ peers: ['10.0.0.1:8443'], code: 'abc' });
  const fromInput = await cli(['join'], join, { input: 'xyz\n' });
  expect(fromInput.asked[0]?.params).toEqual({ code: 'xyz' });
  expect((await cli(['join'], join)).exit).toBe(2);
  const invitation = JSON.stringify({ code: 'c', peers: ['10.0.0.1:8443'], caPem: 'pem', id: 'i' });
  const whole = await cli(['join', '--name', 'h2'], join, { input: invitation });
  expect(whole.asked[0]?.params).toEqual({
    code: 'c',
    peers: ['10.0.0.1:8443'],
    caPem: 'pem',
    hostName: 'h2',
  });
});

test('splits logs into lines and prefixes them with the instance name', async () => {
  const chunk = (instance: string, text: string) => ({
    host: 'h1',
    instance,
    stream: 'stdout',
    bytes: Buffer.from(text).toString('base64'),
  });
  const answers: Record<string, Answer> = {
    'service/logs': (_, hooks) => {
      hooks.onData?.({ instances: ['site-0', 'site-1'] });
      hooks.onData?.(chunk('site-0', 'on'));
      hooks.onData?.(chunk('site-1', 'two\n'));
      hooks.onData?.(chunk('site-0', 'e\nlast'));
      return null;
    },
  };
  const people = await cli(['logs', 'site'], answers);
  expect(people.stdout).toBe('site-1 | two\nsite-0 | one\nsite-0 | last\n');
  const programs = await cli(['logs', 'site', '--json'], answers);
  expect(JSON.parse(programs.stdout)).toEqual([
    { host: 'h1', instance: 'site-1', stream: 'stdout', line: 'two' },
    { host: 'h1', instance: 'site-0', stream: 'stdout', line: 'one' },
    { host: 'h1', instance: 'site-0', stream: 'stdout', line: 'last' },
  ]);
});

test('logs --attempt shows how the run exited, and events --around shows who changed what', async () => {
  const chunk = { host: 'h1', instance: 'site-0', stream: 'stdout', bytes: 'YnllCg==' };
  const at = '2026-12-20T14:02:11.034123456Z';
  const logs: Record<string, Answer> = {
    'service/logs': (_, hooks) => {
      hooks.onData?.({ instances: ['site-0'] });
      hooks.onData?.(chunk);
      hooks.onData?.({ host: 'h1', instance: 'site-0', at, ended: 'exit code 1', exitCode: 1 });
      return { failed: [] };
    },
  };
  const tried = await cli(['logs', 'site', '--attempt', '1'], logs);
  expect(tried.asked[0]?.params).toEqual({ service: 'site', attempt: 1, ends: true });
  expect(tried.stdout).toBe('bye\n── 2026-12-20 14:02:11Z exited: exit code 1 ──\n');
  const rows = [
    { at, what: 'edit', host: null, severity: 'info', text: 'site: image', operator: 'ada' },
    { at, what: 'end', host: 'h1', severity: 'warn', text: 'site-0 exited: exit code 1' },
  ];
  const unheard = [{ host: 'h2', reason: 'is unreachable' }];
  const moment = { 'cluster/moment': () => ({ rows, leftOut: 3, unheard }) };
  const shown = await cli(['events', '--around', '14:02:11'], moment);
  expect(shown.asked[0]?.params).toEqual({ at: '14:02:11' });
  expect(shown.stdout).toBe(
    '2026-12-20 14:02:11Z  ada  info  edit  site: image\n' +
      '2026-12-20 14:02:11Z  h1  warn  end  site-0 exited: exit code 1\n',
  );
  expect(shown.stderr).toBe(
    'omitted 3 rows; only those closest to the requested time are shown\nh2 is unreachable: only its most recent process exits are shown\n',
  );
  expect((await cli(['events', '--around', '5m', '-f'], moment)).exit).toBe(2);
});

test('events -n counts only the events that it shows', async () => {
  const event = { at: '2026-12-20T14:02:11Z', host: 'h1', severity: 'info', text: 'text' };
  const kinds = ['host.joined', 'job.failed', 'names.changed'];
  const answers: Record<string, Answer> = {
    'lease/ls': () => [],
    'events/ls': (params, hooks) => {
      const { max } = params as { max: number };
      for (const kind of kinds.slice(-max)) hooks.onData?.({ ...event, kind });
      return null;
    },
  };
  const shown = async (...flags: string[]) =>
    (await cli(['events', ...flags], answers)).stdout.match(/\w+\.\w+/g);
  expect(await shown('-n', '1')).toEqual(['job.failed']);
  expect(await shown('-n', '0')).toBeNull();
  expect(await shown()).toEqual(['host.joined', 'job.failed']);
});

test("live timestamps changes with the host's time and events with their own", async () => {
  const answers: Record<string, Answer> = {
    'cluster/live': (_, hooks) => {
      const hosts = { h1: { name: 'h1', state: 'ready' } };
      const events = { 'h1 1': { at: '2026-12-20T13:59:01.000Z', host: 'h1', text: 'it started' } };
      hooks.onData?.({ at: '2026-12-20T14:02:11.000Z', set: { hosts, events }, gone: {} });
      return null;
    },
  };
  expect((await cli(['live'], answers)).stdout).toBe(
    '13:59:01  h1: it started\n14:02:11  host h1 is ready\n',
  );
});

test('reports incomplete logs and exits with 1', async () => {
  const failed = [{ instance: 'site-1', host: 'h2', reason: 'its host is dead' }];
  const { exit, stderr } = await cli(['logs', 'site'], { 'service/logs': () => ({ failed }) });
  expect([exit, stderr]).toEqual([1, expect.stringContaining('site-1 on h2 did not respond')]);
});

test("prints an invitation's notes as comments, and lists who created it on which host", async () => {
  const expiresAt = '2026-01-01T00:00:00.000Z';
  const made = { id: 'i1', command: '(c=x)', expiresAt, notes: ['role wbe does not exist yet'] };
  const shown = await cli(['invite', '--role', 'wbe'], { 'invite/create': () => made });
  expect(shown.stdout).toContain('\n# note: role wbe does not exist yet\n');
  const row = { id: 'i1', env: 'prod', roles: [], uses: 1, expiresAt, madeBy: 'ada', madeOn: 'h3' };
  const listed = await cli(['invite', 'ls'], { 'invite/ls': () => [row] });
  expect(listed.stdout).toMatch(/CREATED BY +CREATED ON[^]*ada +h3/);
});

test('uses 80x24 for a terminal of unknown size', () => {
  expect(terminalSize({ columns: 120, rows: 40 })).toEqual({ columns: 120, rows: 40 });
  for (const unknown of [{}, { columns: 0, rows: 0 }])
    expect(terminalSize(unknown)).toEqual({ columns: 80, rows: 24 });
});

test("exec takes a variable's value from the caller's environment if only its name is given", async () => {
  const result = { type: 'result', data: { exitCode: 0, host: 'h1', instance: 's-0' } } as const;
  const client = fakeClient({}, [result]);
  const argv = ['exec', '-e', 'LANG', '-e', 'NONE', '-e', 'A=b', 'site', '--', 'env'];
  expect(await runCli(argv, fakeTerminal({ env: { LANG: 'de' } }), () => client)).toBe(0);
  expect(client.opened[0]?.params).toMatchObject({ environment: { LANG: 'de', A: 'b' } });
});

test('exec --json handles characters split across chunks and reports truncated output', async () => {
  const run = async (pieces: readonly Buffer[]) => {
    const lines: ServerLine[] = pieces.map((bytes) => ({
      type: 'data',
      data: { host: 'h1', instance: 's-0', stream: 'stdout', bytes: bytes.toString('base64') },
    }));
    const result = { type: 'result', data: { exitCode: 3, host: 'h1', instance: 's-0' } } as const;
    const terminal = fakeTerminal({});
    const argv = ['exec', 'site', '--json', '--', 'cat'];
    const exit = await runCli(argv, terminal, () => fakeClient({}, [...lines, result]));
    return [exit, JSON.parse(terminal.stdout())] as const;
  };
  const word = Buffer.from('Grüße');
  const whole = await run([word.subarray(0, 3), word.subarray(3)]);
  expect(whole).toMatchObject([3, { stdout: 'Grüße', isCut: false }]);
  const [, cut] = await run([Buffer.alloc((16 << 20) + 1, 'x')]);
  expect(cut).toMatchObject({ isCut: true });
});

test('completion fetches names from the daemon, and prints nothing if it is unreachable', async () => {
  const found = await cli(['__complete', 'host', 'show', 'h'], {
    'host/ls': () => [{ name: 'h1' }, { name: 'x2' }],
  });
  expect(found.stdout).toBe('h1\thost\n');
  const edits = await cli(['__complete', 'history', 'undo', ''], {
    'history/ls': () => [{ hash: 'ab12', message: 'scale site\nto\t3' }],
  });
  expect(edits.stdout).toBe('ab12\tscale site to 3\n');
  const silent = await cli(['__complete', 'host', 'show', ''], {});
  expect([silent.exit, silent.stdout, silent.stderr]).toEqual([0, '', '']);
});

test.each([
  [['prod'], [], 'Continue? [y/N] '],
  [['prod', 'staging'], [], 'Continue in prod? [y/N] '],
  [['prod', 'staging'], ['--env', 'staging'], 'Continue in staging? [y/N] '],
])(
  'with environments %j and flags %j, a confirmation asks %j',
  async (environments, flags, question) => {
    const questions: string[] = [];
    const ask = async (text: string): Promise<string> => {
      questions.push(text);
      return 'n';
    };
    const client = fakeClient({
      'cluster/info': () => ({ env: 'prod', environments }),
      'host/remove': () => ({ plan: ['remove host h3'] }),
    });
    await runCli(
      ['host', 'remove', 'h3', ...flags],
      { ...fakeTerminal({}), isInTty: true, ask },
      () => client,
    );
    expect(questions).toEqual([question]);
  },
);
