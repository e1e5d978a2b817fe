/** Suggests the matching Trellis command when a user types a Compose command in a project's directory. */
import { ClusterError } from '../base/errors.ts';
import { commandForProject } from './docker-equivalents.ts';
import type { Terminal } from '../commands/terminal.ts';
import { usageError } from '../commands/lookup.ts';

/**
 * Replaces a usage error with a project-specific hint if the current directory contains a project. Otherwise returns
 * the error unchanged.
 */
export async function withProject(
  error: unknown,
  argv: readonly string[],
  terminal: Pick<Terminal, 'env'>,
): Promise<unknown> {
  const [word = '', ...others] = argv.filter((one) => !one.startsWith('-'));
  const isAsked = error instanceof ClusterError && error.code === 'USAGE';
  // Give no hint if there are arguments: `restart db` refers to one service, not to the project.
  if (!isAsked || others.length > 0 || commandForProject(word, '') === null) return error;
  const { projectHere } = await import('./compose/project-here.ts');
  const project = projectHere(terminal.env);
  if (project === null) return error;
  const command = commandForProject(word, project);
  return usageError(`for project ${project} in this directory, use \`${command}\``, '');
}
