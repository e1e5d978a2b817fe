/**
 * Orders and renews the certificates of this host's sites. The first live load balancer places the order and the others
 * copy the result. It holds a lease while ordering, so that the two sides of a partition do not both order. Without a
 * quorum nothing is ordered, which is tolerable because renewal starts weeks before expiry.
 */
import { balancerTopic } from '../schema/balancer-fact.ts';
import { attemptsMax, type OrderAttempt } from '../schema/certificates-fact.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import { certificateName, isOrdered } from '../schema/certificate-id.ts';
import { isAddressName, isWildcard } from '../../../crdt/addresses/site-name.ts';
import { letsEncrypt } from '../schema/site-settings.ts';
import type { SiteSettings } from '../schema/site.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { awaitsRecords } from '../dns/status.ts';
import { newAccount } from './account.ts';
import type { CertificateSync, SyncParts } from './sync.ts';
import type { DomainCheck, checkDomain } from './domain-check.ts';
import { readCertificate, covers } from './pem.ts';
import { OrderError, AuthorityError } from './order-error.ts';
import {
  recheckDelayMs,
  pickTimeInWindow,
  orderDueMs,
  retryAfterMs,
  windowAgainMs,
} from './schedule.ts';
import { matchesSettings, originOf, reportsOf, certificateStatuses, termsOf } from './status.ts';
import type { NodeOfSites, CertificateStatus } from './status.ts';
import { claimOf, shortFingerprint } from './store.ts';
import { formatUtcMinute } from './alerts.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { dnsMethod, hookSolver, type DnsMethod, type DnsSolver } from './dns-hook.ts';
import { jobLeaseOf } from '../../../daemon/exclusive/periodic-tasks.ts';
import type { Hold, WithLease } from '../../../daemon/exclusive/hold.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

interface Parts extends Omit<SyncParts, 'streams'> {
  readonly node: NodeOfSites & Pick<NodeApi, 'fact' | 'emit'>;
  readonly copies: Pick<CertificateSync, 'take'>;
  readonly withLease: WithLease;
  readonly look: typeof checkDomain;
  readonly secrets: Pick<SecretSource, 'credential'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** Called when the stored certificates or the order attempts change. */
  readonly onChange: () => void;
}

/**
 * Load balancers take turns at ordering a certificate. Each one waits this long for every load balancer ahead of it in
 * the list.
 */
const rankStepMs = 60_000;
/** The maximum wait for all load balancers to load a site before its certificate is ordered. */
const readyMsMax = 15_000;
/** The maximum wait for Trellis to set a domain's DNS records. Resolvers would cache that they are missing. */
const recordsMsMax = 120_000;
const blockedAgainMs = 10_000;
const orderMsMax = 600_000;
const concurrentChecksMax = 16;
/**
 * The maximum retry delay accepted from a certificate authority. A longer one is assumed to be a mistake or a clock
 * error.
 */
const retryAfterMsMax = 14 * 86_400_000;

