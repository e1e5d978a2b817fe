/**
 * Saves form input on every keystroke, so that it survives a reload, an expired session or a switch to another host.
 * Secrets are never saved.
 */
import { effect, signal, type Signal } from '@preact/signals';
import { saveToStorage as keepText } from './browser-storage.ts';
import { selectedEnv } from './environment.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

const prefix = selectedEnv === null ? 'trellis.draft.' : `trellis.draft-${selectedEnv}.`;
/** The maximum total size of unsaved form input that can be passed to another host's web UI in a URL. */
const addressCharsMax = 30_000;

const known = new Map<string, Signal<string>>();

/**
 * Returns the reactive signal that holds the saved input of a form field. The same name always yields the same signal.
 * The `keep` callback filters the text before it is stored, for example to remove passwords.
 */
export function draft(
  name: string,
  initial = '',
  keep = (text: string): string => text,
): Signal<string> {
  const found = known.get(name);
  if (found !== undefined) return found;
  const made = signal(sessionStorage.getItem(prefix + name) ?? initial);
  // An effect also runs again when a signal that `keep` reads has changed.
  effect(() => {
    const text = made.value;
    if (text === initial) sessionStorage.removeItem(prefix + name);
    else keepText(sessionStorage, prefix + name, keep(text));
  });
  known.set(name, made);
  return made;
}

export function discard(begin: string): void {
  for (const place of Object.keys(sessionStorage))
    if (place.startsWith(prefix + begin)) sessionStorage.removeItem(place);
  for (const name of known.keys()) if (name.startsWith(begin)) known.delete(name);
}

interface Exported {
  /**
   * The unsaved form input, serialized for the URL fragment of a link to another host. Null if there is none or it is
   * too long.
   */
  readonly text: string | null;
  /** Whether the unsaved form input is too long to be passed to another host in a URL. */
  readonly areTooLong: boolean;
}

export function exportDrafts(): Exported {
  const drafts = Object.keys(sessionStorage)
    .filter((place) => place.startsWith(prefix))
    .map((place) => [place.slice(prefix.length), sessionStorage.getItem(place) ?? '']);
  const text = JSON.stringify(drafts);
  const areTooLong = text.length > addressCharsMax;
  return { text: drafts.length === 0 || areTooLong ? null : text, areTooLong };
}

/**
 * Restores unsaved form input that another host's web UI passed in the URL fragment. The text is untrusted and may be
 * malformed.
 */
export function importDrafts(text: string | null): void {
  for (const [name, value] of pairsOf(text)) {
    keepText(sessionStorage, prefix + name, value);
    // Also update the form field if it is already on screen.
    const field = known.get(name);
    if (field !== undefined) field.value = value;
  }
}

function pairsOf(text: string | null): readonly (readonly [string, string])[] {
  const given = jsonOrNull(text);
  if (!Array.isArray(given)) return [];
  return given.filter(
    (pair): pair is [string, string] =>
      Array.isArray(pair) && pair.length === 2 && pair.every((part) => typeof part === 'string'),
  );
}
