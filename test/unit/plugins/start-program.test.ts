import { expect, test } from 'vitest';
import { programOutput } from '../../../daemon/system/start-program.ts';

test('passes binary input, and returns both outputs and the exit code', async () => {
  const input = Buffer.from([0, 255, 10]);
  const result = await programOutput('sh', ['-c', 'cat; echo no >&2; exit 3'], { input });
  expect(result).toMatchObject({ code: 3, stdout: input, stderr: 'no\n', isMissing: false });
});

test('reports a missing program', async () => {
  expect(await programOutput('no-such-program', [])).toMatchObject({ code: null, isMissing: true });
});

test('survives a program that ignores its input', async () => {
  expect(await programOutput('true', [], { input: Buffer.alloc(1 << 20) })).toMatchObject({
    code: 0,
  });
});

test('ends a program with too much output, even if its child keeps the pipe open', async () => {
  const result = await programOutput('sh', ['-c', 'yes; true'], { bytesMax: 100 });
  expect(result).toMatchObject({ code: null, stderr: 'the output exceeded 100 bytes' });
});

test('the timeout also ends the wait for a child that has inherited a pipe', async () => {
  const result = await programOutput('sh', ['-c', 'yes >&2 & exit 0'], { timeout: 50 });
  expect(result.isMissing).toBe(false);
});
