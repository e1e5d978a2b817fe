/** Adds the settings and findings of the daily backup, and takes part in `init --restore` and `invite`. */
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { EnvView } from '../../crdt/model.ts';
import { invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { inviteDefaults } from './restored-hosts.ts';
import { commandPointer, dailyPointer, programPattern } from './schema.ts';
import { externalTargets, isDaily, statusOf } from './status.ts';
import type { Check } from '../../daemon/health/check.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';

function setting(
  pointer: string,
  expected: string,
  parse: (text: string) => LeafValue,
  show: (view: EnvView) => string | undefined,
): EnvSetting {
  const key = pointer.slice(1).replace('/', '.');
  return {
    show,
    set: async (context, options, words) => {
      const node = nodeOf(context, options);
      const text = words.join(' ');
      const value = text === 'off' ? null : parse(text);
      if (value === null && text !== 'off') throw invalid(`${key} must be ${expected}, or off`);
      const message = `environment ${node.env}: ${key} ${text}`;
      const puts = [{ object: 'settings', pointer, value }] as const;
      const answer = await editAndPlan(context, { ...options, noPlan: true }, { message, puts });
      const targets = pointer === dailyPointer && value === null ? externalTargets(node) : [];
      const warnings = targets.map((target) => `daily backups continue for the ${target}`);
      return { ...answer, warnings };
    },
  };
}

function check(state: 'failed' | 'overdue'): Check {
  return {
    code: `cluster-backup-${state}`,
    find: (node, nowMs) =>
      (isDaily(node) ? statusOf(node, nowMs).targets : [])
        .filter((row) => row.state === state)
        .map(({ target, lastGoodAt, error }) => {
          const last = lastGoodAt === null ? 'none' : lastGoodAt.slice(0, 10);
          const what = error === null ? 'is overdue' : `failed: ${error}`;
          return {
            subject: target,
            text: `the cluster backup to ${target === 'command' ? 'backup.command' : target} (last good backup: ${last}) ${what}`,
            todo: 'run `trellis backup cluster` to try again now',
          };
        }),
  };
}

export default defineHooks({
  settings: {
    'backup.daily': setting(
      dailyPointer,
      'on',
      (text) => text === 'on' || null,
      (view) => view.hasDailyBackup && 'on',
    ),
    'backup.command': setting(
      commandPointer,
      'the absolute path of a program, without arguments',
      (text) => (programPattern.test(text) ? text : null),
      (view) => view.backupCommand,
    ),
  },
  checks: [check('failed'), check('overdue')],
  inviteDefaults,
  openBackup: async (request, control) =>
    (await import('./restore.ts')).openBackup(request, control),
});