export class Orders {
  readonly #parts: Parts;
  readonly #attempts: Map<string, OrderAttempt>;
  readonly #dueSinceMs = new Map<string, number>();
  /**
   * For each certificate fingerprint, the renewal time chosen within the window that the certificate authority
   * suggests, and when to fetch that window again.
   */
  readonly #windows = new Map<
    string,
    { readonly renewMs: number | null; readonly askMs: number }
  >();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#attempts = new Map(parts.store.readTries().map((one) => [one.id, one]));
  }

  get tries(): readonly OrderAttempt[] {
    return [...this.#attempts.values()].toSorted((a, b) => b.atMs - a.atMs).slice(0, attemptsMax);
  }

  suggestedMs(print: string): number | null {
    return this.#windows.get(print)?.renewMs ?? null;
  }

  /** Orders the certificates that are due, one at a time. */
  async run(signal: AbortSignal): Promise<void> {
    const { node, self } = this.#parts;
    const own = [...certificateStatuses(node).values()].filter(
      ({ id, need }) => isOrdered(id) && need?.hosts.includes(self) === true,
    );
    this.#forgetBut(own);
    const due = own.filter((one) => this.#shouldOrder(one)).slice(0, concurrentChecksMax);
    const looks = await Promise.all(due.map((one) => this.#checkDomain(one)));
    for (const [at, status] of due.entries()) {
      const look = looks[at]!;
      const method = this.#dnsMethodFor(status);
      const secretFault = method !== null && 'fault' in method ? method.fault : null;
      // Attempt a renewal even if the domain check failed, because users need the certificate authority's own error
      // message.
      const obstacle = secretFault ?? (status.best === null ? look.obstacle : null);
      if (obstacle === null) await this.#order(status, look, signal);
      else this.#recordAttempt(status, { state: 'waiting', reason: obstacle });
    }
    await this.#refreshRenewalWindow(own, signal);
  }

  /** Renews a certificate at an operator's request, even if it is not due. Throws with the reason if that fails. */
  async renew(id: string, signal: AbortSignal): Promise<void> {
    const status = certificateStatuses(this.#parts.node).get(id)!;
    const { last } = status;
    if (last?.state === 'limited' && last.nextMs > this.#parts.clock.wallMs())
      refuse(last.reason, `wait until ${formatUtcMinute(last.nextMs)}`);
    this.#ensureAccount();
    const failed = await this.#order(status, await this.#checkDomain(status), signal);
    if (failed === null) return;
    const todo = `check \`trellis site show ${status.need?.sites[0] ?? ''}\``;
    throw new ClusterError('CONFLICT', { reason: `no certificate was issued: ${failed}`, todo });
  }

  get #settings(): SiteSettings {
    return this.#parts.node.envView().siteSettings ?? {};
  }

  #forgetBut(own: readonly CertificateStatus[]): void {
    const ids = new Set(own.map(({ id }) => id));
    const prints = new Set(own.map(({ best }) => best?.print));
    const nowMs = this.#parts.clock.wallMs();
    const before = this.#attempts.size;
    for (const { id, state, nextMs, after } of this.#attempts.values()) {
      // Keep an active rate limit, so that removing and re-adding a site cannot bypass the certificate authority's
      // retry time.
      const isBinding = state === 'limited' && nextMs > nowMs;
      const isOver =
        !ids.has(id) || (own.find((one) => one.id === id)?.best?.print ?? '') !== after;
      if (isOver && !isBinding) this.#attempts.delete(id);
    }
    for (const id of this.#dueSinceMs.keys()) if (!ids.has(id)) this.#dueSinceMs.delete(id);
    for (const print of this.#windows.keys()) if (!prints.has(print)) this.#windows.delete(print);
    if (this.#attempts.size < before) this.#saveAttempts();
  }

  #shouldOrder(status: CertificateStatus): boolean {
    const { node, clock, self } = this.#parts;
    const nowMs = clock.wallMs();
    if (nowMs < Math.max(orderDueMs(status, this.#settings), this.#ownNextMs(status))) {
      this.#dueSinceMs.delete(status.id);
      return false;
    }
    const sinceMs = this.#dueSinceMs.get(status.id) ?? clock.monotonicMs();
    this.#dueSinceMs.set(status.id, sinceMs);
    const balancers = this.#balancersOf(status);
    const waitedMs =
      clock.monotonicMs() - sinceMs - balancers.findIndex(({ id }) => id === self) * rankStepMs;
    if (waitedMs < 0) return false;
    if (!this.#ensureAccount(waitedMs < readyMsMax)) return false;
    if (waitedMs < recordsMsMax && awaitsRecords(node, certificateName(status.id))) return false;
    const isInstalling = balancers.some(
      (host) => node.fact(balancerTopic, host.node)?.value.state === 'installing',
    );
    return (
      balancers.every((host) => this.#isReady(host)) || (waitedMs >= readyMsMax && !isInstalling)
    );
  }

  /**
   * Returns when this host may next try to order the certificate. It reads local state, because the status that hosts
   * publish lists only a limited number of attempts.
   */
  #ownNextMs({ id }: CertificateStatus): number {
    const own = this.#attempts.get(id);
    if (own?.terms !== termsOf(this.#parts.node.envView())) return 0;
    return own.origin === originOf(this.#settings) ? own.nextMs : 0;
  }

  /**
   * Ensures that there is an ACME account. With `isPatient`, returns false instead of creating one if another host
   * already has one.
   */
  #ensureAccount(isPatient = false): boolean {
    const { node, store, clock, onChange } = this.#parts;
    if (store.account !== null) return true;
    const isElsewhere = reportsOf(node).some(
      ({ host, fact }) => host.liveness !== 'dead' && fact.account !== null,
    );
    if (isElsewhere && isPatient) return false;
    store.putAccount(newAccount(clock.wallMs()));
    onChange();
    return true;
  }

  #balancersOf({ need }: CertificateStatus): readonly HostView[] {
    const hosts = this.#parts.node
      .hosts()
      .filter(({ liveness }) => liveness === 'alive' || liveness === 'suspect');
    return (need?.hosts ?? []).flatMap((id) => hosts.find((host) => host.id === id) ?? []);
  }

  /** Whether a load balancer has loaded the current sites and the ACME account, so that it can answer HTTP challenges. */
  #isReady(host: HostView): boolean {
    const { node, store } = this.#parts;
    const balancer = node.fact(balancerTopic, host.node)?.value;
    const { stamp, account } = reportsOf(node).find((one) => one.host.id === host.id)?.fact ?? {};
    return (
      balancer?.plan === node.committedPlan()?.pointerHash &&
      balancer?.certificates === stamp &&
      account?.thumbprint === store.account?.thumbprint
    );
  }

  /**
   * Returns null if the next attempt should use an HTTP challenge. The two kinds alternate after failures, because the
   * domain may be reachable only internally. Behind a proxy, which may intercept HTTP, a built-in provider goes first.
   */
  #dnsMethodFor({ id, last, best }: CertificateStatus): DnsMethod | null {
    const [domain, settings] = [certificateName(id), this.#settings];
    if (isWildcard(domain)) return dnsMethod(settings, this.#parts.secrets);
    const isDnsFirst = settings.trust !== undefined && settings.acmeDnsHook === undefined;
    if (isAddressName(domain) || (last?.failures ?? 0) % 2 === Number(isDnsFirst)) return null;
    const method = dnsMethod(settings, this.#parts.secrets);
    // An unusable secret must not hold up a renewal that may succeed over HTTP.
    return method !== null && 'fault' in method && best !== null ? null : method;
  }

  async #dnsSolverFor(status: CertificateStatus): Promise<DnsSolver | null> {
    const method = this.#dnsMethodFor(status);
    if (method === null) return null;
    if ('fault' in method) throw new OrderError(method.fault);
    if ('path' in method) return hookSolver(method, this.#parts.timers);
    const { providerSolver } = await import('./dns-providers.ts');
    return providerSolver(method, this.#parts.timers);
  }

  async #checkDomain(status: CertificateStatus): Promise<DomainCheck> {
    const domain = certificateName(status.id);
    if (this.#dnsMethodFor(status) !== null) return { obstacle: null, doubt: null };
    if (isWildcard(domain))
      return {
        obstacle:
          'a wildcard certificate requires DNS validation: run `trellis env set acme.dnsSecret NAME`, or set acme.dnsHook',
        doubt: null,
      };
    const thumbprint = this.#parts.store.account?.thumbprint ?? '';
    const hasProxy = this.#settings.trust !== undefined;
    return await this.#parts.look(domain, { thumbprint, hasProxy }, this.#parts.timers);
  }

  /** Orders one certificate. Returns the reason for a failure, or null if there is a new certificate. */
  async #order(
    status: CertificateStatus,
    look: DomainCheck,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { node, withLease } = this.#parts;
    const options = { title: 'job certificates', signal, waitMs: readyMsMax };
    // If the settings are corrected during the order, its failure must not delay the next one.
    const view = node.envView();
    let isBegun = false;
    try {
      await withLease(jobLeaseOf(node.env, 'certificates'), options, (hold) => {
        isBegun = true;
        return this.#underLease(status, hold);
      });
      return null;
    } catch (error) {
      signal.throwIfAborted();
      if (this.#hasNewer(status)) return null;
      const seen = look.obstacle ?? look.doubt;
      // Append the result of the local DNS and HTTP check only to errors from the certificate authority, since it does
      // not explain other errors.
      const isVerdict = error instanceof AuthorityError;
      const reason = `${reasonOf(error)}${seen === null || !isVerdict ? '' : ` (${seen})`}`;
      const notBeforeMs = error instanceof OrderError ? error.notBeforeMs : null;
      const state = isBegun ? (notBeforeMs === null ? 'failed' : 'limited') : 'blocked';
      this.#recordAttempt(status, { state, reason }, notBeforeMs ?? 0, view);
      return reason;
    }
  }

  #hasNewer({ id, best }: CertificateStatus): boolean {
    const held = this.#parts.store.held.get(id);
    if (held === undefined || !matchesSettings(claimOf(held), this.#settings)) return false;
    return (
      best === null ||
      (shortFingerprint(held.fingerprint) !== best.print && held.fromMs >= best.fromMs)
    );
  }

  async #underLease(status: CertificateStatus, hold: Hold): Promise<void> {
    const { node, store, copies, self, timers, log, onChange } = this.#parts;
    const { id } = status;
    // Before ordering, try to copy the certificate from the other load balancers. One of them may have just obtained it
    // without this host knowing yet.
    const others = this.#balancersOf(status).filter((host) => host.id !== self);
    await Promise.all(others.map((host) => copies.take(host, [id])));
    if (this.#hasNewer(status)) return onChange();
    const settings = this.#settings;
    const [domain, origin, held] = [certificateName(id), originOf(settings), store.held.get(id)];
    const { orderCertificate } = await import('./acme.ts');
    const text = await orderCertificate({
      directory: settings.acmeDirectory ?? letsEncrypt,
      accountKey: store.account?.pem ?? '',
      email: settings.acmeEmail ?? null,
      profile: settings.acmeProfile ?? null,
      domain,
      dns: await this.#dnsSolverFor(status),
      replaces: held?.origin === origin ? held.pem : null,
      signal: timers.timeout(orderMsMax, hold.signal),
      timers,
      onLeftOver: (reason) => log.warn('certificates.record-left', { domain, reason }),
    });
    const read = readCertificate(text);
    if ('fault' in read || !covers(read.names, domain))
      throw new OrderError(
        `the issued certificate is unusable: ${'fault' in read ? read.fault : 'it is for a different domain'}`,
      );
    store.put({ ...read, id, origin });
    this.#attempts.delete(id);
    this.#saveAttempts();
    const words = `certificate for ${domain} ${held === undefined ? 'issued' : 'renewed'}, valid until ${formatUtcMinute(read.untilMs)}`;
    node.emit({ kind: 'certificate.issued', severity: 'info', text: words });
  }

  #recordAttempt(
    { id, best, last }: CertificateStatus,
    outcome: Pick<OrderAttempt, 'state' | 'reason'>,
    notBeforeMs = 0,
    view: EnvView = this.#parts.node.envView(),
  ): void {
    const { clock, node } = this.#parts;
    const atMs = clock.wallMs();
    const before = last ?? this.#attempts.get(id);
    const isRefused = outcome.state === 'failed' || outcome.state === 'limited';
    const failures = (before?.failures ?? 0) + Number(isRefused);
    const sinceMs = before?.sinceMs ?? atMs;
    const pauseMs = isRefused
      ? retryAfterMs(failures, best)
      : outcome.state === 'blocked'
        ? blockedAgainMs
        : recheckDelayMs(atMs - sinceMs);
    // A retry time given by the certificate authority overrides the local backoff.
    const nextMs =
      notBeforeMs > atMs
        ? Math.min(notBeforeMs, atMs + retryAfterMsMax)
        : atMs + Math.round(pauseMs);
    const [origin, terms] = [originOf(view.siteSettings ?? {}), termsOf(view)];
    const about = { id, after: best?.print ?? '', origin, terms };
    this.#attempts.set(id, { ...about, ...outcome, failures, sinceMs, atMs, nextMs });
    this.#saveAttempts();
    const text = `could not obtain a certificate for ${certificateName(id)}: ${outcome.reason}`;
    if (isRefused) node.emit({ kind: 'certificate.refused', severity: 'warn', text });
  }

  #saveAttempts(): void {
    this.#parts.onChange();
    this.#parts.store.keepTries(this.tries);
  }

  /**
   * Asks the certificate authority for its suggested renewal window, for at most one certificate per call. If the
   * request fails, the previous renewal time is kept.
   */
  async #refreshRenewalWindow(
    own: readonly CertificateStatus[],
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, self, log, onChange } = this.#parts;
    const settings = this.#settings;
    const status = own.find(
      (one) =>
        one.best !== null &&
        matchesSettings(one.best, settings) &&
        clock.wallMs() >= (this.#windows.get(one.best.print)?.askMs ?? 0) &&
        this.#balancersOf(one)[0]?.id === self &&
        one.holders.some(({ id }) => id === self),
    );
    const held = store.held.get(status?.id ?? '');
    if (held === undefined) return;
    const print = shortFingerprint(held.fingerprint);
    const askMs = clock.wallMs() + windowAgainMs(held);
    this.#windows.set(print, { renewMs: this.suggestedMs(print), askMs });
    try {
      const { renewalWindow } = await import('./acme.ts');
      const window = await renewalWindow(settings.acmeDirectory ?? letsEncrypt, held.pem, signal);
      // Do not renew a certificate until it has reached a minimum age. Otherwise a certificate authority that always
      // suggests immediate renewal would cause an endless loop.
      const earliestMs = held.fromMs + Math.min(2 * 3_600_000, (held.untilMs - held.fromMs) / 10);
      const renewMs =
        window === null ? null : Math.max(earliestMs, pickTimeInWindow(window, print));
      this.#windows.set(print, { renewMs, askMs });
      onChange();
    } catch (error) {
      log.info('certificates.no-window', { id: held.id, reason: reasonOf(error) });
    }
  }
}
