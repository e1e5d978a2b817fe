/**
 * Syncs this host's certificates with the other hosts: copies those that it needs, and deletes those that it no longer
 * needs.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { isOrdered } from '../schema/certificate-id.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { isBetterAccount } from './account.ts';
import { accountId, askedMax, fetchKeys, type KeyStreams } from './exchange.ts';
import { isBetter, reportsOf, orderingHosts } from './status.ts';
import type { NodeOfSites, Report, CertificateStatus } from './status.ts';
import { accountFromText, claimOf, parseStoredCertificate, shortFingerprint } from './store.ts';
import type { CertificateStore } from './store.ts';
import type { Timers } from '../../timers.ts';
import type { Log } from '../../../daemon/base/ports.ts';

export interface SyncParts {
  readonly node: NodeOfSites;
  readonly self: HostId;
  readonly streams: KeyStreams;
  readonly store: CertificateStore;
  readonly timers: Timers;
  readonly log: Log;
}

/**
 * How long a newly uploaded certificate is protected from cleanup, because `cert put` stores the certificate before
 * adding it to the configuration.
 */
const uploadMsMax = 10_000;
/** How long a removed certificate is kept, so that its removal can be undone. */
const unnamedMsMax = 3_600_000;

export class CertificateSync {
  readonly #parts: SyncParts;
  /** When each uploaded certificate was first found to be missing from the configuration. */
  readonly #unnamedSinceMs = new Map<string, number>();
  readonly #uploadedMs = new Map<string, number>();
  #round = 0;

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  /**
   * Copies missing and newer certificates from other hosts. Never throws; a failed copy is retried on the next call,
   * from another host if possible.
   */
  async fetch(statuses: ReadonlyMap<string, CertificateStatus>): Promise<void> {
    const { store, self } = this.#parts;
    const asked = new Map<HostView, string[]>();
    const ask = (hosts: readonly HostView[], id: string): void => {
      const others = hosts.filter((host) => host.id !== self);
      const host = others[this.#round % others.length];
      if (host !== undefined) asked.set(host, [...(asked.get(host) ?? []), id]);
    };
    const own = [...statuses.values()].filter(({ need }) => need?.hosts.includes(self) === true);
    if (own.some(({ id }) => isOrdered(id))) ask(this.#betterAccounts(), accountId);
    for (const { id, best, holders } of own)
      if (best !== null && best.print !== shortFingerprint(store.held.get(id)?.fingerprint ?? ''))
        ask(holders, id);
    this.#round++;
    await Promise.all([...asked].map(([host, ids]) => this.take(host, ids.slice(0, askedMax))));
  }

  /** Fetches certificates from a host and stores those that are preferable to the local ones. Never throws. */
  async take(host: HostView, ids: readonly string[]): Promise<void> {
    const { node, store, streams, timers, log } = this.#parts;
    try {
      for (const text of await fetchKeys(streams, host.node, ids, timers)) {
        const account = ids.includes(accountId) ? accountFromText(text) : null;
        if (account !== null && isBetterAccount(account, store.account)) store.putAccount(account);
        const read = parseStoredCertificate(text);
        if ('fault' in read || !ids.includes(read.id)) continue;
        const held = store.held.get(read.id);
        const settings = node.envView().siteSettings ?? {};
        if (isBetter(claimOf(read), held === undefined ? null : claimOf(held), settings))
          store.put(read);
      }
    } catch (error) {
      log.info('certificates.not-copied', { host: host.name, reason: reasonOf(error) });
    }
  }

  /**
   * Finds hosts whose ACME account should replace this host's. Any host could forge an account, so hosts other than
   * load balancers are considered only if no load balancer has an account.
   */
  #betterAccounts(): readonly HostView[] {
    const { node, store } = this.#parts;
    const all = reportsOf(node).filter(
      ({ host, fact }) => host.liveness !== 'dead' && fact.account !== null,
    );
    const ordering = orderingHosts(node.committedPlan()?.inputs);
    const ofBalancers = all.filter(({ host }) => ordering.has(host.id));
    return (ofBalancers.length > 0 ? ofBalancers : all)
      .filter(({ fact }) => isBetterAccount(fact.account!, store.account))
      .map(({ host }) => host);
  }

  /**
   * Deletes keys that this host does not need, once the load balancers that use them have a copy. The certificate of a
   * removed site is kept until it expires.
   */
  dropSpare(statuses: ReadonlyMap<string, CertificateStatus>, nowMs: number): void {
    const { store, self, node } = this.#parts;
    for (const held of store.held.values()) {
      const status = statuses.get(held.id);
      const unnamedSinceMs = this.#unnamedSinceMs.get(held.id) ?? nowMs;
      if (status === undefined) this.#unnamedSinceMs.set(held.id, unnamedSinceMs);
      else this.#unnamedSinceMs.delete(held.id);
      const { need = null, holders = [], best = null } = status ?? {};
      const hosts = need?.hosts ?? [];
      const isThere = (id: HostId): boolean => holders.some((host) => host.id === id);
      const isPassedOn = hosts.length > 0 && !hosts.includes(self) && hosts.every(isThere);
      const isOver = isOrdered(held.id)
        ? need === null && held.untilMs < nowMs
        : status === undefined && nowMs - unnamedSinceMs > unnamedMsMax;
      const isNewer =
        isBetter(claimOf(held), best, node.envView().siteSettings ?? {}) && !isOrdered(held.id);
      const isFresh = nowMs - (this.#uploadedMs.get(held.id) ?? 0) < uploadMsMax;
      if ((isPassedOn && !isNewer && !isFresh) || isOver) store.drop(held.id);
    }
    const ordering = orderingHosts(node.committedPlan()?.inputs);
    const hasAccount = ({ host, fact }: Report): boolean =>
      ordering.has(host.id) && fact.account !== null;
    if (store.account !== null && !ordering.has(self) && reportsOf(node).some(hasAccount))
      store.putAccount(null);
  }

  /** Records an upload, so that the new certificate is kept while the configuration still refers to the previous one. */
  noteUpload(id: string, nowMs: number): void {
    this.#uploadedMs.set(id, nowMs);
  }
}
