/** Saves text in browser storage. If the storage is full, the error is ignored and the previously saved value remains. */
export function saveToStorage(storage: Storage, place: string, text: string): void {
  try {
    storage.setItem(place, text);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}
