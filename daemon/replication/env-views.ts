/** Caches the typed view of each environment's document, rebuilding only the parts that changed. */
import type { Container, TrellisDocument } from '../../crdt/document/document.ts';
import type { EnvView } from '../../crdt/model.ts';
import { EnvViewCache } from '../../crdt/view.ts';
import type { DocName } from '../node-api.ts';
import { readSettings } from '../../crdt/settings.ts';
import { pointerOf } from '../../crdt/document/leaves.ts';
import type { ObjectId } from '../../crdt/ids.ts';
import { isTexts } from '../../crdt/kinds/forms.ts';

export class EnvViews {
  readonly #documentOf: (doc: DocName) => TrellisDocument;
  readonly #views = new Map<string, { readonly cache: EnvViewCache; readonly view: EnvView }>();
  /** The objects that changed since each view was last requested, or 'all' if the whole view must be rebuilt. */
  readonly #touched = new Map<string, Set<Container> | 'all'>();
  readonly #hostSettings = new Map<string, EnvView['hosts']>();

  constructor(documentOf: (doc: DocName) => TrellisDocument) {
    this.#documentOf = documentOf;
  }

  /**
   * Marks objects as changed, or the whole document if `touched` is null. Documents other than environments are
   * ignored.
   */
  invalidate(doc: DocName, touched: ReadonlySet<Container> | null): void {
    if (!doc.startsWith('env/')) return;
    const env = doc.slice('env/'.length);
    this.#hostSettings.delete(env);
    const pending = this.#touched.get(env);
    if (touched === null || pending === 'all') this.#touched.set(env, 'all');
    else this.#touched.set(env, new Set([...(pending ?? []), ...touched]));
  }

  /** Returns the settings of an environment's hosts, without building a view that nothing else needs. */
  hostSettings(env: string): EnvView['hosts'] {
    if (this.#views.has(env)) return this.view(env).hosts;
    const hosts =
      this.#hostSettings.get(env) ??
      readSettings(this.#documentOf(`env/${env}`).leaves('settings')).hosts;
    this.#hostSettings.set(env, hosts);
    return hosts;
  }

  includedIn(env: string, role: string): readonly string[] {
    if (this.#views.has(env)) return this.view(env).roles.get(role)?.includes ?? [];
    const document = this.#documentOf(`env/${env}`);
    const id = document.leaf('names', pointerOf('role', role));
    const roles = typeof id === 'string' && document.leaf(id as ObjectId, '/includes');
    return isTexts(roles) ? roles : [];
  }

  view(env: string): EnvView {
    const known = this.#views.get(env);
    const touched = known && this.#touched.get(env);
    if (known !== undefined && touched === undefined) return known.view;
    const cache = known?.cache ?? new EnvViewCache(env);
    const view = cache.update(this.#documentOf(`env/${env}`), touched ?? 'all');
    this.#touched.delete(env);
    this.#views.set(env, { cache, view });
    return view;
  }
}
