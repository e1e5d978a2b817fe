/** Damages each state file of a simulated host. The host must recover or report it, and lose no write or secret. */
import { afterAll, expect, test } from 'vitest';
import { testSize } from '../run/test-size.ts';
import { SimulatorThread } from './machines/thread.ts';

const thread = new SimulatorThread();
afterAll(() => thread[Symbol.asyncDispose]());

const kinds = ['truncated', 'corrupt', 'unreadable'] as const;
/** The quick size takes turns with the kinds of damage. */
const kindsPerFile = testSize({ quick: 1, full: kinds.length });
const hosts = [
  { title: 'a primary', layout: 'two', host: 'h1' },
  { title: 'a standby', layout: 'two', host: 'h2' },
  { title: 'a single host', layout: 'one', host: 'h1' },
] as const;

test.each(hosts.slice(0, testSize({ quick: 1, full: hosts.length })))(
  '$title recovers from each damaged file, or reports it',
  { timeout: 1_800_000 },
  async (job) => {
    const { paths, ...intact } = await thread.runDamage(job);
    expect(intact).toEqual({ outcome: 'recovered', details: '' });
    for (const part of ['/logs/', '/lease/', '/storage/', '/secrets/', '/backups/'])
      expect(paths).toContainEqual(expect.stringContaining(part));

    const failures: string[] = [];
    for (const [index, path] of paths.entries())
      for (let turn = 0; turn < kindsPerFile; turn++) {
        const kind = kinds[(index + turn) % kinds.length]!;
        const { outcome, details } = await thread.runDamage({ ...job, damage: { path, kind } });
        if (outcome === 'failed') failures.push(`${path}, ${kind}: ${details}`);
      }
    expect(failures).toEqual([]);
  },
);
