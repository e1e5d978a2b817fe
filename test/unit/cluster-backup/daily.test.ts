import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { Repository } from '../../../plugins/backups/schema/kind.ts';
import { backupsTopic, checkKey } from '../../../plugins/backups/tasks/status.ts';
import { ClusterBackups, isDue } from '../../../plugins/cluster-backup/daily.ts';
import hooks from '../../../plugins/cluster-backup/hooks.ts';
import { commandPointer, dailyPointer } from '../../../plugins/cluster-backup/schema.ts';
import {
  dayMs,
  clusterBackupTopic,
  ownTargets,
  type Attempt,
} from '../../../plugins/cluster-backup/status.ts';
import { FakeNode, session } from '../operations/fake-node.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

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
    node.setFact(clusterBackupTopic, host, { v: 1, attempts: own, files: [] });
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

  test('goes to a directory from the first vault host that has the repository', () => {
    const node = new FakeNode(['h1', 'h2']);
    const nas = { id: 'a', name: 'nas', url: '/srv/nas', hasCluster: true } as Repository;
    Object.assign(node, { committed: { isAccepted: true, inputs: { repositories: [nas] } } });
    const [right, other] = ['a'.repeat(16), 'b'.repeat(16)];
    const targetsOfH1 = (first: string, seenIds: Record<string, string>): readonly string[] => {
      for (const [host, seenId] of Object.entries(seenIds)) {
        const record = { repositoryId: right, seen: seenId ? 'present' : 'none', seenId };
        node.setFact(backupsTopic, host, { v: 1, tasks: { [checkKey(nas)]: record } });
      }
      return ownTargets(node, [node.host(first), ...node.hosts()]);
    };
    expect(targetsOfH1('h2', { h1: right, h2: right })).toEqual([]);
    expect(targetsOfH1('h2', { h1: right, h2: '' })).toEqual(['repository nas']);
    expect(targetsOfH1('h2', { h1: right, h2: other })).toEqual(['repository nas']);
    expect(targetsOfH1('h1', { h1: '', h2: right })).toEqual([]);
  });

  test('ignores a fact that it cannot read', () => {
    const h1 = [{ ...good('host', 0), goodMs: 9e15 }];
    expect(findings({ [dailyPointer]: true }, { h1 }, 9)).toEqual([]);
  });
});

test('the output of a failed backup.command goes only to a private file', async () => {
  const stateDir = mkdtempSync(`${tmpdir()}/trellis-daily-`);
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  writeFileSync(`${stateDir}/send`, '#!/bin/sh\necho hunter2 >&2; exit 7\n', { mode: 0o755 });
  const node = new FakeNode(['h1']);
  const puts = [
    { object: 'settings', pointer: commandPointer, value: `${stateDir}/send` } as const,
  ];
  node.edit(session, 'env/prod', { message: 'settings', puts }, () => undefined);
  const logged: unknown[] = [];
  const log = { warn: (...entry: unknown[]) => logged.push(entry) };
  const context = { member: { node }, store: { stateDir }, clock: systemClock, timers, log };
  const backups = new ClusterBackups(context as unknown as HostContext);
  // The command does not read the archive.
  Object.assign(backups, { create: () => Promise.resolve() });
  const { attempts } = await backups.run(['command']);
  expect(JSON.stringify([attempts, logged])).not.toContain('hunter2');
  const file = attempts.at(-1)!.failure!.reason.split(' ').at(-1)!;
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual(['hunter2\n', 0o600]);
});

test('a backup that would lack a lost secret fails, and replaces no earlier one', async () => {
  const stateDir = mkdtempSync(`${tmpdir()}/trellis-daily-`);
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const vault = { exportValues: () => ({ values: [], lost: ['shop.password'] }) };
  const member = { node: new FakeNode(['h1']) };
  const context = { member, store: { stateDir }, clock: systemClock, timers, find: () => vault };
  const backups = new ClusterBackups(context as unknown as HostContext);
  expect(await backups.run(['repository offsite'])).toMatchObject({
    files: [],
    attempts: [
      { target: 'host', failure: { reason: expect.stringContaining('secret put shop.password') } },
    ],
  });
});
