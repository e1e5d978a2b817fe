import { signal, type Signal } from '@preact/signals';

/** Saves text in browser storage. If the storage is full, the error is ignored and the previously saved value remains. */
export function saveToStorage(storage: Storage, place: string, text: string): void {
  try {
    storage.setItem(place, text);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}

/** A preference that is saved in the browser. `parse` receives the saved text, or null if there is none. */
export function preference<T>(name: string, parse: (text: string | null) => T): Signal<T> {
  const place = `trellis.${name}`;
  const made = signal(parse(localStorage.getItem(place)));
  made.subscribe((value) =>
    saveToStorage(localStorage, place, typeof value === 'string' ? value : JSON.stringify(value)),
  );
  return made;
}
