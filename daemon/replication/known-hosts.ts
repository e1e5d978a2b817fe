/**
 * This host's view of all hosts: current members, their liveness, and previous members. The views are cached until
 * their inputs change.
 */
import type { Container } from '../../crdt/document/document.ts';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { HostFact } from '../../crdt/facts/host-fact.ts';
import type { EnvView, HostView, Liveness } from '../../crdt/model.ts';
import type { DocName, RemovedHost, MemberInfo, HypotheticalCluster } from '../node-api.ts';
import { EnvViews } from './env-views.ts';
import { buildHostViews } from './host-views.ts';
import type { Replica } from './replica.ts';

export interface KnownHostsOptions {
  readonly replica: Pick<Replica, 'roster' | 'facts' | 'documents'>;
  readonly self: NodeId;
  readonly liveness: {
    statusOf(node: NodeId): Liveness;
    /** Returns when the node was last heard from, or null if not since this daemon started. */
    lastHeardMs(node: NodeId): number | null;
  };
  readonly connected: () => readonly NodeId[];
  readonly nowMs: () => number;
}

export class KnownHosts {
  readonly #options: KnownHostsOptions;
  readonly #envViews: EnvViews;
  #views: readonly HostView[] | null = null;
  #former: readonly RemovedHost[] | null = null;

  constructor(options: KnownHostsOptions) {
    this.#options = options;
    this.#envViews = new EnvViews((doc) => options.replica.documents.document(doc));
  }

  // ---- Cache invalidation -------------------------------------------------------------------------------------

  /** Call this when a host's liveness or published status changes. */
  changed(): void {
    this.#views = null;
  }

  rosterChanged(): void {
    this.#former = null;
    this.changed();
  }

  /** Call this when a document changes. If `touched` is null, any part of it may have changed. */
  documentChanged(doc: DocName, touched: ReadonlySet<Container> | null): void {
    this.#envViews.invalidate(doc, touched);
    this.changed();
  }

  // ---- Queries ------------------------------------------------------------------------------------------------

  envView(env: string): EnvView {
    return this.#envViews.view(env);
  }

  views(): readonly HostView[] {
    this.#views ??= this.viewsIf();
    return this.#views;
  }

  viewsIf(supposed?: HypotheticalCluster): readonly HostView[] {
    const { replica, liveness, nowMs } = this.#options;
    const atMs = nowMs();
    const members = [...replica.roster.members().values()];
    const viewOf = (env: string): EnvView =>
      env === supposed?.view.env ? supposed.view : this.#envViews.view(env);
    return buildHostViews({
      members: members.filter(({ host }) => host !== supposed?.without),
      settings: (member) => viewOf(member.record.env).hosts.get(member.host) ?? null,
      fact: (topic, owner) => replica.facts.get(topic, owner, atMs)?.value ?? null,
      liveness: (node) => liveness.statusOf(node),
    });
  }

  former(): readonly RemovedHost[] {
    if (this.#former !== null) return this.#former;
    const { roster } = this.#options.replica;
    const present = new Set([...roster.members().values()].map(({ host }) => host));
    const former = roster.membersEver().filter(({ host }) => !present.has(host));
    this.#former = former.map(({ host, record }) => ({ id: host, name: record.name }));
    return this.#former;
  }

  members(): readonly MemberInfo[] {
    const { replica, liveness, self, connected, nowMs } = this.#options;
    const atMs = nowMs();
    const links = new Set(connected());
    return [...replica.roster.members().values()].map(({ node, host }) => {
      const isSelf = node === self;
      const heardMs = liveness.lastHeardMs(node);
      return {
        node,
        host,
        liveness: liveness.statusOf(node),
        lastSeenMs: isSelf ? 0 : heardMs === null ? null : Math.round(atMs - heardMs),
        isConnected: isSelf || links.has(node),
        isSelf,
      };
    });
  }

  /**
   * Whether a peer that is considered alive was heard from within `freshMs`. Being considered alive is not enough: an
   * isolated host marks its peers dead one at a time, and must not assume that it can still reach the remaining ones.
   */
  hasLivePeer(freshMs: number): boolean {
    return this.members().some(
      ({ isSelf, liveness, lastSeenMs }) =>
        !isSelf && liveness === 'alive' && lastSeenMs !== null && lastSeenMs <= freshMs,
    );
  }

  /** Returns the address and port of a host's HTTPS API, or null if they are not known yet. */
  reach(host: HostId): { readonly address: string; readonly apiPort: number } | null {
    const { replica, nowMs } = this.#options;
    const view = this.views().find((one) => one.id === host);
    if (view === undefined || view.address === null) return null;
    const fact = replica.facts.get('host', view.node, nowMs());
    const { apiPort } = (fact?.value ?? {}) as Partial<HostFact>;
    return typeof apiPort === 'number' ? { address: view.address, apiPort } : null;
  }
}
