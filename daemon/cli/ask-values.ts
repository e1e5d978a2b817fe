/** Values that a file requires and the environment has not: whoever sits at a terminal is asked for them. */
import type { FileError } from '../../crdt/file/file-tree.ts';
import { ClusterError } from '../errors.ts';
import type { Params } from './client.ts';
import { plainText } from './plain-text.ts';
import type { Run } from './spec.ts';

/** The parameters with the answers added to `set`. Null: the error is another one, nobody can be asked, or an answer was empty. */
export async function withAskedValues(
  { terminal, options }: Pick<Run, 'terminal' | 'options'>,
  params: Params,
  error: unknown,
): Promise<Params | null> {
  if (!(error instanceof ClusterError) || !terminal.isInTty || options.isJson) return null;
  const errors = (error.details['errors'] ?? []) as readonly FileError[];
  const missing = errors.flatMap((one) => one.missing ?? []);
  if (missing.length === 0 || missing.length < errors.length) return null;
  const answers: [string, string][] = [];
  for (const { name, description } of missing) {
    const about = description === undefined ? '' : ` (${description})`;
    const answer = (await terminal.ask(plainText(`${name}${about}: `))).trim();
    if (answer === '') return null;
    answers.push([name, answer]);
  }
  return { ...params, set: { ...(params['set'] as object), ...Object.fromEntries(answers) } };
}
