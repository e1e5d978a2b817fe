/** Prompts on the terminal for configuration values that a file requires but that are not set in the environment. */
import type { FileError } from '../../crdt/file/file-tree.ts';
import { ClusterError } from '../errors.ts';
import type { Params } from './client.ts';
import { plainText } from './plain-text.ts';
import type { Run } from './spec.ts';

/**
 * Prompts for the missing values and returns the parameters with them added to `set`. Returns null if the error has
 * another cause, prompting is not possible, or an answer is empty.
 */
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
