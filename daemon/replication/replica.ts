/**
 * Combines all of a node's replicated state: accepts local and remote records, persists them and gossips the new ones.
 * It makes no decisions about liveness, placement or hosts.
 *
 * Remote records are applied immediately and written in the background, because the sender already has them on disk.
 * Local edits and plans wait for the disk; see `local-edits.ts` and `plan-store.ts`.
 */
import type { Container } from '../../crdt/document/document.ts';
import type { Hash, NodeId, SessionId } from '../../crdt/ids.ts';
import type { RemovalRecord, SignedBytes } from '../../crdt/records.ts';
import type { DocName } from '../node-api.ts';
import { describeExcluded } from './access/admissions.ts';
import { countOf, type Entry } from './chain-entry.ts';
import { Documents } from './documents.ts';
import { type StoredFact, Facts } from './facts.ts';
import { Journal, warnOnFailure, type SavedDocument } from './journal.ts';
import { PlanStore } from './plans/plan-store.ts';
import { knownOf, type RevocationSubject } from './access/revocation-scope.ts';
import { LateSignatures } from './access/late-signatures.ts';
import { operatorName } from './access/operator-privileges.ts';
import { levelOfEnv } from './level-checks.ts';
import { LocalEdits, type LocalWriteParts } from './local-edits.ts';
import { Plans } from './plans/plans.ts';
import type { ReplicaOptions } from './replica-options.ts';
import {
  isEditAuthorized,
  isPlanAuthorized,
  isAdminSession,
  projectsOfSession,
  revokedBy,
  mayWrite,
} from './access/permissions.ts';
import { Roster, type RosterOutcome } from './access/roster.ts';
import { Snapshots } from './snapshots.ts';
import { Sync, type Rumor } from './sync.ts';
import { Equivocations } from './access/equivocations.ts';
import type { Message, PushMessage } from './wire.ts';
import { partitionValid } from './access/revoked-edits.ts';
import { approvalsIn } from './plans/approvals.ts';
import { clusterDoc, registeredEnvironments } from '../../crdt/environments.ts';
import { sharedRules } from './access/privileged-edits.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';

export class Replica {
  readonly roster: Roster;
  readonly documents: Documents;
  readonly facts: Facts;
  readonly plans: Plans;
  readonly sync: Sync;
  readonly journal: Journal;
  readonly edits: LocalEdits;
  readonly keptPlans: PlanStore;
  readonly late: LateSignatures;
  readonly snapshots: Snapshots;
  readonly #options: ReplicaOptions;
  /** The edits from other hosts that have been applied but not yet forwarded. */
  readonly #fresh: Entry[] = [];
  readonly #equivocations: Equivocations;
  /** The hosts excluded from the cluster for which an alarm has already been raised. */
  #quarantined: ReadonlySet<NodeId> = new Set();
  #savedAddresses = '';
  #hasUnsavedAddresses = false;
  #addressesDueMs = 0;

  constructor(options: ReplicaOptions) {
    const { clusterId, ports, config, self, keys, incarnation } = options;
    const { network, random, crypto, log } = ports;
    this.#options = options;
    this.journal = new Journal(ports.storage);
    this.roster = new Roster(clusterId, crypto);
    this.late = new LateSignatures(this.roster, options);
    this.#equivocations = new Equivocations(this.roster, options);
    this.documents = new Documents({
      clusterId,
      crypto,
      config,
      log,
      sessionKey: (session) => this.roster.session(session)?.sessionKey ?? null,
      isDocument: (doc) =>
        doc === clusterDoc || this.#environmentsEver().some((env) => doc === `env/${env}`),
      counts: (edit) => isEditAuthorized(this.roster, edit),
      onVoid: (edits) => this.late.ofEdits(edits),
      isAdmin: ({ session, doc }) => isAdminSession(this.roster, session, doc.replace('env/', '')),
      projectsOf: ({ session, doc }) => projectsOfSession(this.roster, session, doc),
      onForbidden: ({ session }, [privilege]) => {
        const text = `ignored a configuration change signed as ${operatorName(this.roster, session)}, because only an admin may grant this privilege: ${privilege}`;
        options.onEvent('edit.forbidden', 'alarm', text, { session });
      },
      onAdded: (entries, touched) => this.#onEnvelopes(entries, touched),
      isOwn: (session) => this.#equivocations.isOf(session, self),
      onEquivocation: (mine, isFirst) => this.#equivocations.note(mine, isFirst),
      onSetBack: (gone) => this.#equivocations.setBack(gone),
    });
    const { documents, journal } = this;
    this.snapshots = new Snapshots({ documents, journal, log });
    this.facts = new Facts({ clusterId, self, keys, incarnation, crypto, config });
    this.plans = this.#makePlans(options);
    const { roster, facts, plans } = this;
    const planes = { roster, documents, facts, plans };
    const take = (from: NodeId, push: PushMessage): Rumor => this.#take(from, push);
    this.sync = new Sync({ network, random, crypto, ...planes, clusterId, config, take });
    const parts: LocalWriteParts = {
      ...planes,
      options,
      journal,
      snapshots: this.snapshots,
      sync: this.sync,
      publishSession: (session) => this.#publishSession(session),
    };
    this.edits = new LocalEdits(parts);
    this.keptPlans = new PlanStore(parts);
  }

