/** Keeps track of the values that this host masks in the output of containers. */
import { isUtf8 } from 'node:buffer';
import { isRegistrySecret, parseRegistryLogin } from '../../../crdt/containers/registries.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import type { Entry } from './entry.ts';
import type { Memory } from './memory.ts';
import { entriesFor } from './needs.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

/** How many values stay masked after the host has stopped using them, because logs may still contain them. */
const unusedMax = 200;

/** A vault host masks only what it uses itself. Otherwise its logs would confirm a guess at any secret. */
export class MaskedValues {
  readonly #node: NodeApi;
  readonly #memory: Pick<Memory, 'has' | 'get' | 'ids'>;
  /** The texts to mask by entry ID, oldest first. */
  readonly #texts = new Map<string, readonly string[]>();
  /** The IDs of the values that this host uses and that have not been read yet. */
  #unread: readonly string[] = [];
  #seen: readonly unknown[] = [];
  #masker: Masker | null = null;

  constructor(node: NodeApi, memory: Pick<Memory, 'has' | 'get' | 'ids'>) {
    this.#node = node;
    this.#memory = memory;
  }

  /** Returns null until this host has used a secret. It is called for every line of a log, so it must be fast. */
  masker(): Masker | null {
    const [view, plan] = [this.#node.envView(), this.#node.committedPlan()];
    if (view !== this.#seen[0] || plan !== this.#seen[1]) {
      this.#seen = [view, plan];
      // Without an accepted plan, the containers may use any value that the host has.
      this.#follow(
        plan?.isAccepted === true
          ? [...entriesFor(this.#node, this.#node.self.host).keys()]
          : this.#memory.ids(),
      );
    }
    if (this.#unread.some((id) => this.#memory.has(id))) {
      for (const entry of this.#unread.flatMap((id) => this.#memory.get(id) ?? [])) this.add(entry);
      this.#unread = this.#unread.filter((id) => !this.#texts.has(id));
    }
    if (this.#texts.size > 0) this.#masker ??= new Masker([...this.#texts.values()].flat());
    return this.#masker;
  }

  add({ id, name, value }: Entry): void {
    if (this.#texts.has(id)) return;
    const text = isUtf8(value) ? Buffer.from(value).toString() : '';
    const login = isRegistrySecret(name) ? parseRegistryLogin(text) : null;
    this.#texts.set(id, login === null ? [text] : [text, login.password]);
    this.#masker = null;
  }

  #follow(ids: readonly string[]): void {
    const used = new Set(ids);
    const unused = [...this.#texts.keys()].filter((id) => !used.has(id));
    for (const id of unused.slice(0, -unusedMax)) this.#texts.delete(id);
    this.#unread = ids.filter((id) => !this.#texts.has(id));
  }
}
