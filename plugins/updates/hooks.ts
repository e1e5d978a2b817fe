/** Adds `env set updates.check`, and follows deployments. */
import { invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { defineHooks, type EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { afterOutcome, deploymentPuts } from './outcome.ts';
import { checkPointer } from './schema.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';

const dailyCheck: EnvSetting = {
  show: (view) => (view.skipsUpdateCheck ? 'off' : undefined),
  set: (context, options, words) => {
    const word = words.join(' ');
    if (!['daily', 'on', 'default', 'off'].includes(word))
      throw invalid('updates.check must be daily or off');
    const value = word === 'off' ? word : null;
    const put = { object: 'settings', pointer: checkPointer, value } as const;
    const message = `environment ${nodeOf(context).env}: updates.check ${word}`;
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts: [put] });
  },
};

export default defineHooks({
  settings: { 'updates.check': dailyCheck },
  deploymentPuts,
  afterOutcome,
});
