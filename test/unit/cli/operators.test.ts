/** Tests the prompts for confirmations, enrollment codes and passphrases. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { Interrupted } from '../../../daemon/cli/interrupted.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';
import { askLine, readSecret } from '../../../daemon/cli/prompts.ts';

function keyboard(): { input: PassThrough; output: PassThrough } {
  const input = Object.assign(new PassThrough(), { setRawMode: () => undefined, isTTY: true });
  return { input, output: Object.assign(new PassThrough(), { isTTY: true, columns: 80 }) };
}

test.each(['\u0003', '\u0004'])(
  'pressing %j cancels both a normal prompt and a passphrase prompt',
  async (key) => {
    for (const ask of [askLine, readSecret]) {
      const { input, output } = keyboard();
      const answer = ask('Continue? [y/N] ', input as never, output);
      input.write(key);
      await expect(answer).rejects.toBeInstanceOf(Interrupted);
    }
  },
);

test('an interrupted command prints nothing and exits with 130', async () => {
  const terminal = {
    ...fakeTerminal({ answers: [] }),
    ask: () => Promise.reject(new Interrupted()),
  };
  const client = fakeClient({ 'operator/rm': () => ({ plan: ['revoke all logins'] }) });
  expect(await runCli(['operator', 'rm', 'ben'], terminal, () => client)).toBe(130);
  expect(terminal.stderr()).toBe('  revoke all logins\n');
});

test('login reports that there are several operators before prompting for a passphrase', async () => {
  const terminal = fakeTerminal({ answers: ['secret'] });
  const rows = ['ada', 'ben'].map((name) => ({ name, state: 'active' }));
  const client = fakeClient({ 'operator/ls': () => rows });
  expect(await runCli(['login'], terminal, () => client)).toBe(2);
  expect(terminal.stderr()).toContain('several operators (ada, ben): select one with --operator');
  expect(terminal.stderr()).not.toContain('Passphrase');
});

test('reads a code after blank lines, and names a file that contains none', async () => {
  const file = join(mkdtempSync(join(tmpdir(), 'trellis-code-')), 'code');
  const entered = { operator: 'ben', expiresAt: new Date(0).toISOString() };
  const client = fakeClient({ 'operator/enter': () => entered });
  const enter = async (): Promise<string> => {
    const terminal = fakeTerminal({});
    await runCli(['operator', 'enter', '--code-file', file], terminal, () => client);
    return terminal.stderr();
  };
  writeFileSync(file, '\n \nABCD-EFGH\n');
  expect(await enter()).toBe('');
  expect(client.asked.at(-1)?.params).toEqual({ code: 'ABCD-EFGH' });
  writeFileSync(file, '\n');
  expect(await enter()).toContain(`${file} does not contain an enrollment code`);
});

test('prints a message if there are no operators', async () => {
  const terminal = fakeTerminal({});
  await runCli(['operator', 'ls'], terminal, () => fakeClient({ 'operator/ls': () => [] }));
  expect(terminal.stdout()).toContain('no operators; create one');
});
