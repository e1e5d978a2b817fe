/**
 * Formats the note for existing storage that is not initialized on the requested host. Keep the imports light, because
 * the CLI and the web UI load this file too.
 */
import type { SettledStorage } from '../desired/apply-answers.ts';

export function settledWords({ storage, hosts, beginOn, isCopied }: SettledStorage): string {
  const stays = hosts.length === 0 ? '' : ` and stays on ${hosts.join(' and ')}`;
  const todo = isCopied
    ? `\`trellis lease switch ${storage} --to ${beginOn}\` moves it`
    : `\`trellis storage begin ${storage} --on ${beginOn}\` has it go on with the files of ${beginOn}`;
  return `storage ${storage} is there already${stays}: ${todo}`;
}
