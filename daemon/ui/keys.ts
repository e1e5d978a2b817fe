/**
 * Optional single-key shortcuts. None of them is destructive, and they are disabled while the user is typing or a
 * dialog is open.
 */
import { signal } from '@preact/signals';
import { at, go } from './route.ts';
import { preference } from './data/browser-storage.ts';

export interface Key {
  /** A single key such as 'l', or a sequence of two keys such as 'g s'. */
  readonly keys: string;
  readonly word: string;
  readonly act: () => void;
}

/** The maximum time between the two keys of a sequence. */
const pairMsMax = 1_500;

export const areKeysOn = preference('keys', (text) => text !== 'off' && text !== 'false');

const sections: readonly (readonly [string, string, readonly string[]])[] = [
  ['o', 'Overview', []],
  ['p', 'Projects', ['projects']],
  ['s', 'Services', ['services']],
  ['h', 'Hosts', ['hosts']],
  ['d', 'Storage', ['storage']],
  ['l', 'Leases', ['leases']],
  ['c', 'Plan', ['changes']],
  ['m', 'Map', ['map']],
  ['a', 'Activity', ['activity']],
];

/** The active shortcuts: the global ones, followed by those of the current view. */
export const keys = signal<readonly Key[]>(
  sections.map(([key, word, path]) => ({
    keys: `g ${key}`,
    word: `Go to ${word}`,
    act: () => go(at(path)),
  })),
);

/** Registers shortcuts and returns a function that removes them. */
export function addKeys(added: readonly Key[]): () => void {
  keys.value = [...keys.peek(), ...added];
  return () => {
    keys.value = keys.peek().filter((key) => !added.includes(key));
  };
}

export function followKeys(): void {
  let first = '';
  let firstAtMs = 0;
  document.addEventListener('keydown', (event) => {
    const isTyping =
      event.target instanceof Element &&
      event.target.closest('input, textarea, select, .terminal, .cm-editor') !== null;
    // Check for an open dialog rather than the focused element, because clicking in a dialog can leave nothing focused.
    const isElsewhere = isTyping || document.querySelector('dialog[open]') !== null;
    if (!areKeysOn.peek() || isElsewhere || event.ctrlKey || event.metaKey || event.altKey) return;
    const pair = event.timeStamp - firstAtMs < pairMsMax ? `${first} ${event.key}` : event.key;
    const of = (pressed: string): Key | undefined =>
      keys.peek().findLast((key) => key.keys === pressed);
    const found = of(pair) ?? of(event.key);
    first = event.key;
    firstAtMs = event.timeStamp;
    if (found === undefined) return;
    event.preventDefault();
    first = '';
    found.act();
  });
}
