import { expect, test } from 'vitest';
import { missingDirectoryMessage } from '../../../crdt/storage-path.ts';
import { hostFaults } from '../../../daemon/health/alerts/host-faults.ts';
import { replicaProblems } from '../../../plugins/storage/operations/replica-problems.ts';

test("suggests `lease switch` for out-of-sync replicas only if the primary's data is lost", () => {
  const copies = {
    storage: 'shop',
    active: 'h2',
    hosts: [],
    others: [{ name: 'h1', why: 'is 45 s behind' }],
  };
  expect(replicaProblems([{ ...copies, isLost: true }])).toMatchObject([
    {
      text: 'the primary data of shop on h2 is missing, and no replica is in sync: h1 is 45 s behind',
      todo: 'continue from the most recent replica: `trellis lease switch shop`',
    },
  ]);
  const [slow] = replicaProblems([copies]);
  expect(slow?.text).toBe('no host could take over shop from h2: h1 is 45 s behind');
  expect(slow?.todo).not.toContain('switch');
});

test('reports a missing storage directory with only the steps to recover it', () => {
  const failure = {
    plugin: 'storage',
    item: 'storage shop',
    code: 'STORAGE_FAILED',
    message: `path /srv/shop ${missingDirectoryMessage('/srv/shop', 'shop')}`,
    details: {
      reason: 'path /srv/shop is gone',
      todo: missingDirectoryMessage('/srv/shop', 'shop').replace('is gone: ', ''),
    },
    isTransient: false,
  };
  expect(hostFaults({ failures: [failure], disabled: new Map() })).toEqual([
    {
      subject: 'storage shop',
      text: 'path /srv/shop is gone',
      todo: '`trellis lease switch shop` continues with the newest replica; or restore it, or start empty with `mkdir /srv/shop`',
    },
  ]);
});
