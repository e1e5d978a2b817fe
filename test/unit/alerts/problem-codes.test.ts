/** Scripts and stored acknowledgements depend on the codes of problems, and on their effect on `status`. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { problemDocsFile, renderProblemDocs } from '../../../bootstrap/generate/problem-docs.ts';
import {
  kindOfProblem,
  problemGroups,
  problemTable,
} from '../../../daemon/base/problem-codes/table.ts';

/** The codes from before the table existed, by their severity, delay in seconds, and whether `status` ignores them. */
const recorded = {
  alarm: `approval-bypass boot-refused daemon-down disputed-operators flapping host-clone
    host-disabled host-quarantined late-signature plugin-error service-down unsafe-keep
    voter-forgot`,
  'alarm 10': `floating-address zombie`,
  'alarm 15': `host-fault`,
  'alarm 180': `no-copy`,
  'alarm 30': `tunnel volume-waiting`,
  'alarm 5': `all-failed gate-fault no-quorum`,
  notice: `converted foreign-resource host-held hotfix-unpromoted lost-writes moved no-data-disk
    not-verified path-overlap set-aside system-age upgrade-approval volume-unused`,
  warn: `backup-failed check-failed machine-conflict release-pending removed-host
    renting-stopped replica-differed repository-check-failed repository-missing
    secret-unset snapshots-fill-disk stalled system-update-failed upgrade-failed`,
  'warn 10': `backup-paused netboot old-release secret-missing secret-unsaved vault-closed`,
  'warn 15': `backup-blocked cluster-backup-failed cluster-backup-overdue repository-differs`,
  'warn 180': `repository-copied`,
  'warn 30': `channel-failing log-role-empty renting server-settings volume-degraded`,
  'warn 300': `encryption-switch`,
  'warn 60': `backup-overdue mirror-incomplete pool-failed repository-check-overdue
    stale-guard-version`,
  'warn 600': `no-failover slow-change`,
  'warn 900': `system-update-stalled`,
  'warn advisory': `deployment-held deployment-unstable git-failed git-held git-stalled host-lifetime
    host-rebooted promotion-disputed unreplicated-volume`,
};

function policyOf(code: string): string {
  const { severity, holdMs, isAdvisory } = kindOfProblem(code);
  if (severity === 'notice') return severity;
  return [severity, holdMs && holdMs / 1_000, isAdvisory && 'advisory'].filter(Boolean).join(' ');
}

test.each(Object.entries(recorded))('recorded codes stay "%s"', (policy, codes) => {
  expect(codes.split(/\s+/).filter((code) => policyOf(code) !== policy)).toEqual([]);
});

test('a code of a newer release has no rules, even if it is the name of a built-in property', () => {
  expect([kindOfProblem('not-yet-known'), kindOfProblem('constructor')]).toEqual([{}, {}]);
});

test('problems.md matches the table (regenerate it with npm run generate)', () => {
  expect(readFileSync(problemDocsFile, 'utf8')).toBe(renderProblemDocs());
});

test('no code is in two groups', () => {
  expect(Object.values(problemGroups).flatMap(Object.keys)).toEqual(Object.keys(problemTable));
});
