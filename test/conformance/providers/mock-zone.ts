/** The records behind the mock API of a DNS provider. */

export interface StoredRecord {
  readonly id: number;
  readonly name: string;
  readonly type: string;
  readonly value: string;
  readonly proxied?: boolean;
  ttl: number;
}

export class MockZone {
  readonly #records = new Map<number, StoredRecord>();
  #lastId = 0;

  find(name: string, type?: string): StoredRecord[] {
    return [...this.#records.values()].filter(
      (one) => one.name === name && one.type === (type ?? one.type),
    );
  }

  /** Returns the sorted values of a name. */
  values(name: string): string[] {
    return this.find(name)
      .map(({ value }) => value)
      .toSorted();
  }

  /** Returns false for a duplicate, and for a CNAME record beside another record. */
  add(record: Omit<StoredRecord, 'id' | 'ttl'> & { readonly ttl?: number }): boolean {
    const conflicts = ({ type, value }: StoredRecord): boolean =>
      value === record.value || [type, record.type].includes('CNAME');
    if (this.find(record.name).some(conflicts)) return false;
    const id = ++this.#lastId;
    this.#records.set(id, { id, ttl: 3_600, ...record });
    return true;
  }

  setTtl(id: number, ttl: number): boolean {
    const record = this.#records.get(id);
    if (record !== undefined) record.ttl = ttl;
    return record !== undefined;
  }

  remove(id: number): boolean {
    return this.#records.delete(id);
  }
}
