/** Tests with real restic what a backup records about its data, and whose backups the retention removes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Storage } from '../../../crdt/objects.ts';
import type { BackupRow } from '../../../plugins/backups/answers.ts';
import { backUp, expire, list } from '../../../plugins/backups/restic/actions.ts';
import { isBackupOf } from '../../../plugins/backups/tasks/baselines.ts';
import { options, TestRepository } from './repository.ts';

const origin = { clusterId: 'c'.repeat(32), env: 'prod' };

describe.each(['Debian', 'conda-forge'] as const)('with restic from %s', (release) => {
  const repository = new TestRepository(release);

  test('a storage expires only its own backups', { timeout: 240_000 }, async () => {
    const restic = repository.on('h1');
    const directory = join(repository.dir, 'shop');
    mkdirSync(directory);
    writeFileSync(join(directory, 'file'), 'text');
    const tags = `trellis,storage=shop,cluster=${origin.clusterId},env=prod`;
    // An earlier release backed up the earlier storage in 2020, and the present one in 2022.
    for (const year of [2020, 2022])
      await restic.run(
        ['backup', '--tag', tags, `--time=${year}-06-01 00:00:00`, directory],
        options,
      );
    for (const [version, storageId] of ['earlier', 'present', 'present'].entries()) {
      const data = { storageId, epoch: 3, version, atMs: 1_000, host: '' };
      await backUp(restic, origin, { storage: 'shop', directory, data }, options);
    }
    const storage = { id: 'present' } as Storage;
    const isOwn = (backup: BackupRow) => isBackupOf(backup, storage, Date.parse('2021-01-01'));
    const expiry = { storage: 'shop', keep: { last: 1 }, isOwn };
    expect(await expire(restic, origin, expiry, options)).toBe(2);
    expect(await list(restic, origin, options)).toMatchObject([
      { data: { storageId: 'present', epoch: 3, version: 2, at: '1970-01-01T00:00:01.000Z' } },
      { data: { storageId: 'earlier' } },
      { at: expect.stringMatching(/^2020/) },
    ]);
  });
});
