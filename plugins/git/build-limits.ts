/** The settings `build.cpu` and `build.memory`, and the flags with which they reach `trellis apply`. */
import { availableParallelism, totalmem } from 'node:os';
import { buildLimitsLevel, levelOf } from '../../crdt/levels.ts';
import { settingPointer } from '../../crdt/plugin-schema.ts';
import type { EnvView } from '../../crdt/model.ts';
import { invalid } from '../../daemon/base/errors.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import type { EnvSetting } from '../../daemon/operations/operation-hooks.ts';
import { buildLimitParsers } from './schema.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';

/** By default, a build gets half of the host. It has no limits while the feature level lets nobody change them. */
export function limitFlags(view: Pick<EnvView, 'needs' | 'buildCpu' | 'buildMemory'>): string[] {
  if (levelOf(view.needs) < buildLimitsLevel) return [];
  const { buildCpu = Math.max(1, availableParallelism() / 2), buildMemory = totalmem() / 2 } = view;
  return [
    ...(buildCpu === 'off' ? [] : [`--build-cpu=${buildCpu}`]),
    ...(buildMemory === 'off' ? [] : [`--build-memory=${buildMemory}`]),
  ];
}

function setter(key: keyof typeof buildLimitParsers, expected: string): EnvSetting['set'] {
  return (context, options, words) => {
    const text = words.join(' ');
    const value = text === 'default' ? null : text;
    if (value !== null && buildLimitParsers[key](value) === null)
      throw invalid(`${key} must be ${expected}, off or default, not ${JSON.stringify(text)}`);
    const message = `environment ${nodeOf(context, options).env}: ${key} ${text}`;
    const puts = [{ object: 'settings', pointer: settingPointer(key), value }] as const;
    return editAndPlan(context, { ...options, noPlan: true }, { message, puts });
  };
}

export const buildSettings: Readonly<Record<string, EnvSetting>> = {
  'build.cpu': {
    set: setter('build.cpu', 'a number of CPUs from 0.1 to 999'),
    show: (view) => view.buildCpu,
  },
  'build.memory': {
    set: setter('build.memory', 'a size of at least 32Mi, such as 4Gi'),
    show: (view) => view.buildMemory,
  },
};
