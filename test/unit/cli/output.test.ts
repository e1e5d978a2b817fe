/** Tests progress on terminals and pipes, the short form of `doctor`, and `--env` in suggested commands. */
import { describe, expect, test } from 'vitest';
import { ProgressLine } from '../../../daemon/cli/progress-line.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { fakeClient, type Answer } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';
import type { Terminal } from '../../../daemon/commands/terminal.ts';

async function outputOf(
  line: string,
  answers: Readonly<Record<string, Answer>>,
  overrides: Partial<Terminal> = {},
): Promise<string> {
  const terminal = { ...fakeTerminal({}), ...overrides };
  await runCli(line.split(' '), terminal, () => fakeClient(answers));
  return terminal.stderr() + terminal.stdout();
}

describe('progress', () => {
  const start: Answer = (_params, hooks) => {
    hooks.onProgress?.('waiting for web and for db', [], 'step');
    hooks.onProgress?.('the disk is almost full');
    hooks.onProgress?.('waiting for db', [], 'detail');
    return { hash: null };
  };

  test('has a line for each change of state in a pipe', async () => {
    expect(await outputOf('project start shop', { 'project/start': start })).toBe(
      'waiting for web and for db\nthe disk is almost full\nno changes needed\n',
    );
  });

  test('is one line on a terminal, below the warnings, and is removed at the end', async () => {
    let screen = '';
    const line = new ProgressLine({ columns: 17, write: (text) => (screen += text) });
    await outputOf(
      'project start shop',
      { 'project/start': start },
      { showProgress: (text) => line.show(text), note: (text) => line.printAbove(text) },
    );
    expect(screen.split('\r\u001b[K')).toEqual([
      '',
      'waiting for web…',
      'the disk is almost full\n',
      'waiting for web…',
      'waiting for db',
      '',
    ]);
  });
});

test('doctor lists the checks that passed only with --verbose', async () => {
  const checks = [
    { name: 'disk', result: 'ok', detail: '9 GB free', todo: '' },
    { name: 'voters', result: 'warn', detail: 'h2 is offline', todo: 'start it' },
  ];
  const doctor: Answer = (params) => {
    expect(params).toEqual({});
    return { ok: true, host: 'h1', checks };
  };
  expect(await outputOf('doctor', { 'cluster/doctor': doctor })).toBe(
    'warn  quorum  h2 is offline\n      start it\n1 of 2 checks passed on h1\n',
  );
  expect(await outputOf('doctor --verbose', { 'cluster/doctor': doctor })).toContain('9 GB free');
});

describe('with --env, a suggested command', () => {
  test.each([
    ['logs web', 'logs web --env staging'],
    ['exec web -- ls', 'exec --env staging web -- ls'],
    ['service update web --env A=b', 'service update web --env A=b --env staging'],
    ['status --env test', 'status --env test'],
    ['help apply', 'help apply'],
    ['leave', 'leave'],
  ])('`%s` in an error becomes `%s`', async (hint, expected) => {
    const answers = { 'service/ps': () => refuse('it failed', `run \`trellis ${hint}\``) };
    expect(await outputOf('ps --env staging', answers)).toContain(`\`trellis ${expected}\``);
    expect(await outputOf('ps', answers)).toContain(`\`trellis ${hint}\``);
  });

  test('has the flag in progress and in results too', async () => {
    const start: Answer = (_params, hooks) => {
      hooks.onProgress?.('see `trellis ps`');
      return { hash: null, warnings: ['see `trellis status`'] };
    };
    expect(await outputOf('project start shop --env staging', { 'project/start': start })).toMatch(
      /trellis ps --env staging.*trellis status --env staging/s,
    );
  });
});
