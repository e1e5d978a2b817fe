/**
 * Keeps this host's secrets in step with the configuration. Every host fetches the values that its roles use. A vault
 * host fetches all values, and also stores them in its vault files.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { equalBytes } from '../../../crdt/codec.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import { reasonOf, ClusterError } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { PluginKey } from '../../api.ts';
import { bootsKey, withheldReason } from '../../reboots/service.ts';
import { vaultKey, type Vault, vaultHosts } from '../service.ts';
import { BootCopies } from './boot-copies.ts';
import { entryForHost, isAuthentic, versionOf, type Entry } from './entry.ts';
import { Exchange, idsMax } from './exchange.ts';
import { Memory } from './memory.ts';
import { entriesFor, versionsInUse } from './needs.ts';
import { readersOf, type Readers } from './readers.ts';
import { HostSecretSource } from './source.ts';
import {
  digestOf,
  hostStatuses,
  namesMax,
  secretsTopic,
  unknownVault,
  type SecretsFact,
  vaultState,
  isLost,
} from './status.ts';
import { VaultFiles, type Amount } from './vault-files.ts';
import type { Reason } from '../../../crdt/reason.ts';
import { backoff } from '../../timers.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export const secretStoreKey: PluginKey<SecretStore> = vaultKey as string;

const retryMsMin = 50;
const recheckMs = 5_000;
/** How long an unused value is kept. The vault keeps it longer, so that a change can be undone. */
const unusedMs = { vault: 86_400_000, host: 60_000 };

export class SecretStore implements Vault {
  readonly source: HostSecretSource;
  readonly #context: HostContext;
  readonly #node: NodeApi;
  readonly #memory: Memory;
  readonly #copies: BootCopies;
  readonly #files: VaultFiles;
  readonly #exchange: Exchange;
  #unusedSinceMs: ReadonlyMap<string, number> = new Map();
  #stops: (() => void)[] = [];
  #cancelRun = (): void => {};
  #running: Promise<void> | null = null;
  #isDue = false;
  #attempts = 0;
  #seen: readonly unknown[] = [];
  /** The IDs of the values that were last saved for the next boot. */
  #saved: string | null = null;
  /** Why the last attempt to save them failed. */
  #unsaved: string | null = null;
  #hasPublished = false;
  /** Why values are missing, if that is known. */
  #reason: Reason | null = null;

