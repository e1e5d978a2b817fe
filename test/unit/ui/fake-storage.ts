/** An in-memory fake of the browser's `sessionStorage` and `localStorage`. */
export class FakeStorage {
  [name: string]: unknown;
  static charsMax = 5_000_000;
  getItem(name: string): string | null {
    return Object.hasOwn(this, name) ? String(this[name]) : null;
  }
  setItem(name: string, text: string): void {
    if (text.length > FakeStorage.charsMax) throw new DOMException('full', 'QuotaExceededError');
    this[name] = text;
  }
  removeItem(name: string): void {
    delete this[name];
  }
}
