/** Maps the CLI command of a recommendation to the equivalent action in the web UI. */
import type { Deed } from './deed.ts';
import { drain, giveRole } from './host-deeds.ts';

const makeRoom: Deed = {
  title: 'Make room',
  call: 'plan/make-room',
  params: {},
  word: null,
  done: 'Instances move, and make room for others',
};

const spread: Deed = {
  title: 'Spread instances again',
  call: 'plan/spread',
  params: {},
  word: null,
  done: 'Instances are spread over their hosts again',
};

/** How to follow a recommendation: an action, a path under /ui/ to open, or null if it requires the CLI. */
export type Way = Deed | { readonly path: readonly string[] } | null;

export function wayOf(command: string): Way {
  const words = command.split(' ').slice(1);
  const [group, verb, ...given] = words;
  const [first, flag, second] = given;
  if (group === 'invite') return { path: ['hosts', 'invite'] };
  if (group === 'plan' && verb === 'make-room') return makeRoom;
  if (group === 'plan' && verb === 'spread') return spread;
  if (first === undefined) return null;
  if (group === 'host' && verb === 'drain' && given.length === 1) return drain(first);
  const isForHost = group === 'role' && verb === 'add' && flag === '--host';
  return isForHost && second !== undefined ? giveRole(second, first) : null;
}
