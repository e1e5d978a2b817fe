/**
 * Manages the TLS certificates of this host's sites. It stores them, copies them from other hosts, orders them when
 * this host is responsible, and publishes their metadata without the keys. See `daemon/docs/reference/certificates.md`.
 */
import { certificatesTopic } from '../schema/certificates-fact.ts';
import { certificateId } from '../schema/certificate-id.ts';
import type { Symptom } from '../../../daemon/base/problem.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { CertificateSync } from './sync.ts';
import { serveKeys } from './exchange.ts';
import { checkDomain } from './domain-check.ts';
import { Orders } from './orders.ts';
import type { SiteCertificate } from './pem.ts';
import { certificateStatuses } from './status.ts';
import { CertificateStore, claimOf } from './store.ts';
import { certificateProblems } from './alerts.ts';
import { type PluginKey, secretSource } from '../../api.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { balancerTopic } from '../schema/balancer-fact.ts';

/** The delay before checking certificates after any cluster change. Without changes, they are checked every `idleMs`. */
const soonMs = 200;
const idleMs = 2_000;
const repairIntervalMs = 30_000;
/** How long Trellis keeps reporting that a certificate file was damaged after it has repaired the file. */
const reportDurationMs = 600_000;

export const certificatesKey: PluginKey<Pick<Certificates, 'upload' | 'renew'>> = 'certificates';

export class Certificates {
  readonly store: CertificateStore;
  readonly #host: HostContext;
  readonly #copies: CertificateSync;
  readonly #orders: Orders;
  readonly #ending = new AbortController();
  #cancelCheck = (): void => {};
  #dueMs = Number.POSITIVE_INFINITY;
  #stopListening = (): void => {};
  #isCopying = false;
  /** The order in progress, if any. Orders run one at a time. */
  #ordering: Promise<unknown> | null = null;
  #stamp: string;
  #hasPublished = false;
  #repairedMs = 0;
  /** When each damaged file was rewritten, keyed by path. */
  readonly #repaired = new Map<string, number>();
  #problems: readonly Symptom[] = [];

