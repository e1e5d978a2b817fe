/** Tests the fields that a plugin's schema adds to the kinds of the core. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { hasOwnEffect, tableOf } from '../../../crdt/kinds/kinds.ts';

const withField = (name: string) =>
  promisify(execFile)(process.execPath, [join(import.meta.dirname, 'plugin-fields-main.ts'), name]);

test('the core supports an added field, which does not recreate containers', async () => {
  const { set, unset, errors, ...others } = JSON.parse((await withField('owner')).stdout);
  const values = { owner: 'a$b', paged: true };
  expect(set).toMatchObject({
    hash: unset.hash,
    revision: unset.revision,
    needs: [8, 8],
    exported: [values, values],
    compose: { errors: [], after: set.compose.before },
    grants: [{ what: 'pages a team', pointer: '/owner' }],
  });
  expect(unset.needs).not.toContain(8);
  expect(errors.toSorted()).toEqual([
    expect.stringContaining('2: x-trellis.owner'),
    expect.stringContaining('4: services.web.x-trellis.owner'),
  ]);
  expect(others).toEqual({ promotion: 'travels', isInHistory: true });
}, 60_000);

test('an added field cannot replace another', async () => {
  await expect(withField('exclusive')).rejects.toThrow("'exclusive'");
}, 60_000);

test('sysctls keeps its place among the stored fields of a role, and needs a plan', () => {
  expect(Object.keys(tableOf('role').fields).join()).toContain('requires,sysctls,signers');
  expect(hasOwnEffect('role', { name: 'db', sysctls: { 'vm.swappiness': '1' } })).toBe(true);
  expect(hasOwnEffect('role', { name: 'db', minHosts: 1 })).toBe(false);
});
