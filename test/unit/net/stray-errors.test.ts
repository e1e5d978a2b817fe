/** These tests run in child processes because some of them exit. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const run = promisify(execFile);
const module = join(import.meta.dirname, '../../../daemon/net/stray-errors.ts');

async function after(fault: string): Promise<string> {
  const script = `
    import { surviveStrayErrors } from ${JSON.stringify(module)};
    import { connect } from 'node:net';
    surviveStrayErrors({ error: (event) => { console.log(event); setImmediate(() => console.log('goes on')); } });
    ${fault}`;
  const done = await run(process.execPath, [
    '--expose-gc',
    '--input-type=module',
    '-e',
    script,
  ]).catch((error: { stdout: string; stderr: string; code: number }) => error);
  return `${done.stdout}${'code' in done ? `${done.code} ${done.stderr}` : ''}`;
}

test.each([
  ['a connection that nobody listens to', "connect(1, '127.0.0.1');"],
  [
    'a promise that somebody dropped',
    "void Promise.reject(Object.assign(new Error('gone'), { code: 'ECONNRESET' }));",
  ],
  [
    'a file handle that nobody closed',
    `let isReported = false;
    process.once('uncaughtException', () => (isReported = true));
    await (await import('node:fs/promises')).open('/dev/null').then(() => {});
    for (const deadline = Date.now() + 3_000; !isReported && Date.now() < deadline; gc())
      await new Promise(setImmediate);`,
  ],
])('%s does not crash the daemon', async (_, fault) => {
  expect(await after(fault)).toBe('stray-error\ngoes on\n');
});

test('a programming error crashes the daemon', async () => {
  expect(await after("setImmediate(() => { throw new TypeError('a bug'); });")).toMatch(
    /^1 TypeError: a bug\n/,
  );
});

test('another error with the code of an unclosed file handle crashes the daemon', async () => {
  const fault = 'const stream = new ReadableStream(); stream.getReader(); stream.getReader();';
  expect(await after(`setImmediate(() => { ${fault} });`)).toMatch(/^1 .*ERR_INVALID_STATE/);
});
