import { spawnSync } from 'node:child_process';
import { closeSync, fstatSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLog } from '../../daemon/base/logger.ts';

function capture(): { lines: Record<string, unknown>[]; write(text: string): void } {
  const lines: Record<string, unknown>[] = [];
  return { lines, write: (text) => void lines.push(JSON.parse(text) as Record<string, unknown>) };
}

test('redacts values whose keys look like secrets', () => {
  const out = capture();
  const log = createLog({ destination: out });
  log.info('trust.login', {
    passphrase: 'p1',
    nested: { inviteCode: 'p2', list: [{ token: 'p3' }], operator: 'ada' },
    hostSeed: new Uint8Array(32),
    code: 'p4',
  });
  expect(JSON.stringify(out.lines)).not.toMatch(/p[1-4]/);
  expect(out.lines[0]).toMatchObject({
    event: 'trust.login',
    level: 'info',
    nested: { operator: 'ada' },
  });
});

test('truncates long values, keeps the code and cause of errors, and logs byte arrays by length', () => {
  const out = capture();
  const log = createLog({ destination: out, level: 'debug', base: { plugin: 'docker' } });
  const cause = Object.assign(new Error('inner'), { code: 'ENOSPC' });
  log.debug('x', {
    text: 'y'.repeat(10_000),
    error: new Error('outer', { cause }),
    bytes: new Uint8Array(9),
  });
  const [line] = out.lines;
  expect(line).toMatchObject({
    plugin: 'docker',
    bytes: '9 bytes',
    error: { message: 'outer', cause: { code: 'ENOSPC' } },
  });
  expect(JSON.stringify(line).length).toBeLessThan(9_000);
});

test('writes one journal line per event, with a priority prefix and without secrets', () => {
  const lines: string[] = [];
  const destination = { write: (line: string) => void lines.push(line) };
  const log = createLog({ destination, format: 'journal' });
  log.debug('below.the-level');
  log.info('daemon.ready', { apiPort: 8443, roles: ['web', 'db'], absent: undefined });
  log.warn('docker.pull-failed', { image: 'redis:7', reason: 'no such host\n<0>retry' });
  log.error('trust.login', { login: { operator: 'ada', token: 'p1' }, note: '' });
  expect(lines).toEqual([
    '<6>daemon.ready apiPort=8443 roles=["web","db"]\n',
    '<4>docker.pull-failed image=redis:7 reason="no such host\\n<0>retry"\n',
    '<3>trust.login login.operator=ada login.token=(hidden) note=""\n',
  ]);
});

test('writes readable lines without secrets for a terminal', () => {
  let text = '';
  const destination = { write: (line: string) => void (text += line) };
  createLog({ destination, format: 'terminal' }).warn('trust.login', { name: 'ada', token: 'p1' });
  expect(text).toMatch(/^\d\d:\d\d:\d\d warn {2}trust.login name=ada token=\(hidden\)\n$/);
});

test('the daemon writes priorities only if JOURNAL_STREAM names its own standard error', () => {
  const directory = mkdtempSync(join(tmpdir(), 'trellis-journal-'));
  const path = join(directory, 'stderr');
  const fd = openSync(path, 'a');
  onTestFinished(() => {
    closeSync(fd);
    rmSync(directory, { recursive: true });
  });
  const { dev, ino } = fstatSync(fd, { bigint: true });
  const main = join(import.meta.dirname, '../../daemon/main.ts');
  for (const stream of [`${dev}:${ino}`, `${dev}:${ino + 1n}`])
    spawnSync(process.execPath, [main, '--log-level', 'loud'], {
      env: { ...process.env, JOURNAL_STREAM: stream },
      stdio: ['ignore', 'ignore', fd],
    });
  expect(readFileSync(path, 'utf8')).toMatch(/^<3>error USAGE: .*loud.*\nerror USAGE: .*loud.*\n$/);
}, 60_000);
