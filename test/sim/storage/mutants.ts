/**
 * Mutants of the storage replication rules, each with one rule broken. Each must be caught by an application that
 * starts with stale data. See `../lease/mutants.ts`.
 */
import type { Mutant } from '../lease/mutants.ts';

const status = 'plugins/storage/host/storage-status.ts';

export const storageMutants: readonly Mutant[] = [
  {
    name: 'any-lag-will-do',
    breaks: 'a replica takes over only within the lag limit',
    file: status,
    edits: [{ find: 'return lagMs > replica', replace: 'return false && lagMs > replica' }],
    falls: ['S1'],
    hunt: { count: 60 },
  },
  {
    name: 'back-and-not-heard',
    breaks: 'a returning host waits for the status of others',
    file: 'daemon/exclusive/catch-up.ts',
    edits: [{ find: 'this.#sinceMs + catchUpMs', replace: 'this.#sinceMs' }],
    falls: ['S1'],
    hunt: { count: 200 },
  },
];