  constructor(host: HostContext) {
    const { member, clock, timers, log } = (this.#host = host);
    const store = (this.store = new CertificateStore(host.store.pluginDir('certificates')));
    const parts = { node: member.node, self: member.node.self.host, store, clock, timers, log };
    this.#copies = new CertificateSync({ ...parts, streams: member.network });
    this.#orders = new Orders({
      ...parts,
      copies: this.#copies,
      withLease: (...given) => host.leases.holds.withLease(...given),
      secrets: { credential: (name) => host.find(secretSource)!.credential(name) },
      look: checkDomain,
      onChange: () => this.#publish(),
    });
    this.#stamp = store.stamp;
  }

  start(): void {
    const { node, network } = this.#host.member;
    serveKeys(network, node, this.store, this.#host.timers);
    this.#hasPublished = node.fact(certificatesTopic, node.self.node) !== null;
    this.#stopListening = node.onChange(
      this.#host.timers.listener(() => this.#scheduleCheck(soonMs)),
    );
    this.#publish();
    this.#scheduleCheck(soonMs);
  }

  stop(): void {
    this.#ending.abort(new Error('the daemon is stopping'));
    this.#stopListening();
  }

  purge(): void {
    this.store.purge();
  }

  /** Stores an uploaded certificate. Call this before adding the certificate to the configuration. Throws DISK_FULL. */
  upload(name: string, certificate: SiteCertificate): void {
    const id = certificateId(name, '');
    this.store.put({ ...certificate, id, origin: '' });
    this.#copies.noteUpload(id, this.#host.clock.wallMs());
    this.#publish();
  }

  /** Orders a certificate now, after any order in progress has finished. Throws CONFLICT with the reason if that fails. */
  async renew(id: string): Promise<void> {
    const work = (this.#ordering ?? Promise.resolve()).then(() =>
      this.#orders.renew(id, this.#ending.signal),
    );
    this.#follow(work);
    await work;
  }

  faults(): readonly Symptom[] {
    return this.#problems;
  }

  #scheduleCheck(delayMs: number): void {
    const { clock, timers } = this.#host;
    if (this.#ending.signal.aborted || clock.monotonicMs() + delayMs >= this.#dueMs) return;
    this.#cancelCheck();
    this.#dueMs = clock.monotonicMs() + delayMs;
    this.#cancelCheck = timers.after(delayMs, () => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      void this.#check().catch((error: unknown) => this.#failed(error));
    });
  }

  /**
   * Syncs certificates with other hosts and starts any due orders. Syncing continues while an order waits for the
   * certificate authority.
   */
  async #check(): Promise<void> {
    const { node } = this.#host.member;
    const { sites, siteSettings } = node.envView();
    const isConcerned = sites.size > 0 || siteSettings !== undefined || this.#hasPublished;
    if (!isConcerned || node.exclusion() !== null) return;
    this.#scheduleCheck(idleMs);
    if (this.#isCopying || !this.#host.isSynced()) return;
    this.#isCopying = true;
    try {
      await this.#copies.fetch(certificateStatuses(node));
      if (this.#ending.signal.aborted) return;
      this.#publish();
      const statuses = certificateStatuses(node);
      this.#copies.dropSpare(statuses, this.#host.clock.wallMs());
      this.#publish();
      this.#problems = [...this.#fileProblems(statuses), ...this.#orderProblems(statuses)];
    } finally {
      this.#isCopying = false;
    }
    if (this.#ordering === null) this.#follow(this.#orders.run(this.#ending.signal));
  }

  #follow(work: Promise<void>): void {
    const followed = work
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        if (this.#ordering === followed) this.#ordering = null;
      });
    this.#ordering = followed;
  }

  #failed(error: unknown): void {
    if (!this.#ending.signal.aborted)
      this.#host.log.warn('certificates.failed', { reason: reasonOf(error) });
  }

  #orderProblems(statuses: ReturnType<typeof certificateStatuses>): readonly Symptom[] {
    const { node } = this.#host.member;
    const alive = node.hosts().filter(({ liveness }) => liveness === 'alive');
    return certificateProblems(statuses.values(), {
      self: node.self.host,
      nowMs: this.#host.clock.wallMs(),
      settings: node.envView().siteSettings ?? {},
      isAlive: (host) => alive.some(({ id }) => id === host),
    });
  }

  #fileProblems(statuses: ReturnType<typeof certificateStatuses>): readonly Symptom[] {
    const { store } = this;
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs - this.#repairedMs >= repairIntervalMs) {
      this.#repairedMs = nowMs;
      for (const path of store.repair()) this.#repaired.set(path, nowMs);
    }
    for (const [path, atMs] of this.#repaired)
      if (nowMs - atMs > reportDurationMs) this.#repaired.delete(path);
    const needed = new Set(
      store.damaged.size === 0 ? [] : [...statuses.keys()].map((id) => store.pathOf(id)),
    );
    return [
      ...[...this.#repaired.keys()].map((path) => ({
        subject: path,
        text: `${path} was modified or deleted and has been restored; the site was not affected`,
        todo: 'find out who or what changed the file',
      })),
      ...[...store.damaged]
        .filter(([path]) => needed.has(path))
        .map(([path, fault]) => ({
          subject: path,
          text: `${path} cannot be used: ${fault}`,
          todo: 'it will be copied from another load balancer or ordered again; if it was uploaded, upload it again with `trellis cert put`',
        })),
    ];
  }

  /** Publishes this host's certificate status. A host that has never handled certificates publishes nothing. */
  #publish(): void {
    const { store } = this;
    if (this.#ending.signal.aborted) return;
    const { tries } = this.#orders;
    this.#hasPublished ||= store.held.size > 0 || store.account !== null || tries.length > 0;
    if (!this.#hasPublished) return;
    const held = [...store.held.values()].map(claimOf).map((claim) => {
      const renewMs = this.#orders.suggestedMs(claim.print);
      return renewMs === null ? claim : { ...claim, renewMs };
    });
    const { account } = store;
    this.#host.member.node.publishFact(certificatesTopic, {
      v: 1,
      stamp: store.stamp,
      account: account && { thumbprint: account.thumbprint, sinceMs: account.sinceMs },
      held,
      tries,
    });
    if (store.stamp === this.#stamp) return;
    this.#stamp = store.stamp;
    this.#host.requestReconcile((plugin) => plugin === balancerTopic);
  }
}
