/** Text that older releases compare, and that must therefore not be reworded. */
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { missingValueMessage } from '../../../crdt/files/problems.ts';
import { resolveName } from '../../../crdt/files/references.ts';
import type { ConfigValue } from '../../../crdt/files/model.ts';
import { LineWriter } from '../../../daemon/api/lines.ts';
import { changeIsMade, nothingIsChanged, readProgress } from '../../../daemon/answers/wire.ts';

test.each([
  [changeIsMade, 'the change is made; waiting until it is so', 'change-saved'],
  [nothingIsChanged, 'nothing had to change; waiting until it is so', 'no-change'],
])('sends %j to older clients unchanged, with a code', (progress, text, code) => {
  const out = new PassThrough({ encoding: 'utf8' });
  new LineWriter(out, () => undefined).progress(progress);
  expect(JSON.parse(String(out.read()))).toEqual({ type: 'progress', text, code });
  expect(readProgress({ text })).toEqual({
    code,
    message: expect.not.stringContaining('it is so'),
  });
});

test('displays the text of a progress line whose code is unknown', () => {
  expect(readProgress({ text: 'resuming', code: 'later' as never }).message).toBe('resuming');
});

test('keeps the messages about missing values that are part of plan inputs', () => {
  const known = { values: [], secrets: [], services: new Map([['db', ['sql']]]) };
  const paths = ['config.color', 'services.web', 'services.db.ports.http'];
  expect(paths.map((path) => resolveName(path.split('.'), known))).toEqual([
    { fault: 'there is no value named color; declare it under config' },
    { fault: 'there is no service named web' },
    { fault: 'service db has no port named http; it has sql' },
  ]);
  expect(missingValueMessage({ name: 'color' } as ConfigValue)).toBe(
    'value color is not set: `trellis config set color VALUE`',
  );
});
