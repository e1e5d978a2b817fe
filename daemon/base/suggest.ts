/** "Did you mean" suggestions based on edit distance (insertions, deletions, substitutions and transpositions). */
import { editDistance } from '../../crdt/text.ts';

/** Synonyms for subcommands, best match first. Command groups use different verbs for similar actions. */
const synonyms: Readonly<Record<string, readonly string[]>> = {
  add: ['create', 'invite'],
  del: ['delete', 'rm', 'remove', 'revoke'],
  delete: ['rm', 'remove', 'revoke'],
  describe: ['show'],
  get: ['show', 'ls'],
  inspect: ['show'],
  list: ['ls'],
  mv: ['move'],
  new: ['create', 'add'],
  remove: ['rm', 'delete', 'revoke'],
  revoke: ['rm', 'remove', 'delete'],
  rm: ['remove', 'delete', 'revoke'],
};

/** Suggests a subcommand that is a synonym of `word`, or otherwise one with a similar spelling. */
export function suggestCommand(word: string, choices: readonly string[]): string | null {
  const same = Object.hasOwn(synonyms, word) ? synonyms[word] : undefined;
  return same?.find((one) => choices.includes(one)) ?? suggest(word, choices);
}

/** Returns the closest of `choices`, or null if none is close enough to suggest a typo. */
export function suggest(word: string, choices: readonly string[]): string | null {
  const limit = Math.max(1, Math.floor(word.length / 3));
  let best: string | null = null;
  let bestDistance = limit + 1;
  for (const choice of choices) {
    // If `word` is a prefix of several choices, prefer the shortest one.
    const distance =
      word.length > 1 && choice.startsWith(word)
        ? Math.min(1, limit) - 1 / choice.length
        : editDistance(word, choice);
    if (distance < bestDistance) {
      best = choice;
      bestDistance = distance;
    }
  }
  return best;
}
