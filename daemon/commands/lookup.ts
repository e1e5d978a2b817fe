/** Finds commands by their words, and parameters by their flags. */
import { ClusterError } from '../base/errors.ts';
import type { Command } from './spec.ts';

/**
 * Finds the command with the longest name or alias at the start of `words`, and returns it with the number of words
 * that matched. Returns null if no command matches.
 */
export function findCommand(
  table: readonly Command[],
  words: readonly string[],
): { command: Command; taken: number } | null {
  let best: { command: Command; taken: number } | null = null;
  for (const command of table) {
    for (const name of namesOfCommand(command)) {
      const isPrefix = name.every((word, i) => words[i] === word);
      if (isPrefix && name.length > (best?.taken ?? 0)) best = { command, taken: name.length };
    }
  }
  return best;
}

export function namesOfCommand({ words, alias }: Command): (readonly string[])[] {
  return alias === undefined ? [words] : [words, alias];
}

export function usageError(reason: string, command: string): ClusterError {
  return new ClusterError('USAGE', { reason, command });
}

export function camelCase(name: string): string {
  return name.replaceAll(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
