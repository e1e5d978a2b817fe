/** Tests the launcher, a long-lived shell that starts child processes, with real programs. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { launch } from '../../daemon/system/launcher.ts';
import { eventually } from '../await.ts';

const limits = { timeoutMs: 20_000, charsMax: 1 << 20 };

test.each([
  ["it's", '$(id)', '`id`', '"', '\\', '*', ''],
  ['two\nlines\n', '; exit 3', '-n', 'EOF'],
])('passes arguments without shell expansion: %j', async (...words) => {
  const ended = await launch('printf', ['%s|', ...words], limits);
  expect(ended).toEqual({ stdout: words.map((word) => `${word}|`).join(''), stderr: '', code: 0 });
});

test('passes long input to a process, and does not leak input between processes', async () => {
  const input = `${'$HOME `id` \\ line\n'.repeat(20_000)}`;
  expect((await launch('cat', [], { ...limits, input })).stdout).toBe(input);
  expect((await launch('cat', [], { ...limits, input: '' })).stdout).toBe('');
  expect((await launch('cat', [], limits)).stdout).toBe('');
});

test('keeps exit code, stdout and stderr separate for many concurrent processes', async () => {
  const all = await Promise.all(
    Array.from({ length: 12 }, (_, n) =>
      launch('sh', ['-c', `printf out${n}; printf err${n} >&2; exit ${n}`], limits),
    ),
  );
  expect(all).toEqual(all.map((_, n) => ({ stdout: `out${n}`, stderr: `err${n}`, code: n })));
  expect((await launch('trellis-no-such-program', [], limits)).code).toBe(127);
});

test('kills a process and its children on timeout, cancellation or too much output', async () => {
  const mark = `3${process.pid}.5`;
  const isRunning = async (): Promise<boolean> => {
    const { stdout } = await promisify(execFile)('ps', ['-eo', 'args']);
    return stdout.includes(`sleep ${mark}`);
  };
  const stuck = ['-c', `sleep ${mark} & wait`];
  const late = await launch('sh', stuck, { ...limits, timeoutMs: 300 });
  expect(late).toMatchObject({ code: null, stderr: 'timed out after 300 ms' });
  await eventually(async () => !(await isRunning()), { withinMs: 10_000 });
  const giveUp = new AbortController();
  const given = launch('sh', stuck, { ...limits, signal: giveUp.signal });
  await eventually(isRunning, { withinMs: 10_000 });
  giveUp.abort();
  expect(await given).toMatchObject({ code: null, stderr: 'aborted' });
  await eventually(async () => !(await isRunning()), { withinMs: 10_000 });
  const loud = await launch('yes', [], limits);
  expect(loud).toMatchObject({ code: null });
  expect((await launch('echo', ['on'], limits)).stdout).toBe('on\n');
});

test('does not keep an otherwise idle Node process alive', async () => {
  const file = new URL('../../daemon/system/launcher.ts', import.meta.url);
  const program = `import { launch } from '${file.href}'; console.log(await launch('echo', ['done'], { timeoutMs: 20000, charsMax: 99 }))`;
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    program,
  ]);
  expect(stdout).toContain("stdout: 'done\\n'");
});
