import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { NodeId } from '../../../crdt/ids.ts';
import { AuditHeads, watchedBy, withHead } from '../../../daemon/member/audit/audit-heads.ts';
import type { SeenHead } from '../../../daemon/member/audit/audit-line.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { silentLog } from '../../../daemon/base/logger.ts';

const node = (n: number): NodeId => n.toString(16).padStart(64, '0') as NodeId;
const hourMs = 3_600_000;
let stateDir: string;
beforeAll(() => (stateDir = mkdtempSync(join(tmpdir(), 'trellis-heads-'))));
afterAll(() => rmSync(stateDir, { recursive: true }));

test("each host's audit log is watched by a few other hosts, regardless of cluster size", () => {
  const members = Array.from({ length: 20 }, (_, n) => node(n));
  expect(watchedBy(node(3), members.slice(0, 3).concat(node(3)))).toEqual(members.slice(0, 3));
  for (const one of members)
    expect(members.filter((other) => watchedBy(other, members).includes(one))).toHaveLength(8);
});

test('the history of audit log heads is bounded, reaches far back and is dense for the last day', () => {
  let seen: readonly SeenHead[] = [];
  let atWallMs = 0;
  const weeks = 10;
  for (let seq = 1; atWallMs < weeks * 7 * 24 * hourMs; seq++) {
    atWallMs += 10 * 60_000;
    seen = withHead(seen, { seq, hash: `h${seq}`, atWallMs });
  }
  expect(seen.length).toBeLessThanOrEqual(48);
  const ages = seen.map((head) => (atWallMs - head.atWallMs) / hourMs);
  expect(Math.min(...ages)).toBe(0);
  expect(Math.max(...ages)).toBeGreaterThan((weeks - 1) * 7 * 24);
  expect(ages.filter((age) => age <= 24).length).toBeGreaterThan(5);
});

test('a truncated or rewritten audit log does not replace the recorded heads, even after a restart', () => {
  let head = { seq: 9, hash: 'nine' };
  const open = (): AuditHeads =>
    new AuditHeads({
      stateDir,
      reportDamage: (copy) => expect.fail(copy),
      self: node(0),
      clock: systemClock,
      log: silentLog,
      members: () => [node(0), node(1)],
      facts: () => [{ owner: node(1), topic: 'audit', value: head, ageMs: 0 }],
    });
  open().look();
  head = { seq: 5, hash: 'rewritten' };
  const heads = open();
  heads.look();
  heads.look();
  expect(heads.of(node(1))).toMatchObject([{ seq: 9, hash: 'nine' }, head]);
  expect(heads.of(node(2))).toEqual([]);
});
