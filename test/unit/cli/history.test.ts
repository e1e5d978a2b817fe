/** Tests the output and prompts of `trellis history` and `history undo`. */
import { expect, test } from 'vitest';
import { runCli } from '../../../daemon/cli/run.ts';
import type { HistoryRow, UndoAnswer } from '../../../daemon/answers/history.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';

const hash = '3f2a91b0c4d2'.padEnd(64, '0');
const row: HistoryRow = {
  hash,
  doc: 'env/prod',
  operator: 'anna',
  session: '',
  at: '2026-12-20T13:58:00.000Z',
  message: 'apply site.yaml',
};
const image = { object: 'service mail', field: 'image', from: 'mail:3.1', to: 'mail:3.2' };

async function typed(argv: readonly string[], answer: unknown, answers: string[] = []) {
  const terminal = fakeTerminal({ answers });
  const client = fakeClient({ 'history/ls': () => answer, 'history/undo': () => answer });
  const code = await runCli(argv, terminal, () => client);
  const asked = client.asked.map(({ params }) => params);
  return { code, asked, out: terminal.stdout(), err: terminal.stderr() };
}

test('treats two arguments as an object and one as a path prefix', async () => {
  const paramsOf = async (...words: string[]) => (await typed(['history', ...words], [])).asked;
  expect(await paramsOf('service', 'mail')).toEqual([{ object: 'service mail' }]);
  expect(await paramsOf('service mail')).toEqual([{ object: 'service mail' }]);
  expect(await paramsOf('services/site/image')).toEqual([{ path: 'services/site/image' }]);
  expect(await paramsOf()).toEqual([{}]);
});

test('shows changed values below their entry, marking overwritten and unknown values', async () => {
  const changes = [
    { ...image, stands: true },
    { ...image, field: 'role', from: null, to: 'web', stands: false },
    { ...image, field: 'count', from: null, to: 2, stands: true, isFromLost: true },
    { object: 'role web', field: 'kind', from: null, to: 'role', stands: true },
    { object: 'service old', field: 'deleted', from: null, to: true, stands: true },
    {
      ...image,
      field: 'command',
      from: '(hidden)',
      to: '(hidden)',
      isHidden: true as const,
      stands: true,
    },
    { object: 'setting needs', field: '', from: null, to: 3, stands: true },
    { object: 'service mail', field: 'isEnabled', from: null, to: false, stands: true },
    { object: 'service mail', field: 'stopGraceMs', from: 10_000, to: 5_000, stands: true },
  ];
  const { out } = await typed(['history', '--values'], [{ ...row, changes, more: 3 }]);
  expect(out.split('\n')).toEqual([
    '2026-12-20 13:58:00Z  anna  3f2a91b0c4d2  apply site.yaml',
    '    ~ service mail image: mail:3.1 -> mail:3.2',
    '    + service mail role: web  (changed since)',
    '    ~ service mail count: (unknown) -> 2',
    '    + role web',
    '    - service old',
    '    ~ service mail command: changed',
    '    ~ the environment is at feature level 3: hosts must run a release that supports it',
    '    ~ service mail is stopped',
    '    ~ service mail stopGrace: 10s -> 5s',
    '    3 more fields in this change',
    '',
  ]);
});

const undone: UndoAnswer = {
  hash,
  changed: 1,
  of: row,
  changes: [{ ...image, from: 'mail:3.2', to: 'mail:3.1' }],
  kept: [
    {
      object: 'service mail',
      field: 'role',
      reason: 'was changed later',
      by: { hash, operator: 'ben', at: '2026-12-20T14:10:00.000Z' },
    },
  ],
  more: 0,
  planned: {
    id: 'p',
    inputHash: 'p',
    steps: [{ kind: 'update', service: 'mail', slot: '0', host: 'h1', reason: 'image changed' }],
    warnings: [],
    unplaceable: [],
    recommendations: [],
    interrupts: [],
    summary: '1 is recreated',
  },
};

test('undo previews the reverted fields, the kept fields and the plan, and does nothing without confirmation', async () => {
  const refused = await typed(['history', 'undo', '3f2a91b0'], undone, ['n']);
  expect(refused.code).toBe(3);
  expect(refused.asked).toEqual([{ hash: '3f2a91b0', dryRun: true }]);
  for (const text of [
    '~ service mail image: mail:3.2 -> mail:3.1',
    'service mail role was changed later by ben, 2026-12-20 14:10Z',
    '~ update mail-0 on h1',
    '1 is recreated',
  ])
    expect(refused.err).toContain(text);
  const done = await typed(['history', 'undo', '3f2a91b0', '--yes'], undone);
  expect(done.asked).toEqual([{ hash: '3f2a91b0' }]);
  expect(done.out).toContain('reverted: 1 field changed (edit 3f2a91b0c4d2)');
  const warned = { ...undone, warnings: ['one host votes'] };
  const { out } = await typed(['history', 'undo', '3f2a91b0', '--yes'], warned);
  expect(out).toMatch(/warning: one host votes\nreverted: 1 field changed/);
});

test('explains why nothing can be reverted, without prompting', async () => {
  const nothing = { ...undone, hash: null, changed: 0, changes: [], planned: null };
  const dry = await typed(['history', 'undo', '3f2a91b0', '--dry-run'], nothing);
  expect(dry.out).toContain('was changed later by ben');
  expect(dry.out).toContain('no part of this change can be reverted');
  // The CLI still sends the real request, which the daemon rejects with the same explanation.
  const { asked } = await typed(['history', 'undo', '3f2a91b0'], nothing);
  expect(asked).toEqual([{ hash: '3f2a91b0', dryRun: true }, { hash: '3f2a91b0' }]);
});