  /**
   * Loads the stored state at startup, without raising alarms for it again. Only the membership and login records are
   * verified again, because building their indexes requires that; all others were validated before they were written.
   */
  load(): void {
    const { roster, journal } = this;
    const nowMs = this.#nowMs();
    this.late.isSilent = true;
    for (const signed of journal.roster()) roster.accept(signed);
    this.#loadDocuments();
    for (const env of this.#environmentsEver()) this.keptPlans.readBack(env);
    // Treat stored addresses as old enough that any newly published status replaces them, but not so old that they have
    // expired.
    const ageMs = this.#options.config.deadFactRetentionMs / 2;
    for (const signed of journal.addresses())
      this.facts.accept(signed, ageMs, nowMs, (node) => roster.members().has(node));
    this.late.isSilent = false;
  }

  #loadDocuments(): void {
    const { roster, documents, journal } = this;
    const { byDoc, afterGap } = journal.envelopes(
      (payload) => roster.hashOf(payload),
      (session) => roster.session(session) !== null,
    );
    const late: SignedBytes[] = [];
    for (const [doc, all] of byDoc) {
      const { kept: entries, left } = partitionValid(
        all,
        (edit) => isEditAuthorized(roster, edit) !== false,
      );
      late.push(...left.map(({ signed }) => signed));
      const saved = journal.document(doc);
      const hashes = new Set(entries.map(({ hash }) => hash));
      const covers =
        saved !== null && Object.values(saved.heads).every(([, head]) => hashes.has(head));
      this.#loadDocument(doc, entries, covers ? saved : null);
      this.snapshots.set(doc, covers ? entries.length - countOf(saved.heads) : entries.length);
    }
    // Keep the edits that cannot be applied in the waiting buffer. They become usable if peers supply the missing earlier
    // edits, or if a valid edit depends on them.
    documents.accept([...late, ...afterGap]);
  }

