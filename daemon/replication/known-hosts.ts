/**
 * This host's view of all hosts: current members, their liveness, and previous members. The views are cached until
 * their inputs change.
 */
import type { Container } from '../../crdt/document/document.ts';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { EnvView, HostView, Liveness } from '../../crdt/model.ts';
import type { DocName, RemovedHost, MemberInfo, HypotheticalCluster } from '../node-api.ts';
import { EnvViews } from './env-views.ts';
import { buildHostViews } from './host-views.ts';
import type { Replica } from './replica.ts';
import {
  clusterDoc,
  linkNames,
  registeredEnvironments,
  storedChain,
} from '../../crdt/environments.ts';
import { compareText } from '../../crdt/codec.ts';
import type { MemberEntry } from './access/admissions.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { isSameValue } from '../../crdt/same-value.ts';

export interface KnownHostsOptions {
  readonly replica: Pick<Replica, 'roster' | 'facts' | 'documents' | 'homeEnv'>;
  readonly self: NodeId;
  readonly liveness: {
    statusOf(node: NodeId): Liveness;
    /** Returns when the node was last heard from, or null if not since this daemon started. */
    lastHeardMs(node: NodeId): number | null;
    roundTripMs(node: NodeId): number | null;
  };
  readonly connected: () => readonly NodeId[];
  readonly nowMs: () => number;
}

const reporters = 3;

interface Environments {
  readonly names: readonly string[];
  readonly chain: readonly string[];
}

export class KnownHosts {
  readonly #options: KnownHostsOptions;
  readonly #envViews: EnvViews;
  readonly #views = new Map<string, { revision: number; views: readonly HostView[] }>();
  #revision = 0;
  readonly #former = new Map<string, readonly RemovedHost[]>();
  #environments: Environments | null = null;

  constructor(options: KnownHostsOptions) {
    this.#options = options;
    this.#envViews = new EnvViews((doc) => options.replica.documents.document(doc));
  }

  // ---- Cache invalidation -------------------------------------------------------------------------------------

  /** Call this when a host's liveness or published status changes. */
  changed(): void {
    this.#revision++;
  }

  rosterChanged(): void {
    this.#former.clear();
    this.#environments = null;
    this.changed();
  }

  /** Call this when a document changes. If `touched` is null, any part of it may have changed. */
  documentChanged(doc: DocName, touched: ReadonlySet<Container> | null): void {
    if (doc === clusterDoc) this.#environments = null;
    this.#envViews.invalidate(doc, touched);
    this.changed();
  }

  // ---- Queries ------------------------------------------------------------------------------------------------

  envView(env: string): EnvView {
    return this.#envViews.view(env);
  }

  environments(): Environments {
    if (this.#environments !== null) return this.#environments;
    const { replica } = this.#options;
    const reader = replica.documents.document(clusterDoc);
    const names = new Set([replica.homeEnv()]);
    for (const { record } of replica.roster.members().values()) names.add(record.env);
    for (const [name, exists] of registeredEnvironments(reader)) if (exists) names.add(name);
    const links = linkNames(reader);
    const chain = storedChain(reader).filter((name) => names.has(name) || links.includes(name));
    this.#environments = {
      names: [...names].toSorted(compareText),
      chain: chain.length > 1 ? chain : [],
    };
    return this.#environments;
  }

  /** Returns the same array until a view changes, so that callers can cache what they compute from it. */
  views(env: string): readonly HostView[] {
    const known = this.#views.get(env);
    if (known?.revision === this.#revision) return known.views;
    const built = this.viewsIf(env);
    const views = known !== undefined && isSameValue(known.views, built) ? known.views : built;
    this.#views.set(env, { revision: this.#revision, views });
    return views;
  }

  viewsIf(env: string, supposed?: HypotheticalCluster): readonly HostView[] {
    const { replica, liveness, nowMs } = this.#options;
    const atMs = nowMs();
    const settings = supposed?.view.hosts ?? this.#envViews.hostSettings(env);
    return buildHostViews({
      members: this.#entries(env).filter(({ host }) => host !== supposed?.without),
      settings: ({ host }) => settings.get(host) ?? null,
      fact: (topic, owner) => replica.facts.get(topic, owner, atMs)?.value ?? null,
      liveness: (node) => liveness.statusOf(node),
      includedIn: (role) =>
        supposed === undefined
          ? this.#envViews.includedIn(env, role)
          : (supposed.view.roles.get(role)?.includes ?? []),
    });
  }

  former(env: string): readonly RemovedHost[] {
    const known = this.#former.get(env);
    if (known !== undefined) return known;
    const present = new Set(this.#entries(env).map(({ host }) => host));
    const { roster } = this.#options.replica;
    const former = roster
      .membersEver()
      .filter(({ host, record }) => record.env === env && !present.has(host))
      .map(({ host, node, record }) => {
        const lost = roster.lossOf(node);
        return { id: host, name: record.name, ...(lost && { lost }) };
      });
    this.#former.set(env, former);
    return former;
  }

  #entries(env: string | null): readonly MemberEntry[] {
    const all = [...this.#options.replica.roster.members().values()];
    return env === null ? all : all.filter(({ record }) => record.env === env);
  }

  /** Lists the members of an environment, or of the whole cluster if `env` is null. */
  members(env: string | null): readonly MemberInfo[] {
    const { liveness, self, connected, nowMs } = this.#options;
    const atMs = nowMs();
    const links = new Set(connected());
    return this.#entries(env).map(({ node, host }) => {
      const isSelf = node === self;
      const heardMs = liveness.lastHeardMs(node);
      return {
        node,
        host,
        liveness: liveness.statusOf(node),
        lastSeenMs: isSelf ? 0 : heardMs === null ? null : Math.round(atMs - heardMs),
        roundTripMs: liveness.roundTripMs(node),
        isConnected: isSelf || links.has(node),
        isSelf,
      };
    });
  }

  /**
   * Whether a peer that is considered alive was heard from within `freshMs`. Being considered alive is not enough: an
   * isolated host marks its peers dead one at a time, and must not assume that it can still reach the remaining ones.
   */
  hasLivePeer(env: string, freshMs: number): boolean {
    const { liveness, nowMs } = this.#options;
    const sinceMs = nowMs() - freshMs;
    return this.#entries(env).some(
      ({ node }) =>
        (liveness.lastHeardMs(node) ?? -Infinity) >= sinceMs && liveness.statusOf(node) === 'alive',
    );
  }

  /**
   * Whether this host is one of the few live hosts with the lowest keys. In a large cluster only they publish events
   * about other hosts, because every event is sent to every host.
   */
  isReporter(env: string): boolean {
    const { replica, liveness, self } = this.#options;
    const lower = replica.roster
      .members()
      .values()
      .filter(
        ({ node, record }) =>
          node < self && record.env === env && liveness.statusOf(node) === 'alive',
      );
    return lower.take(reporters).toArray().length < reporters;
  }

  /** Returns the address and port of a host's HTTPS API, or null if they are not known yet. */
  reach(env: string, host: HostId): { readonly address: string; readonly apiPort: number } | null {
    const { replica, nowMs } = this.#options;
    const view = this.views(env).find((one) => one.id === host);
    if (view === undefined || view.address === null) return null;
    const fact = replica.facts.get(hostTopic, view.node, nowMs());
    return fact && { address: view.address, apiPort: fact.value.apiPort };
  }
}
