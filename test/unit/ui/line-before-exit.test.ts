import { expect, test } from 'vitest';
import type { LogRow } from '../../../daemon/ui/log/rows.ts';
import { lastLineBeforeExit } from '../../../daemon/ui/parts/line-before-exit.ts';

const place = { host: 'h1', instance: 'api-0' };
const at = (second: number): string => `2026-12-20T14:00:0${second}.000000000Z`;
const output = (second: number, text: string): LogRow => ({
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
  const failed = [output(1, 'starting'), output(2, 'FATAL: cannot connect to db'), output(3, ' ')];
  expect(lastLineBeforeExit(failed)).toBe('FATAL: cannot connect to db');
  expect(lastLineBeforeExit([output(5, 'starting'), ...failed, ended(4)])).toBe(
    'FATAL: cannot connect to db',
  );
  expect(lastLineBeforeExit([ended(4), output(5, 'starting')])).toBeNull();
});
