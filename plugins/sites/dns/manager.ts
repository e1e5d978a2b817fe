/** Competes for the lease on every load balancer that has the DNS credentials, and runs the updater on its holder. */
import { isOnline } from '../../../crdt/model.ts';
import { asClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import type { Hold, WithLease } from '../../../daemon/exclusive/hold.ts';
import { jobLeaseOf } from '../../../daemon/exclusive/periodic-tasks.ts';
import { hostFactOf } from '../../../daemon/health/state/host-rows.ts';
import type { PluginKey } from '../../api.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { requireProgram } from '../../shared/installation.ts';
import { dnsTopic, reportedNamesMax } from '../schema/dns-fact.ts';
import { dnsBalancers, parseHookVariables, recordsSecretOf } from '../service.ts';
import { parseDnsCredentials, type DnsCredentials } from './credentials.ts';
import { nsupdateProgram } from './rfc2136-zone.ts';
import { Updater, type UpdaterParts } from './updater.ts';
import { WantedAddresses } from './wanted.ts';
import type { RecordChange } from './zone.ts';

export const dnsKey: PluginKey<Pick<DnsManager, 'takeOver'>> = 'dns-records';

interface Parts extends UpdaterParts {
  readonly withLease: WithLease;
  readonly secrets: Pick<SecretSource, 'credential'>;
  hasQuorum(): boolean;
  isSynced(): boolean;
}

/** One request for the lease, and the time for which it is then held. */
interface Term {
  readonly ending: AbortController;
  /** Identifies the secret and its version. */
  readonly secret: string;
  held?: { readonly epoch: number; readonly updater: Updater };
}

const leaseWaitMs = 60_000;
/** The pause after losing the lease or giving it up, which lets another host acquire it. */
const yieldMs = 5_000;
const installAgainMs = 300_000;
/** A host that has regained the quorum still considers the others dead for a moment. */
const rejoinMs = 10_000;
/** A host that is cut off may consider others dead just before its lease ends. This delay covers that time. */
const confirmMs = 1_800;
/** A host that cannot reach the provider lets another one try, but at most once in `handOverAgainMs`. */
const [unreachableCountMax, handOverAgainMs] = [3, 600_000];

export class DnsManager {
  readonly #parts: Parts;
  #wanted: WantedAddresses | null = null;
  #term: Term | null = null;
  #obstacle = '';
  #competeAtMs = -Infinity;
  #installAtMs = -Infinity;
  #handOverAtMs = -Infinity;
  #onlineCount = 0;
  #confirmedAtMs = -Infinity;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  start(): void {
    this.#parts.timers.every(1_000, () => this.check());
  }

  stop(): void {
    this.#term?.ending.abort();
  }

  /** Resolves when no request to the provider is in progress. */
  async idle(): Promise<void> {
    await this.#term?.held?.updater.idle();
  }

  takeOver(name: string, isDryRun: boolean): Promise<readonly RecordChange[]> {
    const updater = this.#term?.held?.updater;
    if (updater === undefined) refuse('another host now updates the DNS records', 'try again');
    return updater.takeOver(name, isDryRun);
  }

  check(): void {
    const { node, clock } = this.#parts;
    const secret = this.#secretToUse();
    if (secret !== this.#term?.secret) this.stop();
    if (secret === null) {
      if (node.fact(dnsTopic, node.self.node) !== null) node.publishFact(dnsTopic, null);
      this.#wanted = null;
      return;
    }
    const nowMs = clock.monotonicMs();
    (this.#wanted ??= new WantedAddresses(node)).observe(nowMs);
    if (!this.#parts.hasQuorum()) this.#pause(rejoinMs);
    else if (this.#shouldHandOver(nowMs)) {
      this.#handOverAtMs = nowMs + handOverAgainMs;
      this.#pause(yieldMs);
    }
    const held = this.#term?.held;
    if (!this.#hasJustLostHost(nowMs)) held?.updater.follow(this.#wanted.byName(nowMs));
    if (this.#term === null && nowMs >= this.#competeAtMs) this.#compete(secret);
    const names = (held?.updater.reports ?? [])
      .toSorted((a, b) => Number(a.state === 'ok') - Number(b.state === 'ok'))
      .slice(0, reportedNamesMax);
    node.publishFact(dnsTopic, { epoch: held?.epoch ?? 0, obstacle: this.#obstacle, names });
  }

  #hasJustLostHost(nowMs: number): boolean {
    const count = this.#parts.node.hosts().filter(isOnline).length;
    if (count < this.#onlineCount && nowMs >= this.#confirmedAtMs)
      this.#confirmedAtMs = nowMs + confirmMs;
    this.#onlineCount = count;
    return nowMs < this.#confirmedAtMs;
  }

  #pause(ms: number): void {
    this.#competeAtMs = Math.max(this.#competeAtMs, this.#parts.clock.monotonicMs() + ms);
    this.stop();
  }

  /** Identifies the current version of the secret, or returns null if this host must not update records. */
  #secretToUse(): string | null {
    const { node } = this.#parts;
    const { siteSettings, secrets } = node.envView();
    const name = recordsSecretOf(siteSettings);
    if (name === undefined || node.exclusion() !== null || !this.#parts.isSynced()) return null;
    const plan = node.committedPlan();
    if (plan?.isAccepted !== true || !dnsBalancers(plan.inputs).has(node.self.host)) return null;
    const self = node.hosts().find(({ id }) => id === node.self.host);
    if (self === undefined || hostFactOf(node, self)?.isLeaving === true) return null;
    return `${name} ${secrets.get(name)?.version}`;
  }

  #shouldHandOver(nowMs: number): boolean {
    const unreachableCount = this.#term?.held?.updater.unreachableCount ?? 0;
    if (unreachableCount < unreachableCountMax || nowMs < this.#handOverAtMs) return false;
    const { node } = this.#parts;
    const others = node.hosts().filter((host) => host.id !== node.self.host && isOnline(host));
    return others.some((host) => node.fact(dnsTopic, host.node)?.value.obstacle === '');
  }

  #readCredentials(): DnsCredentials | { readonly fault: string } {
    const name = recordsSecretOf(this.#parts.node.envView().siteSettings) ?? '';
    const text = this.#parts.secrets.credential(name)?.text ?? null;
    if (text === null) return { fault: `the value of secret ${name} is missing` };
    const lines = parseHookVariables(text);
    const parsed = 'fault' in lines ? lines : parseDnsCredentials(lines.variables);
    return 'fault' in parsed ? { fault: `secret ${name} is unusable: ${parsed.fault}` } : parsed;
  }

  #compete(secret: string): void {
    const credentials = this.#readCredentials();
    if ('fault' in credentials) {
      this.#obstacle = credentials.fault;
      return;
    }
    const term = (this.#term = { ending: new AbortController(), secret });
    this.#parts.timers.once(() => this.#run(term, credentials).finally(() => (this.#term = null)));
  }

  async #run(term: Term, credentials: DnsCredentials): Promise<void> {
    const { node, withLease } = this.#parts;
    const options = { title: 'DNS records', waitMs: leaseWaitMs, signal: term.ending.signal };
    try {
      // Installing takes too long to wait until another host has failed.
      if (credentials.provider === 'RFC 2136') await this.#requireNsupdate();
      this.#obstacle = '';
      const lease = jobLeaseOf(node.env, 'dns-records');
      await withLease(lease, options, (hold) => this.#lead(term, credentials, hold));
    } catch (error) {
      if (term.ending.signal.aborted || asClusterError(error).code === 'LEASE_BUSY') return;
      this.#obstacle = reasonOf(error);
      this.#pause(yieldMs);
    }
  }

  /** Runs the package manager only rarely, but notices a manual installation at once. */
  async #requireNsupdate(): Promise<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    const mayInstall = nowMs >= this.#installAtMs;
    if (mayInstall) this.#installAtMs = nowMs + installAgainMs;
    await requireProgram(nsupdateProgram, { mayInstall });
  }

  async #lead(term: Term, credentials: DnsCredentials, hold: Hold): Promise<void> {
    const updater = new Updater(this.#parts, credentials, hold);
    term.held = { epoch: hold.epoch, updater };
    if (!hold.signal.aborted)
      await new Promise((resolve) => hold.signal.addEventListener('abort', resolve));
    delete term.held;
    await updater.idle();
  }
}
