/** Implements `trellis env set standby-timeout`. */
import { formatDuration, parseDuration } from '../../../crdt/durations.ts';
import { invalid } from '../../../daemon/base/errors.ts';
import type { EnvSetting } from '../../../daemon/operations/operation-hooks.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { standbyTimeoutPointer } from '../schema.ts';

const timeoutMs = { min: 10_000, max: 30 * 86_400_000 };

export const standbyTimeout: EnvSetting = {
  show: ({ standbyTimeoutMs }) =>
    standbyTimeoutMs === undefined ? undefined : formatDuration(standbyTimeoutMs),
  set: (context, options, words) => {
    const text = words.join(' ');
    const value = text === 'default' ? null : (parseDuration(text) ?? 0);
    if (value !== null && (value < timeoutMs.min || value > timeoutMs.max))
      throw invalid(
        `standby-timeout takes a duration from 10s to 30d, such as 2h, or default; got ${JSON.stringify(text)}`,
      );
    const message = `environment ${nodeOf(context, options).env}: standby-timeout ${text}`;
    const puts = [{ object: 'settings', pointer: standbyTimeoutPointer, value }] as const;
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  },
};
