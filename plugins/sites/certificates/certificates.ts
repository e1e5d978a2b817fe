/**
 * Manages the TLS certificates of this host's sites. It stores them, copies them from other hosts, orders them when
 * this host is responsible, and publishes their metadata without the keys. See `daemon/docs/reference/certificates.md`.
 */
import { certificatesTopic, type CertificatesFact } from '../schema/certificates-fact.ts';
import { certificateId } from '../schema/certificate-id.ts';
import type { Symptom } from '../../../daemon/health/problem.ts';
import { reasonOf } from '../../../daemon/errors.ts';
import type { WithLease } from '../../../daemon/exclusive/hold.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { Clock, Log, Timer } from '../../../daemon/ports.ts';
import { CertificateSync } from './sync.ts';
import { serveKeys, type KeyStreams } from './exchange.ts';
import { checkDomain } from './domain-check.ts';
import { Orders } from './orders.ts';
import type { SiteCertificate } from './pem.ts';
import { certificateStatuses } from './status.ts';
import { CertificateStore, claimOf } from './store.ts';
import { certificateProblems } from './alerts.ts';
import type { PluginKey } from '../../api.ts';
import type { SecretSource } from '../../secrets-api.ts';

export interface CertificatesOptions {
  readonly node: NodeApi;
  readonly streams: KeyStreams;
  readonly withLease: WithLease;
  readonly secrets: Pick<SecretSource, 'credential'>;
  readonly dir: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Whether the daemon has learned which certificates the other hosts have. False for a short time after startup. */
  hasHeardAll(): boolean;
  /** Called when the stored certificates change, so that the load balancer can load them. */
  onHeld(): void;
}

/** The delay before checking certificates after any cluster change. Without changes, they are checked every `idleMs`. */
const soonMs = 200;
const idleMs = 2_000;
const repairIntervalMs = 30_000;
/** How long Trellis keeps reporting that a certificate file was damaged after it has repaired the file. */
const reportDurationMs = 600_000;

export const certificatesKey: PluginKey<Pick<Certificates, 'upload' | 'renew'>> = 'certificates';

export class Certificates {
  readonly store: CertificateStore;
  readonly #options: CertificatesOptions;
  readonly #copies: CertificateSync;
  readonly #orders: Orders;
  readonly #ending = new AbortController();
  #timer: Timer | null = null;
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

  constructor(options: CertificatesOptions) {
    const { node, streams, log } = options;
    this.#options = options;
    const store = (this.store = new CertificateStore(options.dir));
    const self = node.self.host;
    const copies = (this.#copies = new CertificateSync({ node, self, streams, store, log }));
    this.#orders = new Orders({
      ...options,
      self,
      store,
      copies,
      look: checkDomain,
      onChange: () => this.#publish(),
    });
    this.#stamp = store.stamp;
  }

  start(): void {
    const { node, streams } = this.#options;
    serveKeys(streams, node, this.store);
    this.#hasPublished = node.fact(certificatesTopic, node.self.node) !== null;
    this.#stopListening = node.onChange(() => this.#scheduleCheck(soonMs));
    this.#publish();
    this.#scheduleCheck(soonMs);
  }

  stop(): void {
    this.#ending.abort(new Error('the daemon is stopping'));
    this.#stopListening();
    this.#timer?.cancel();
  }

  /** Stores an uploaded certificate. Call this before adding the certificate to the configuration. Throws DISK_FULL. */
  upload(name: string, certificate: SiteCertificate): void {
    const id = certificateId(name, '');
    this.store.put({ ...certificate, id, origin: '' });
    this.#copies.noteUpload(id, this.#options.clock.wallMs());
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
    const { clock } = this.#options;
    if (this.#ending.signal.aborted || clock.monotonicMs() + delayMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = clock.monotonicMs() + delayMs;
    this.#timer = clock.setTimer(delayMs, () => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      void this.#check().catch((error: unknown) => this.#failed(error));
    });
  }

  /**
   * Syncs certificates with other hosts and starts any due orders. Syncing continues while an order waits for the
   * certificate authority.
   */
  async #check(): Promise<void> {
    const { node, clock } = this.#options;
    const { sites, siteSettings } = node.envView();
    const isConcerned = sites.size > 0 || siteSettings !== undefined || this.#hasPublished;
    if (!isConcerned || node.exclusion() !== null) return;
    this.#scheduleCheck(idleMs);
    if (this.#isCopying || !this.#options.hasHeardAll()) return;
    this.#isCopying = true;
    try {
      await this.#copies.fetch(certificateStatuses(node));
      if (this.#ending.signal.aborted) return;
      this.#publish();
      const statuses = certificateStatuses(node);
      this.#copies.dropSpare(statuses, clock.wallMs());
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
      this.#options.log.warn('certificates.failed', { reason: reasonOf(error) });
  }

  #orderProblems(statuses: ReturnType<typeof certificateStatuses>): readonly Symptom[] {
    const { node, clock } = this.#options;
    const alive = new Set(
      node.hosts().flatMap(({ id, liveness }) => (liveness === 'alive' ? id : [])),
    );
    return certificateProblems(statuses.values(), {
      self: node.self.host,
      nowMs: clock.wallMs(),
      settings: node.envView().siteSettings ?? {},
      isAlive: (host) => alive.has(host),
    });
  }

  #fileProblems(statuses: ReturnType<typeof certificateStatuses>): readonly Symptom[] {
    const { store } = this;
    const nowMs = this.#options.clock.monotonicMs();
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
    const fact: CertificatesFact = {
      v: 1,
      stamp: store.stamp,
      account:
        account === null ? null : { thumbprint: account.thumbprint, sinceMs: account.sinceMs },
      held,
      tries,
    };
    this.#options.node.publishFact(certificatesTopic, fact);
    if (store.stamp === this.#stamp) return;
    this.#stamp = store.stamp;
    this.#options.onHeld();
  }
}