  #loadDocument(doc: DocName, entries: readonly Entry[], saved: SavedDocument | null): void {
    const { documents, journal } = this;
    try {
      documents.restore(doc, entries, saved);
    } catch (error) {
      if (saved === null) throw error;
      const detail = `rebuilt from the log: ${String(error)}`;
      journal.note({ name: `document ${doc}`, kind: 'corrupt', setAside: null, detail });
      documents.restore(doc, entries, null);
    }
  }

  /** Returns this host's environment, or '' until its member record is known. */
  homeEnv(): string {
    return this.roster.memberEver(this.#options.self)?.record.env ?? '';
  }

  #environmentsEver(): readonly string[] {
    const registered = registeredEnvironments(this.documents.document(clusterDoc));
    return [...new Set([...this.roster.environments(), ...registered.keys()])];
  }

  tick(nowMs: number): number {
    this.journal.retry(nowMs);
    if (this.#hasUnsavedAddresses) this.#saveAddresses();
    return this.sync.tick(nowMs);
  }

  onMessage(from: NodeId, message: Exclude<Message, { t: 'swim' }>): void {
    this.sync.onMessage(from, message, this.#nowMs());
  }

  mayWrite(session: SessionId, doc: DocName): boolean {
    return mayWrite(this.roster, session, doc);
  }

  /**
   * Returns the records signed so far by a session, login or operator. Its revocation must list them, so that they stay
   * valid.
   */
  knownOf(ended: RevocationSubject): NonNullable<RemovalRecord['knew']> {
    return knownOf(this, ended);
  }

  // ---- Local records ------------------------------------------------------------------------------------------

  /**
   * Adds a membership or login record that was created on this host. `synced` is called once the record is on disk, or
   * immediately if nothing was added.
   */
  addRoster(signed: SignedBytes, synced: (error?: Error) => void = () => {}): RosterOutcome {
    const outcome = this.roster.accept(signed);
    if (outcome.kind !== 'added') {
      synced();
      return outcome;
    }
    const records = this.#saveRoster(outcome.hashes, synced);
    this.#reviewEdits(records);
    this.documents.retry();
    this.plans.retry();
    this.sync.spread({ r: records, e: this.#fresh.splice(0) }, this.#nowMs(), null);
    this.#onRoster();
    return outcome;
  }

  publish(topic: string, value: unknown): void {
    const now = { monotonicMs: this.#nowMs(), wallMs: this.#options.ports.clock.wallMs() };
    const fact = this.facts.publish(topic, value, now);
    if (fact === null) return;
    if (fact === 'too-large') {
      // The status is too large to publish, so the previously published value stays in place. Either a plugin has a
      // bug, or the host exceeds a limit of this release.
      this.#options.ports.log.error('fact.too-large', { topic });
      return;
    }
    this.sync.spreadOwn(fact, this.#nowMs());
    this.#options.onChange(changeByFacts([fact]));
    if (topic === 'host') this.#saveAddresses();
  }

  // ---- Remote records -----------------------------------------------------------------------------------------

  #take(from: NodeId, push: PushMessage): Rumor {
    const nowMs = this.#nowMs();
    const isMember = (node: NodeId): boolean => this.roster.members().has(node);
    const { log } = this.#options.ports;
    const added = (push.r ?? []).flatMap((signed) => {
      const outcome = this.roster.accept(signed);
      if (outcome.kind === 'rejected')
        log.warn('replication.roster-rejected', { from, reason: outcome.reason });
      return outcome.kind === 'added' ? outcome.hashes : [];
    });
    const records = this.#saveRoster(added);
    this.#reviewEdits(records);
    if (push.e !== undefined && push.e.length > 0) this.documents.accept(push.e);
    else if (added.length > 0) this.documents.retry();
    const twins = this.#equivocations.of(from);
    if (twins.length > 0) this.sync.push(from, twins);
    const facts = (push.f ?? []).flatMap(([signed, ageMs]) => {
      const fact = this.facts.accept(signed, ageMs, nowMs, isMember);
      return typeof fact === 'string' ? [] : [fact];
    });
    // Notify listeners of host changes first, because plans are validated against the known hosts.
    if (added.length > 0) this.#onRoster();
    if (facts.length > 0) this.#options.onChange(changeByFacts(facts));
    const isNews = added.length > 0 || this.#fresh.length > 0;
    const isHostNews = facts.some(({ record }) => record.topic === 'host');
    if (isHostNews) this.#saveAddresses();
    const plans = this.#takePlans(
      push.p ?? [],
      isNews || (isHostNews && this.plans.refused().length > 0),
    );
    return { r: records, e: this.#fresh.splice(0), f: facts, p: plans };
  }

  /** Rechecks rejected plans. Call this when the hosts or the desired state change. */
  reviewPlans(): void {
    if (this.plans.refused().length > 0) this.#takePlans([], true);
  }

  /**
   * Accepts the signed records that announce plans, and returns the new ones. Also saves any plans that became active
   * because their download finished.
   */
  #takePlans(pointers: readonly SignedBytes[], isRetryDue: boolean): readonly SignedBytes[] {
    const isNews = (outcome: string): boolean =>
      outcome === 'adopted' || outcome === 'waiting-for-blobs';
    const news = pointers.filter((signed) => isNews(this.plans.accept(signed)));
    if (isRetryDue) this.plans.retry();
    this.keptPlans.keepAdopted();
    return news;
  }

  #makePlans(options: ReplicaOptions): Plans {
    const { ports, config } = options;
    return new Plans({
      ...options,
      crypto: ports.crypto,
      blobBytesMax: config.planBlobBytesMax,
      sessionKey: (session) => this.roster.session(session)?.sessionKey ?? null,
      counts: (session, env, hash) => {
        const counts = isPlanAuthorized(this.roster, session, env, hash);
        if (counts === false) this.late.ofOther(session, 'a plan');
        return counts;
      },
      isAdmin: (session, env) => isAdminSession(this.roster, session, env),
      isLimited: (session, env) => projectsOfSession(this.roster, session, `env/${env}`).length > 0,
      isMemberOf: (node, env) => this.roster.members().get(node)?.record.env === env,
      isOtherEnv: (env) => !['', env].includes(this.homeEnv()),
      compute: (inputs) => options.computePlan(inputs),
      approved: (env) => approvalsIn(this, env).at(-1),
      levelOf: (env) => levelOfEnv(this.documents, env),
      rulesOf: (env) => sharedRules(this.documents.document(`env/${env}`)),
      hasHeads: (heads) => this.documents.hasHeads(heads),
      nowMs: () => this.#nowMs(),
    });
  }

  #onRoster(): void {
    this.#options.onChange('roster');
    const quarantined = this.roster.quarantined().map((entry) => entry.node);
    const isNews = quarantined.some((node) => !this.#quarantined.has(node));
    this.#quarantined = new Set(quarantined);
    if (!isNews) return;
    const { text, details } = describeExcluded(this.roster.quarantined());
    this.#options.onEvent('member.quarantined', 'alarm', text, details);
  }

  /** Handles newly received revocations by reverting any edits that were signed after them. */
  #reviewEdits(added: readonly SignedBytes[]): void {
    this.late.ofRecords(added);
    const isEnded = revokedBy(this.roster, added);
    if (isEnded === null) return;
    for (const doc of this.documents.review(isEnded))
      this.#options.onChange('document', undefined, doc);
  }

  #onEnvelopes(
    entries: readonly Entry[],
    touched: ReadonlyMap<DocName, ReadonlySet<Container>>,
  ): void {
    this.#fresh.push(...entries);
    const { log } = this.#options.ports;
    for (const entry of entries) {
      const warn = warnOnFailure(log, 'replication.not-saved', { hash: entry.hash });
      this.journal.appendEnvelope(entry, warn);
    }
    this.snapshots.note(entries);
    for (const [doc, containers] of touched) this.#options.onChange('document', containers, doc);
  }

  /**
   * Persists membership and login records. Writes complete in order, so the callback for the last record covers all of
   * them.
   */
  #saveRoster(
    hashes: readonly Hash[],
    synced: (error?: Error) => void = () => {},
  ): readonly SignedBytes[] {
    const records = hashes.flatMap((hash) => this.roster.records().get(hash) ?? []);
    for (const signed of records) {
      this.journal.appendRoster(signed, (error) => {
        warnOnFailure(this.#options.ports.log, 'replication.roster-not-saved')(error);
        if (signed === records.at(-1)) synced(error);
      });
    }
    return records;
  }

  /** The file lists every host, and every host reports each new plan, so a large cluster limits the rate of writes. */
  #saveAddresses(): void {
    this.#hasUnsavedAddresses = this.sync.isLarge && this.#nowMs() < this.#addressesDueMs;
    if (this.#hasUnsavedAddresses) return;
    this.#addressesDueMs = this.#nowMs() + this.#options.config.syncIntervalMs;
    const facts = this.facts.all(hostTopic, this.#nowMs());
    // A host's progress changes several times in every deployment, and is of no use after a restart.
    const text = JSON.stringify(
      facts.map(({ value, run }) => ({ ...value, run, plan: 0, isBusy: 0 })),
    );
    if (text === this.#savedAddresses) return;
    this.#savedAddresses = text;
    const signed = facts.flatMap(({ owner }) => this.facts.stored(owner, 'host')?.signed ?? []);
    this.journal.writeAddresses(signed, (error) => {
      if (error !== undefined) this.#savedAddresses = '';
      warnOnFailure(this.#options.ports.log, 'replication.addresses-not-saved')(error);
    });
  }

  /**
   * Starts replicating a login session when it first signs something; until then it exists only in memory. Returns the
   * records to send along, or null if the limit on membership and login records has been reached.
   */
  #publishSession(session: SessionId): readonly SignedBytes[] | null {
    const quiet = this.roster.quietSession(session);
    if (quiet === null) return [];
    const outcome = this.roster.accept(quiet.signed);
    return outcome.kind === 'added' ? this.#saveRoster(outcome.hashes) : null;
  }

  #nowMs(): number {
    return this.#options.ports.clock.monotonicMs();
  }
}

function changeByFacts(facts: readonly StoredFact[]): 'facts' | 'reports' {
  return facts.every(({ isOnlyReport }) => isOnlyReport) ? 'reports' : 'facts';
}
