import { expect, test } from 'vitest';
import type { Service } from '../../../crdt/objects.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { sharedMemoryWarnings } from '../../../daemon/plan/explain/container-warnings.ts';

const service = (shmSize: number, memoryBytes?: number): Service =>
  ({
    name: 'db',
    source: 'db.yaml',
    shmSize,
    resources: memoryBytes === undefined ? {} : { memoryBytes },
  }) as Service;

test('warns once, with both sizes, if shared memory exceeds the memory limit', () => {
  const small = { services: [service(256 << 20, 64 << 20)] };
  expect(sharedMemoryWarnings(small, null)).toEqual([
    'db can write 256 MiB to /dev/shm but has a memory limit of 64 MiB: it will be killed before /dev/shm is full; raise `resources.memory` or lower `shmSize`',
  ]);
  expect(sharedMemoryWarnings(small, small)).toEqual([]);
  for (const one of [service(64 << 20, 64 << 20), service(256 << 20)])
    expect(sharedMemoryWarnings({ services: [one] }, null)).toEqual([]);
});

test('lists a change of the required feature level only if nothing else changed', () => {
  expect(fieldTitles('service', ['image', 'needs'])).toBe('image');
  expect(fieldTitles('service', ['needs'])).toBe('required Trellis release');
});
