import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { pageWith } from '../../bench/page.ts';
import type { Report } from '../../bench/bench.ts';
import { figureOf } from '../../bench/row.ts';
import { root } from './repository.ts';

test('new results replace the table on the figures page and leave the rest unchanged', () => {
  const page = readFileSync(path.join(root, 'daemon/docs/reference/figures.md'), 'utf8');
  const row = { id: 'status', what: 'w', unit: 'ms', budget: '150 ms', ok: true };
  const rows = [{ ...row, ours: figureOf([1, 2, 9]), peers: { other: figureOf([7]) } }];
  const report = { machine: 'two processors', rows } as unknown as Report;
  const made = pageWith(page, [report]);
  expect(made).toContain('| w | 2 ms | 1 to 9, 3 times | 150 ms | other: 7 ms (7 to 7, 1 times) |');
  expect(made.split('<!-- /figures -->')[1]).toBe(page.split('<!-- /figures -->')[1]);
  expect(pageWith(made, [report])).toBe(made);
});
