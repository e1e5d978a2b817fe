import { expect, test } from 'vitest';
import { describeRsyncExit } from '../../../plugins/storage/rsync/copy.ts';

test('explains that replication failed because rsync is missing', () => {
  expect(describeRsyncExit(127)).toContain('rsync is missing there');
  expect(describeRsyncExit(23)).toBe('rsync ended with 23');
});
