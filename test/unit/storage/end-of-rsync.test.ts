import { expect, test } from 'vitest';
import { endOfRsync } from '../../../plugins/storage/rsync/copy.ts';

test('explains that replication failed because rsync is missing', () => {
  expect(endOfRsync(127)).toContain('rsync is missing there');
  expect(endOfRsync(23)).toBe('rsync ended with 23');
});
