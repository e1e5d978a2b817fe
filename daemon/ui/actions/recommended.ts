/** Maps the CLI command of a recommendation to the equivalent action in the web UI. */
import type { Action } from './action.ts';
import { drain, addRole } from './host-actions.ts';

const makeRoom: Action = {
  title: 'Free up capacity',
  call: 'plan/make-room',
  params: {},
  word: null,
  done: 'Moving instances to free up capacity',
};

const spread: Action = {
  title: 'Rebalance instances',
  call: 'plan/spread',
  params: {},
  word: null,
  done: 'Rebalancing instances across hosts',
};

/**
 * How the user can act on a recommendation: an action to run, a path under /ui/ to open, or null if it can only be done
 * with the CLI.
 */
export type Remedy = Action | { readonly path: readonly string[] } | null;

export function remedyFor(command: string): Remedy {
  const words = command.split(' ').slice(1);
  const [group, verb, ...given] = words;
  const [first, flag, second] = given;
  if (group === 'invite') return { path: ['hosts', 'invite'] };
  if (group === 'plan' && verb === 'make-room') return makeRoom;
  if (group === 'plan' && verb === 'spread') return spread;
  if (first === undefined) return null;
  if (group === 'host' && verb === 'drain' && given.length === 1) return drain(first);
  const isForHost = group === 'role' && verb === 'add' && flag === '--host';
  return isForHost && second !== undefined ? addRole(second, first) : null;
}
