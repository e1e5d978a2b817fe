/** Reports reboots, and adds `env set release` and `env set reboots`. */
import { invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { acknowledgeAlerts } from './acknowledge.ts';
import { hostNotes, rebootChecks } from './problems.ts';
import { releasePointer, windowPointer } from './schema.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import { parseWindowSetting } from '../../daemon/operations/environments/edit-settings.ts';

function setter(
  key: string,
  pointer: string,
  parse: (text: string) => string | null,
): EnvSetting['set'] {
  return (context, options, words) => {
    const text = words.join(' ');
    const message = `environment ${nodeOf(context, options).env}: ${key} ${text}`;
    const puts = [{ object: 'settings' as const, pointer, value: parse(text) }];
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  };
}

function parseRelease(text: string): string | null {
  if (text === 'once' || text === 'ask') return text;
  if (text === 'auto') return null;
  throw invalid(`release must be auto, once or ask, not ${JSON.stringify(text)}`);
}

export default defineHooks({
  checks: rebootChecks,
  hostNotes,
  acknowledge: acknowledgeAlerts,
  settings: {
    release: { set: setter('release', releasePointer, parseRelease), show: (view) => view.release },
    reboots: {
      set: setter('reboots', windowPointer, parseWindowSetting),
      show: (view) => view.rebootWindow,
    },
  },
});
