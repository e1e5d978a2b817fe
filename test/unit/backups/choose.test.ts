/** Tests which backup `trellis backup restore` picks. */
import { describe, expect, test } from 'vitest';
import type { BackupRow } from '../../../plugins/backups/answers.ts';
import { chooseBackup } from '../../../plugins/backups/restore/target.ts';

function row(id: string, cluster: string, storage = 'shop'): BackupRow {
  const rest = { repository: 'offsite', at: '2026-12-27T03:00:00.000Z', env: 'prod', root: null };
  return { id: id.repeat(8), cluster, storage, isOwn: cluster === 'own', ...rest };
}

const choose = (backups: BackupRow[], from = 'latest', unreadable: string[] = []): string =>
  chooseBackup(
    { backups, unreadable: unreadable.map((repository) => ({ repository, reason: 'is down' })) },
    'shop',
    from,
  ).id;

describe('the latest backup', () => {
  test("is this cluster's newest, even if another cluster has a newer one", () => {
    const backups = [row('a', 'own', 'blog'), row('b', 'test'), row('c', 'own'), row('d', 'own')];
    expect(choose(backups)).toBe('cccccccc');
  });

  test('comes from another cluster only if there is just one', () => {
    expect(choose([row('a', 'old'), row('b', 'old')])).toBe('aaaaaaaa');
    expect(() => choose([row('a', 'old'), row('b', 'old'), row('c', 'test')])).toThrow(
      /--from aaaaaaaa .*--from cccccccc /,
    );
  });

  test('is unknown while a repository cannot be read', () => {
    expect(() => choose([row('a', 'own')], 'latest', ['nas'])).toThrow('--repository');
    expect(choose([row('a', 'own')], 'aaaaaaaa', ['nas'])).toBe('aaaaaaaa');
  });
});

test("an ID may be given in full, but must be one of the storage's backups", () => {
  expect(choose([row('a', 'own'), row('b', 'old')], 'b'.repeat(64))).toBe('bbbbbbbb');
  expect(() => choose([row('a', 'own', 'blog')], 'aaaaaaaa')).toThrow('trellis backup ls');
});
