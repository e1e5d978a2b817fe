import { expect, test } from 'vitest';
import { endOfRsync } from '../../../plugins/storage/rsync/copy.ts';

test('a copy that fails because rsync is missing says so, and where to look', () => {
  expect(endOfRsync(127)).toContain('rsync is missing there');
  expect(endOfRsync(23)).toBe('rsync ended with 23');
});
