import { expect, test } from 'vitest';
import type { LogRow } from '../../../daemon/ui/log/rows.ts';
import { lastWords } from '../../../daemon/ui/parts/last-words.ts';

const place = { host: 'h1', instance: 'api-0' };
const at = (second: number): string => `2026-12-20T14:00:0${second}.000000000Z`;
const said = (second: number, text: string): LogRow => ({
  ...place,
  stream: 'stderr',
  at: at(second),
  text,
});
const ended = (second: number): LogRow => ({
  ...place,
  at: at(second),
  ended: 'exit code 1',
  exitCode: 1,
});

test('quotes the last line of the failed attempt rather than the first line of the next one', () => {
  const failed = [said(1, 'starting'), said(2, 'FATAL: cannot connect to db'), said(3, ' ')];
  expect(lastWords(failed)).toBe('FATAL: cannot connect to db');
  expect(lastWords([said(5, 'starting'), ...failed, ended(4)])).toBe('FATAL: cannot connect to db');
  expect(lastWords([ended(4), said(5, 'starting')])).toBeNull();
});
