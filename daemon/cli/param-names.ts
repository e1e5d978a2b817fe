/** Rewrites validation errors so that they name the flag or argument that the user typed instead of the API parameter. */
import { olderParamProblems } from '../../crdt/older-reasons.ts';
import { formatDuration } from '../../crdt/durations.ts';
import { ClusterError } from '../base/errors.ts';
import type { Command } from '../commands/spec.ts';
import { camelCase } from '../commands/lookup.ts';

export function withCliParamNames(
  error: unknown,
  { flags = [], positionals = [] }: Command,
): unknown {
  if (!(error instanceof ClusterError) || error.code !== 'INVALID') return error;
  const { fields, reason, problems } = error.details;
  if (!Array.isArray(fields) || typeof reason !== 'string') return error;
  const typed = new Map<string, string>([
    ...positionals.map(({ param, name }) => [param, name] as const),
    ...flags.map(({ param, name }) => [param ?? camelCase(name), `--${name}`] as const),
  ]);
  const words = ((problems as readonly string[] | undefined) ?? olderParamProblems(reason))
    .map((part) => {
      const [param = ''] = part.split(' ', 1);
      const name = typed.get(param);
      if (name === undefined || !fields.includes(param)) return part;
      const flag = flags.find((one) => name === `--${one.name}`);
      const text = `${name}${part.slice(param.length)}`;
      if (flag?.kind !== 'duration') return text;
      return text.replace(/\d+$/, (ms) => formatDuration(Number(ms)));
    })
    .join('; ');
  return new ClusterError('INVALID', { ...error.details, reason: words }, error);
}
