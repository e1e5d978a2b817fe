import { expect, test } from 'vitest';
import { runManyProjects } from './many-projects.ts';

test(
  'twelve hosts share the copies of 24 projects, and replace only those of a lost host',
  { timeout: 300_000 },
  async () => {
    const spread = await runManyProjects(12, 24);
    expect(spread).toMatchObject({
      copies: [3],
      sites: [3],
      movedCopies: 0,
      newCopies: spread.lostCopies,
    });
    expect(spread.lostCopies).toBeGreaterThan(0);
    expect(spread.largestShare).toBeLessThanOrEqual(1.5);
  },
);