  constructor(context: HostContext) {
    const { member, store, runDir } = context;
    const dir = store.pluginDir(secretsTopic);
    this.#context = context;
    this.#node = member.node;
    this.#memory = new Memory(runDir, store.identity.nodeId);
    this.#copies = new BootCopies(dir, store.identity.seed, this.#memory);
    const place = { ...context.statePlace(secretsTopic), stateDir: join(dir, 'vault') };
    this.#files = new VaultFiles(place, () => this.readers().keys);
    this.source = new HostSecretSource(this.#memory, this.#copies, member.node);
    this.#exchange = new Exchange({
      ...context,
      node: member.node,
      streams: member.network,
      memory: this.#memory,
      files: this.#files,
      boots: () => context.find(bootsKey)!,
      vaultHosts: () => this.hosts(),
      onOpened: (entries) => this.#receive(entries),
    });
  }

  /** Restores this host's persistent secrets, and starts fetching. */
  async start(): Promise<void> {
    const { member, log, timers } = this.#context;
    for (const reason of await this.#copies.restore()) log.warn('secrets.not-restored', { reason });
    this.#stops = [
      this.#node.onChange(timers.listener(() => this.#onChange())),
      this.#context.find(bootsKey)!.onAccepted(() => this.#request()),
      member.logins.onUnlock((seed) => this.#open(seed)),
    ];
    this.#request();
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#cancelRun();
    await this.#running;
  }

  async purge(): Promise<void> {
    await this.stop();
    await this.#memory.purge();
    rmSync(this.#context.store.pluginDir(secretsTopic), { recursive: true, force: true });
  }

  /** Adds new values to the vault, even while it is closed. They are on disk when the promise resolves. */
  async add(
    entries: readonly Entry[],
    volatile: ReadonlySet<string>,
    unusedMax?: Amount,
  ): Promise<void> {
    const { count, bytes } = this.#files.unused(versionsInUse(this.#node));
    if (unusedMax !== undefined && (count >= unusedMax.count || bytes >= unusedMax.bytes))
      throw new ClusterError('CONFLICT', {
        reason: `the vault is full, because it holds ${count} values that no secret uses`,
        todo: 'try again when they have been deleted, which takes a day',
      });
    const isSafe = (await this.#memory.prepare()) === null;
    // Memory comes first, because values that are only on disk and not in use yet may be discarded.
    for (const entry of entries) if (isSafe || !volatile.has(entry.id)) this.#memory.put(entry);
    const unstored = new Map(entries.map((entry) => [entry.id, entry]));
    for (const id of this.#files.versions()) unstored.delete(id);
    await this.#files.add([...unstored.values()]).catch((error: unknown) => {
      if (!['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
      const self = this.#node.hosts().find(({ id }) => id === this.#node.self.host);
      const dir = `the vault on ${self?.name ?? 'this host'}`;
      throw new ClusterError('DISK_FULL', { dir, reason: reasonOf(error) }, error);
    });
    this.#request();
  }

  /** Whether a version has this value, or null if this host cannot read the version. */
  hasValue(version: string, value: Uint8Array): boolean | null {
    const entry = this.#memory.get(version);
    return entry === null ? null : equalBytes(entry.value, value);
  }

  exportValues(): ReturnType<Vault['exportValues']> {
    const [node, vault] = [this.#node, this.hosts() ?? []];
    const values = [...versionsInUse(node)].flatMap(([version, { isVolatile = false }]) => {
      const entry = this.#memory.get(version);
      return entry === null ? [] : { ...entry, isVolatile };
    });
    const found = new Set(values.map(({ id }) => id));
    const absent = [...node.envView().secrets.values()].flatMap(({ name, version }) =>
      version === undefined || found.has(version) ? [] : name,
    );
    const statuses = hostStatuses(node);
    const holders = statuses.filter(({ isVault, stored }) => isVault || stored > 0);
    // A value that no host has must not prevent backups of everything else.
    const missing = absent.filter((name) => !isLost(name, holders));
    if (missing.length === 0) return { values, lost: absent };
    const fail = (reason: string, todo: string): ClusterError =>
      new ClusterError('VAULT_UNAVAILABLE', { what: 'cannot back up the secrets', reason, todo });
    if (vaultState(statuses) === 'closed')
      throw fail('the vault is closed', 'run `trellis login` to open it');
    if (vault.length > 0 && !vault.some(({ id }) => id === node.self.host))
      throw fail(
        'only the vault hosts have all values',
        `run the command on one of them: ${listed(vault.map(({ name }) => name).toSorted())}`,
      );
    throw fail(`this host does not have ${firstOf(missing)}`, 'run `trellis secret vault`');
  }

  readers(): Readers {
    return readersOf(this.#context.member.roster, this.#node.env);
  }

  hosts(): readonly HostView[] | null {
    const { leases } = this.#context;
    const isKnown = leases.link.status()?.chosen != null || this.#context.isSynced();
    return isKnown ? vaultHosts(this.#node, leases.link) : null;
  }

  /** Opens the vault on this host and on every vault host that needs it. Never rejects, so that the login succeeds. */
  async #open(seed: Uint8Array): Promise<void> {
    const locked = hostStatuses(this.#node).filter(
      ({ host, locked }) => locked > 0 && withheldReason(this.#node, host.id) === null,
    );
    const others = (this.hosts() ?? []).filter(
      (host) => isOnline(host) && locked.some((one) => one.host.id === host.id),
    );
    const hosts = new Set([this.#node.self.node, ...others.map(({ node }) => node)]);
    for (const result of await Promise.allSettled(
      [...hosts].map((one) => this.#exchange.open(one, seed)),
    ))
      if (result.status === 'rejected')
        this.#context.log.warn('vault.open-failed', { error: reasonOf(result.reason) });
  }

  async #receive(entries: readonly Entry[]): Promise<void> {
    if (entries.length === 0) return;
    const isSafe = (await this.#memory.prepare()) === null;
    const inUse = versionsInUse(this.#node);
    // An unused value may be a volatile one.
    const isPersistent = (version: string): boolean =>
      inUse.has(version) && !inUse.get(version)?.isVolatile;
    for (const entry of entries)
      if (isSafe || isPersistent(versionOf(entry.id))) this.#memory.put(entry);
    this.#deriveOwn();
    this.#context.requestReconcile();
    this.#publish();
    this.#request();
  }

  /** Derives this host's values of `perHost` secrets, if it has their original values. */
  #deriveOwn(): void {
    const { host } = this.#node.self;
    for (const [id, { version }] of entriesFor(this.#node, host)) {
      const entry = this.#memory.has(id) ? null : this.#memory.get(version);
      if (entry === null) continue;
      this.#memory.put(entryForHost(entry, host));
      this.#context.requestReconcile();
    }
  }

  #onChange(): void {
    const node = this.#node;
    const holders = hostStatuses(node).filter(({ stored }) => stored > 0);
    const others = holders
      .map(({ host, digest, locked }) => [host.liveness, digest, locked])
      .join();
    const now = [node.envView(), node.committedPlan(), others];
    if (now.some((one, index) => one !== this.#seen[index])) this.#request();
    this.#seen = now;
  }

  #request(): void {
    this.#attempts = 0;
    this.#isDue = true;
    if (this.#running === null) this.#schedule(0);
  }

  #schedule(delayMs: number): void {
    this.#cancelRun();
    if (this.#stops.length > 0)
      this.#cancelRun = this.#context.timers.after(delayMs, () => (this.#running = this.#run()));
  }

  async #run(): Promise<void> {
    this.#isDue = false;
    const isComplete = await this.#sync().catch((error: unknown) => {
      this.#reason = { code: 'other', text: reasonOf(error) };
      this.#context.log.warn('secrets.sync-failed', { reason: this.#reason.text });
      return false;
    });
    this.#running = null;
    this.#publish();
    this.#attempts++;
    const delayMs = isComplete ? recheckMs : backoff(this.#attempts, retryMsMin, recheckMs);
    const isUnused =
      !this.#hasPublished && this.#memory.ids().length + this.#files.versions().size === 0;
    if (this.#isDue || !isUnused) this.#schedule(this.#isDue ? 0 : delayMs);
  }

  /** Fetches, saves and prunes values. Returns false if some could not be fetched. */
  async #sync(): Promise<boolean> {
    const [node, memory] = [this.#node, this.#memory];
    const inUse = versionsInUse(node);
    const own = entriesFor(node, node.self.host);
    const vault = this.hosts();
    const isVault = vault?.some(({ id }) => id === node.self.host) === true;
    const isVolatile = (id: string): boolean => inUse.get(versionOf(id))?.isVolatile === true;
    this.#deriveOwn();
    const absent = [...new Set([...own.keys(), ...(isVault ? inUse.keys() : [])])].filter(
      (id) => !memory.has(id),
    );
    const risk = absent.length === 0 ? null : await memory.prepare();
    const wanted = risk === null ? absent : absent.filter((id) => !isVolatile(id));
    const needsVault = vault === null && wanted.some((id) => id !== versionOf(id));
    const refusal = await this.#fetch(wanted, vault ?? []);
    if (wanted.length < absent.length)
      this.#reason = { code: 'unsafe-memory', text: `volatile secrets are refused: ${risk}` };
    else if (refusal !== null) this.#reason = { code: 'other', text: refusal };
    else if (needsVault && this.#context.isSynced())
      this.#reason = { code: 'unknown-vault', text: unknownVault };
    else this.#reason = null;
    const persistent = [...own.keys()].filter((id) => memory.has(id) && !isVolatile(id)).toSorted();
    // Until the plan is known, the values from before the reboot must stay.
    if (node.committedPlan()?.isAccepted === true && this.#saved !== persistent.join()) {
      const entries = persistent.flatMap((id) => memory.get(id) ?? []);
      await this.#copies.saveValues(entries).catch((error: unknown) => {
        this.#unsaved = reasonOf(error);
        throw error;
      });
      this.#saved = persistent.join();
    }
    this.#unsaved = null;
    const stored = this.#files.versions();
    const unstored = isVault ? [...inUse.keys()].filter((id) => !stored.has(id)) : [];
    await this.#files.add(unstored.flatMap((id) => memory.get(id) ?? []));
    if (vault !== null && this.#context.isSynced()) await this.#prune(vault, isVault);
    return wanted.every((id) => memory.has(id));
  }

  /** Asks all hosts that have vault files at once. Returns why one of them refused, or null. */
  async #fetch(ids: readonly string[], vault: readonly HostView[]): Promise<string | null> {
    if (ids.length === 0) return null;
    const holders = hostStatuses(this.#node).flatMap(({ host, stored }) =>
      stored > 0 ? host : [],
    );
    const hosts = [...new Map([...vault, ...holders].map((one) => [one.id, one])).values()];
    const done = new AbortController();
    let refusal: string | null = null;
    const askHost = async (host: HostView): Promise<void> => {
      const isTrusted = vault.some(({ id }) => id === host.id);
      for (let start = 0; start < ids.length; start += idsMax) {
        const batch = ids.slice(start, start + idsMax).filter((id) => !this.#memory.has(id));
        if (batch.length === 0) continue;
        const reply = await this.#exchange.fetch(host, batch, done.signal);
        if (reply.refusal !== undefined) return void (refusal = reply.refusal);
        // A derived value cannot be verified, so only a current vault host may supply it.
        const isValid = (entry: Entry): boolean =>
          entry.id === versionOf(entry.id) ? isAuthentic(entry) : isTrusted;
        await this.#receive(reply.entries.filter((one) => batch.includes(one.id) && isValid(one)));
      }
      if (ids.every((id) => this.#memory.has(id))) done.abort();
    };
    // A host that does not respond is asked again in the next round.
    await Promise.allSettled(
      hosts.filter((host) => isOnline(host) && host.id !== this.#node.self.host).map(askHost),
    );
    return done.signal.aborted ? null : refusal;
  }

  async #prune(vault: readonly HostView[], isVault: boolean): Promise<void> {
    const [node, memory, files] = [this.#node, this.#memory, this.#files];
    const inUse = versionsInUse(node);
    const { digest, stored } = this.#fact();
    const enough = [digest, digestOf([...inUse.keys()])];
    const hasAll = async (host: HostView): Promise<boolean> => {
      const reply = await this.#context.askFact(host, secretsTopic);
      const fact = reply?.isLeaving === false ? reply.value : null;
      return fact?.locked === 0 && enough.includes(fact.digest);
    };
    // A former vault host keeps its files until all current ones confirm that they have the same values, or all that
    // are in use. A value that it has stored while it was asking is in neither answer.
    if (!isVault && stored > 0) {
      const confirmed = await Promise.all(vault.map(hasAll));
      if (confirmed.every(Boolean) && this.#fact().digest === digest) files.clear();
    }
    const onDisk = files.versions();
    const own = entriesFor(node, node.self.host);
    const nowMs = this.#context.clock.monotonicMs();
    const unused = [...new Set([...memory.ids(), ...onDisk])].filter(
      (id) => !own.has(id) && !(onDisk.has(id) && inUse.has(id)),
    );
    const sinceMs = new Map(unused.map((id) => [id, this.#unusedSinceMs.get(id) ?? nowMs]));
    this.#unusedSinceMs = sinceMs;
    const isExpired = (id: string): boolean =>
      nowMs - (sinceMs.get(id) ?? nowMs) >= (onDisk.has(id) ? unusedMs.vault : unusedMs.host);
    for (const id of unused.filter(isExpired)) memory.delete(id);
    await files.compact(
      (id) => (inUse.has(id) ? 'used' : isExpired(id) ? 'expired' : 'recent'),
      memory,
    );
  }

  #fact(): SecretsFact {
    const [node, memory] = [this.#node, this.#memory];
    const onDisk = this.#files.versions();
    const stored = [...versionsInUse(node).keys()].filter((one) => onDisk.has(one));
    const isVault = this.hosts()?.some(({ id }) => id === node.self.host) === true;
    const lacking = (isVault ? [...node.envView().secrets.values()] : []).flatMap(
      ({ name, version }) => (version === undefined || onDisk.has(version) ? [] : name),
    );
    const current = [...entriesFor(node, node.self.host).values()].filter(
      ({ name, version }) => node.envView().secrets.get(name)?.version === version,
    );
    const missing = [...new Set(this.source.missing(current))];
    const locked = stored.filter((version) => !memory.has(version)).length;
    const reason = missing.length + lacking.length + locked > 0 ? this.#reason : null;
    return {
      v: 1,
      isVault,
      stored: stored.length,
      digest: digestOf(stored),
      locked,
      lacking: lacking.slice(0, namesMax),
      missing: missing.slice(0, namesMax),
      ...(reason !== null && { reason: reason.text.slice(0, 500), reasonCode: reason.code }),
      ...(this.#unsaved !== null && { unsaved: this.#unsaved.slice(0, 500) }),
    };
  }

  /** Publishes this host's status, unless the environment has never had a secret. */
  #publish(): void {
    this.#hasPublished ||=
      this.#node.envView().secrets.size > 0 ||
      this.#node.fact(secretsTopic, this.#node.self.node) !== null;
    if (this.#hasPublished) this.#node.publishFact(secretsTopic, this.#fact());
  }
}
