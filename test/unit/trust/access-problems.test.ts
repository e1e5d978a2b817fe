/** Tests the alert text for a signature that was made after its login was revoked. */
import { expect, test } from 'vitest';
import { AccessProblems } from '../../../daemon/member/problems/access-problems.ts';
import type { Roster } from '../../../daemon/replication/access/roster.ts';

const roster = {
  members: () => new Map([['n2', { record: { name: 'h2' } }]]),
  operators: () => [{ name: 'ada' }],
  authorization: () => ({ disputed: () => new Set() }),
} as unknown as Roster;

function todoFor(operator: string, from: string): string {
  const problems = new AccessProblems(roster);
  problems.noteLate('an edit counts for nothing', { operator, from }, 0);
  return problems.current(0)[0]?.todo ?? '';
}

test('the advice for a late signature mentions a network partition first and stolen keys second', () => {
  const todo = todoFor('ada', 'h2');
  expect(todo).toMatch(
    /^if ada was working on h2 while it was disconnected, log in again and repeat the change/,
  );
  expect(todo.indexOf("the login's keys were stolen")).toBeGreaterThan(
    todo.indexOf('disconnected'),
  );
  expect(todo).toContain('`trellis host remove h2`, then `trellis operator passwd --new-key`');
});

test('the advice lists only actions that are still possible', () => {
  expect(todoFor('ben', 'h2')).not.toContain('passwd');
  expect(todoFor('ben', 'an unknown host')).not.toContain('host remove');
});
