import { describe, expect, test } from 'vitest';
import { isDue } from '../../../plugins/cluster-backup/daily.ts';
import hooks from '../../../plugins/cluster-backup/hooks.ts';
import { commandPointer, dailyPointer } from '../../../plugins/cluster-backup/schema.ts';
import { dayMs, topic, type Attempt } from '../../../plugins/cluster-backup/status.ts';
import { FakeNode, session } from '../operations/fake-node.ts';

const good = (target: string, day: number): Attempt => ({
  target,
  triedMs: day * dayMs,
  goodMs: day * dayMs,
});
const failed = (target: string, triedMs: number, sinceMs = triedMs): Attempt => ({
  target,
  triedMs,
  failure: { sinceMs, reason: 'no space' },
});

function findings(settings: object, attempts: Record<string, Attempt[]>, day: number): string[] {
  const node = new FakeNode(['h1', 'h2']);
  const puts = Object.entries(settings).map(
    ([pointer, value]) => ({ object: 'settings', pointer, value: value as string }) as const,
  );
  node.edit(session, 'env/prod', { message: 'settings', puts }, () => undefined);
  for (const [host, own] of Object.entries(attempts))
    node.setFact(topic, host, { v: 1, attempts: own, files: [] });
  return hooks.checks!.flatMap((check) => check.find(node, day * dayMs).map(({ text }) => text));
}

describe('the daily backup', () => {
  test('is due after a day, and after a failure with a growing delay of at most an hour', () => {
    const delayOf = (attempt: Attempt): number | undefined =>
      [4, 5, 120, 3_600, 86_399, 86_400].find((s) => isDue(attempt, attempt.triedMs + s * 1_000));
    const failures = [0, 120_000, dayMs].map((ms) => failed('host', dayMs + ms, dayMs));
    expect([good('host', 1), ...failures].map(delayOf)).toEqual([86_400, 5, 120, 3_600]);
    expect(isDue(good('host', 9), dayMs)).toBe(true);
  });

  test('has no findings while it is off', () => {
    expect(findings({}, { h1: [failed('host', 0)], h2: [good('host', 0)] }, 9)).toEqual([]);
  });

  test('is overdue on a host after two days', () => {
    const attempts = { h1: [good('host', 0)], h2: [good('host', 1)] };
    expect(findings({ [dailyPointer]: true }, attempts, 2.5)).toEqual([
      'the cluster backup to host h1 (last good backup: 1970-01-01) is overdue',
    ]);
  });

  test('to the command is judged by the latest attempt of any host', () => {
    const settings = { [commandPointer]: '/bin/send' };
    const h1 = [failed('command', 2 * dayMs)];
    expect(findings(settings, { h1, h2: [good('command', 3)] }, 3)).toEqual([]);
    expect(findings(settings, { h1, h2: [good('command', 1)] }, 3)).toEqual([
      'the cluster backup to backup.command (last good backup: 1970-01-02) failed: no space',
    ]);
  });

  test('ignores a fact that it cannot read', () => {
    const h1 = [{ ...good('host', 0), goodMs: 9e15 }];
    expect(findings({ [dailyPointer]: true }, { h1 }, 9)).toEqual([]);
  });
});
