/** Implements the part of `NodeApi` that covers one environment, whether or not this host belongs to it. */
import { clusterDoc } from '../../../crdt/environments.ts';
import type { NodeId } from '../../../crdt/ids.ts';
import { storageFilesOf } from '../../exclusive/storage-facts.ts';
import { hostNames } from '../host-names.ts';
import type { DocName, NodeApi, FactEntry } from '../../node-api.ts';
import { isDataKnown } from '../../plan/data/volume-data.ts';
import type { PlanningLeases } from '../../plan/leases/planning-leases.ts';
import type { PlanningOptions } from '../../plan/planning-options.ts';
import type { Planning } from '../../plan/planning.ts';
import { operatorPrivileges } from '../../replication/access/operator-privileges.ts';
import { changesBy } from '../../replication/changes-by.ts';
import { eventsTopic, type EventLog } from '../../replication/event-log.ts';
import { createdTogether, listConflicts, readerOfPromotions } from '../../replication/history.ts';
import type { KnownHosts } from '../../replication/known-hosts.ts';
import { PastEdits } from '../../replication/past-edits.ts';
import { approvalState } from '../../replication/plans/approvals.ts';
import type { Replica } from '../../replication/replica.ts';
import { spreadOf } from '../../replication/replication-progress.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { replicaReportsOf } from '../../exclusive/replica-reports.ts';
import { derived } from '../../../crdt/memoized.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

export interface NodeParts {
  readonly replica: Replica;
  readonly hostList: KnownHosts;
  readonly eventLog: EventLog;
  readonly level: number;
  readonly pluginCalls: NodeApi['pluginCalls'];
  nowMs(): number;
}

export abstract class EnvNode {
  abstract readonly env: string;
  abstract readonly self: NodeApi['self'];
  protected abstract readonly parts: NodeParts;
  protected abstract readonly planning: Planning;
  protected abstract readonly leases: PlanningLeases;
  #past: PastEdits | null = null;
  readonly #ofEnv = derived(
    (_all: readonly FactEntry[]) => [this.hosts()],
    (all) => all.filter(({ owner }) => this.#has(owner)),
  );

  get homeEnv(): string {
    return this.parts.replica.homeEnv();
  }

  get pluginCalls(): NodeApi['pluginCalls'] {
    return this.parts.pluginCalls;
  }

  get clusterName(): string {
    return this.parts.replica.roster.authority()?.name ?? '';
  }

  get past(): PastEdits {
    return (this.#past ??= new PastEdits(this.parts.replica, () => this.#docs()));
  }

  environments: NodeApi['environments'] = () => this.parts.hostList.environments().names;
  chain: NodeApi['chain'] = () => this.parts.hostList.environments().chain;
  envView: NodeApi['envView'] = () => this.parts.hostList.envView(this.env);
  hosts: NodeApi['hosts'] = () => this.parts.hostList.views(this.env);
  allHosts: NodeApi['allHosts'] = () =>
    this.environments().flatMap((env) => this.parts.hostList.views(env));
  formerHosts: NodeApi['formerHosts'] = () => this.parts.hostList.former(this.env);
  members: NodeApi['members'] = () => this.parts.hostList.members(this.env);
  facts: NodeApi['facts'] = <Fact>(topic: Topic<Fact>) =>
    this.#ofEnv(
      this.parts.replica.facts.all(topic, this.parts.nowMs()),
    ) as readonly FactEntry<Fact>[];
  fact: NodeApi['fact'] = (topic, owner) =>
    this.parts.replica.facts.get(topic, owner, this.parts.nowMs());
  publishFact: NodeApi['publishFact'] = (topic, value) => this.parts.replica.publish(topic, value);

  reader: NodeApi['reader'] = (doc) => this.parts.replica.documents.document(doc);
  readerAtLastApply: NodeApi['readerAtLastApply'] = (doc, source) =>
    this.parts.replica.documents.lastApply(doc, source) ??
    readerOfPromotions(this.parts.replica, doc, { view: this.envView(), source });
  createdTogether: NodeApi['createdTogether'] = (doc, source) =>
    createdTogether(this.parts.replica, doc, source);
  edit: NodeApi['edit'] = (session, doc, edit, done) =>
    this.parts.replica.edits.make(session, doc, edit, done);
  tryEdit: NodeApi['tryEdit'] = (...given) => this.parts.replica.edits.dryRun(...given);
  spread: NodeApi['spread'] = (hash) =>
    spreadOf(this.parts.replica, this.members(), hash, this.parts.nowMs());
  conflicts: NodeApi['conflicts'] = () => {
    const names = hostNames(this);
    return listConflicts(this.parts.replica, this.#docs(), (host) => names.get(host) ?? host);
  };
  operatorPrivileges: NodeApi['operatorPrivileges'] = () =>
    operatorPrivileges(this.parts.replica, this.envView());
  changesBy: NodeApi['changesBy'] = (isMeant) => changesBy(this.parts.replica.documents, isMeant);

  planInputs: NodeApi['planInputs'] = (supposed) => {
    if (supposed === undefined) return this.planning.inputs();
    const hosts = this.parts.hostList.viewsIf(this.env, supposed);
    return this.planning.inputsOf(supposed.view, hosts, supposed.keepsConfiguration);
  };
  approvals: NodeApi['approvals'] = () =>
    approvalState(this.parts.replica, this.env, this.committedPlan()?.inputs.approval);
  committedPlan: NodeApi['committedPlan'] = () =>
    this.parts.replica.plans.current(this.env)?.committed ?? null;
  isBehind: NodeApi['isBehind'] = () => {
    const { plans } = this.parts.replica;
    return plans.isBehind(this.env) || plans.needs(this.env) > this.parts.level;
  };
  commitPlan: NodeApi['commitPlan'] = (session, proposal, done) =>
    this.parts.replica.keptPlans.commit(session, this.env, proposal, done);
  effectivePlacements: NodeApi['effectivePlacements'] = () => this.planning.effective();

  leaseInputs: NodeApi['leaseInputs'] = () => this.planning.leases.inputs();
  leaseHolders: NodeApi['leaseHolders'] = () => this.leases.holders();
  leaseGrants: NodeApi['leaseGrants'] = () => this.leases.grants();

  events: NodeApi['events'] = () => {
    const { eventLog, replica } = this.parts;
    const all = eventLog.all(
      this.facts(eventsTopic),
      (owner) => replica.roster.memberEver(owner)?.host ?? null,
    );
    return this.#has(this.self.node) ? all : all.filter(({ host }) => host !== this.self.host);
  };

  protected planningSources() {
    return {
      env: () => this.env,
      envView: () => this.envView(),
      hosts: () => this.hosts(),
      committed: () => this.committedPlan(),
      facts: () => this.facts(instancesTopic),
      factsOf: (topic) => this.facts(topic),
      factOf: (topic, owner) => this.fact(topic, owner),
      filesOf: (storage, members) => storageFilesOf(this, storage, members),
      replicaReports: (members) => replicaReportsOf(this, members),
      isDataKnown: (members) => isDataKnown(this, members),
      leases: this.leases,
    } satisfies Partial<PlanningOptions>;
  }

  #docs(): readonly DocName[] {
    return [clusterDoc, `env/${this.env}`];
  }

  #has(node: NodeId): boolean {
    return (this.parts.replica.roster.memberEver(node)?.record.env ?? '') === this.env;
  }
}
