import { expect, test } from 'vitest';
import type { DesiredView } from '../../../plugins/api.ts';
import { applyStorageReadiness } from '../../../daemon/exclusive/storage-readiness.ts';
import type { BackingDiskState } from '../../../plugins/storage-api.ts';

const mounts = [{ source: '/srv/pg/data', target: '/data', isReadOnly: false }];
const instance = (name: string, more: object = {}) => ({
  instance: name,
  isEnabled: true,
  restart: 'unless-stopped',
  mounts,
  ...more,
});
const view = {
  keep: [],
  storage: [{ id: 'pg', path: '/srv/pg' }],
  instances: [
    instance('db-0'),
    instance('other-0', { mounts: [{ ...mounts[0], source: '/srv/pgx' }] }),
    instance('leased-0', { exclusive: { lease: 'storage/prod/pg' }, restart: 'no' }),
    instance('once-0', { exclusive: { lease: 'service/prod/x' }, restart: 'no' }),
  ],
} as unknown as DesiredView;

/** Summarizes the instances that the engine is told to run and those that are left alone. */
function on(ground: BackingDiskState): string {
  const now = applyStorageReadiness(view, {
    diskStates: () => ({ [view.storage![0]!.id]: ground }),
  });
  const reported = now.instances.map(
    (one) => `${one.instance} ${one.isEnabled ? one.restart : 'stopped'}`,
  );
  return `${reported.join(', ')} | ${now.keep.join(', ')}`;
}

test('a workload without a storage lease starts only if its storage is on the expected disk', () => {
  const others = 'other-0 unless-stopped, leased-0 no';
  expect(on('same')).toBe(`db-0 unless-stopped, ${others}, once-0 no | `);
  // After a boot, the engine would otherwise start the container before the disk has been checked.
  expect(on('own-disk')).toBe(`db-0 on-failure, ${others}, once-0 no | `);
  expect(on('wrong')).toBe(`db-0 stopped, ${others}, once-0 stopped | `);
  expect(on('unknown')).toBe(`${others} | db-0, once-0`);
  expect(applyStorageReadiness(view, null)).toBe(view);
});
