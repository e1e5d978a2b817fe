/**
 * An in-memory NodeApi for testing operations. The document, views, plans and diffs are real, while hosts, facts and
 * replication state are set by the test. It uses no network, disk or signatures.
 */
import { directCalls } from '../../../daemon/base/plugin-calls.ts';
import { TrellisDocument } from '../../../crdt/document/document.ts';
import { hex } from '../../../crdt/ids.ts';
import type { ClusterId, Hash, HostId, NodeId, ObjectId, SessionId } from '../../../crdt/ids.ts';
import type { LeafSource } from '../../../crdt/document/leaf-source.ts';
import type { LeafReader } from '../../../crdt/document/leaves.ts';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { isOnline, type EnvView, type HostView } from '../../../crdt/model.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import type { ClusterError } from '../../../daemon/base/errors.ts';
import type { Display } from '../../../daemon/trust/displays.ts';
import type { LeaseApi } from '../../../daemon/exclusive/api.ts';
import type {
  CommittedPlan,
  ConflictEntry,
  EditSession,
  EventEntry,
  Exclusion,
  FactEntry,
  RemovedHost,
  ChangeBy,
  NodeApi,
  EditHistoryReader,
  PastEdit,
  HypotheticalCluster,
} from '../../../daemon/node-api.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import { rolloutsAfter } from '../../../daemon/plan/rollout/rollout-records.ts';
import { decidedInputs } from '../../../daemon/plan/inputs.ts';
import type { Grant, Holder } from '../../../daemon/plan/leases/leases.ts';
import { storageFilesOf } from '../../../daemon/exclusive/storage-facts.ts';
import type { Blobs } from '../../../plugins/api.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import type {
  Operation,
  OperationContext,
  StreamIo,
} from '../../../daemon/operations/operation.ts';

import { assertDescribed, assertMessageDescribed } from '../api/openapi-assertions.ts';
import type { Problem } from '../../../daemon/base/problem.ts';
import { publishedFact } from '../../../daemon/member/current-facts.ts';
import { readFact, type Topic } from '../../../crdt/facts/topic.ts';
import { Timers } from '../../../plugins/timers.ts';
import type { Call } from '../../../daemon/commands/call.ts';

export const session: EditSession = {
  id: '5e'.repeat(16) as SessionId,
  operator: 'ada',
  expiresAtWallMs: Number.MAX_SAFE_INTEGER,
};

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

export class FakeNode implements NodeApi {
  pluginCalls = directCalls;
  readonly clusterId = 'c1'.repeat(16) as ClusterId;
  readonly clusterName = 'shop';
  readonly env = 'prod';
  readonly homeEnv = 'prod';
  readonly self: { readonly node: NodeId; readonly host: HostId };
  readonly doc = new TrellisDocument(null);
  #cached: { key: string; view: EnvView } | undefined;
  readonly hostList: Mutable<HostView>[];
  readonly formerList: RemovedHost[] = [];
  readonly factList = new Map<string, FactEntry>();
  readonly eventList: EventEntry[] = [];
  readonly conflictList: ConflictEntry[] = [];
  excluded: Exclusion | null = null;
  returnedHosts: readonly string[] = [];
  readonly historyList: PastEdit[] = [];
  readonly #writes = new Map<Hash, ReturnType<EditHistoryReader['writes']>>();
  /** Lists past edits without the previous values, because the fake node stores no signed changes. */
  readonly past: EditHistoryReader = {
    edits: () => this.historyList,
    edit: (hash) => this.historyList.find((edit) => edit.hash === hash) ?? null,
    operatorOf: () => session.operator,
    isBySignOn: () => false,
    writes: ({ hash }) => this.#writes.get(hash) ?? [],
    changes: () => [],
  };
  readonly changeList: ChangeBy[] = [];
  readonly applied = new Map<string, Hash>();
  readonly created: { source: string; objects: ObjectId[] }[] = [];
  /** The IDs of the conflicts that edits have resolved. */
  readonly picked: string[] = [];
  /** Hosts that have not received the newest edit yet. */
  missing: HostId[] = [];
  committed: CommittedPlan | null = null;
  readonly holders = new Map<string, Holder>();
  /** If set, the next edit fails with this error. */
  refusal: ClusterError | null = null;
  readonly #listeners = new Set<() => void>();

  constructor(names: readonly string[]) {
    this.hostList = names.map((name, i) => createHostView(name, i));
    const [first] = this.hostList;
    if (first === undefined) throw new Error('a fake node needs a host');
    this.self = { node: first.node, host: first.id };
    for (const host of this.hostList) this.setHostFact(host.name, {});
    // Set the feature level, as `trellis init` does.
    this.doc.edit(session.id, 'level', [levelPut(knownLevel)]);
  }

  at(env: string): NodeApi {
    if (env !== this.env) throw new Error('a fake node has one environment; use a PageWorld');
    return this;
  }

  environments(): readonly string[] {
    return [this.env];
  }

  chain(): readonly string[] {
    return [];
  }

  hosts(view?: Pick<EnvView, 'hosts'>): readonly HostView[] {
    return this.allHosts(view).filter(({ env }) => env === this.env);
  }

  accessProblems(): readonly Problem[] {
    return [];
  }

  operatorPrivileges(): ReturnType<NodeApi['operatorPrivileges']> {
    return [];
  }

  approvals(): ReturnType<NodeApi['approvals']> {
    return { round: 1, requests: [], operators: [session.operator], edits: [] };
  }

  changesBy(): readonly ChangeBy[] {
    return this.changeList;
  }

  host(name: string): Mutable<HostView> {
    const found = this.hostList.find((host) => host.name === name);
    if (found === undefined) throw new Error(`no host ${name}`);
    return found;
  }

  setFact(topic: string, host: string, value: unknown, ageMs = 0): void {
    const owner = this.host(host).node;
    this.factList.set(`${topic} ${owner}`, {
      owner,
      topic,
      value: readFact(topic as Topic, value),
      ageMs,
    });
    this.changed();
  }

  setHostFact(host: string, changes: Partial<HostFact>): void {
    const fact: HostFact = {
      v: 1,
      level: knownLevel,
      name: host,
      version: '0.1.0',
      addresses: [this.host(host).address ?? ''],
      advertise: this.host(host).address ?? '',
      peerPort: 7440,
      apiPort: 8443,
      isReady: true,
      isLeaving: false,
      isDraining: false,
      bootId: 'b',
      engine: 'ok',
      plan: this.committed?.pointerHash ?? null,
      isBusy: false,
      ...changes,
    };
    this.setFact('host', host, fact);
  }

  /** Replaces the instances that a host reports. Instance names have the form '<service>-<slot>'. */
  setInstances(
    host: string,
    instances: readonly (Partial<InstanceFact> & { instance: string })[],
    atMs = 61_000,
  ): void {
    const facts = instances.map((given): InstanceFact => {
      const [service = '', slot = ''] = given.instance.split(/-(.*)/s);
      return {
        service,
        serviceId: '' as never,
        slot,
        containerId: `id-${given.instance}`,
        address: '10.1.0.2',
        state: 'running',
        health: 'none',
        image: 'demo/site:1',
        spec: 's',
        ports: [],
        sinceMs: 1_000,
        restarts: 0,
        ...given,
      };
    });
    // By default, every instance has been running for one minute.
    this.setFact('docker', host, { engine: { state: 'ok' }, instances: facts, atMs });
  }

  /** Makes every host report its planned instances as running and healthy. */
  runEverything(): void {
    for (const host of this.hostList) {
      const here = this.effectivePlacements().filter((placement) => placement.host === host.id);
      const enabled = here.filter(
        ({ serviceName }) => this.envView().services.get(serviceName)?.isEnabled,
      );
      this.setInstances(
        host.name,
        enabled.map(({ serviceName, slot }) => ({ instance: `${serviceName}-${slot}` })),
      );
      this.setHostFact(host.name, {});
    }
  }

  changed(): void {
    for (const listener of this.#listeners) listener();
  }

  exclusion(): Exclusion | null {
    return this.excluded;
  }

  returned(): readonly string[] {
    return this.returnedHosts;
  }

  envView(): EnvView {
    const key = `${this.env} ${this.doc.heads().join()}`;
    if (this.#cached?.key !== key) this.#cached = { key, view: buildEnvView(this.env, this.doc) };
    return this.#cached.view;
  }

  allHosts({ hosts }: Pick<EnvView, 'hosts'> = this.envView()): readonly HostView[] {
    return this.hostList.map((host) => {
      const settings = hosts.get(host.id);
      const given = new Set(host.roles);
      for (const [role, has] of Object.entries(settings?.roles ?? {})) {
        if (has) given.add(role);
        else given.delete(role);
      }
      return {
        ...host,
        name: settings?.name ?? host.name,
        roles: [...given].toSorted(),
        meta: { ...host.meta, ...settings?.meta },
        isDrained: settings?.isDrained ?? false,
      };
    });
  }

  formerHosts(): readonly RemovedHost[] {
    return this.formerList;
  }

  members(): ReturnType<NodeApi['members']> {
    return this.hostList.map(({ node, id, liveness }) => ({
      node,
      host: id,
      liveness,
      lastSeenMs: 5,
      isConnected: true,
      isSelf: id === this.self.host,
    }));
  }

  facts<Fact>(topic: Topic<Fact>): readonly FactEntry<Fact>[] {
    return [...this.factList.values()].flatMap(
      (entry) => (entry.topic === topic && this.fact(topic, entry.owner)) || [],
    );
  }

  fact<Fact>(topic: Topic<Fact>, owner: NodeId): FactEntry<Fact> | null {
    const entry = this.factList.get(`${topic} ${owner}`) as FactEntry<Fact> | undefined;
    return entry === undefined || entry.value === null ? null : entry;
  }

  publishFact(): void {}

  reader(): LeafSource {
    return this.doc;
  }

  readerAtLastApply(_doc: string, source: string): LeafReader | null {
    const hash = this.applied.get(source);
    return hash === undefined ? null : this.doc.readerAt(hash);
  }

  createdTogether(_doc: string, source: string): ReturnType<NodeApi['createdTogether']> {
    return this.created.filter((one) => one.source === source).map(({ objects }) => objects);
  }

  edit(...[who, doc, edit, done]: Parameters<NodeApi['edit']>): void {
    if (this.refusal !== null) {
      done(this.refusal);
      this.refusal = null;
      return;
    }
    this.picked.push(...(edit.picks ?? []));
    const made = this.doc.edit(who.id, edit.message, edit.puts);
    const hash = made === null ? null : (this.doc.heads()[0] as Hash);
    if (edit.source !== undefined && hash !== null) {
      const objects = edit.puts.filter(({ pointer }) => pointer === '/kind');
      this.applied.set(edit.source, hash);
      this.created.push({
        source: edit.source,
        objects: objects.map(({ object }) => object as ObjectId),
      });
    }
    if (hash !== null) {
      const { message } = edit;
      this.#writes.set(hash, edit.puts);
      this.historyList.unshift({
        hash,
        doc,
        session: who.id,
        seq: this.historyList.length + 1,
        opCount: edit.puts.length,
        atWallMs: 0,
        message,
      });
    }
    done({ hash, changed: made?.changed ?? 0 });
    this.changed();
  }

  tryEdit(...[, , edit]: Parameters<NodeApi['tryEdit']>): ReturnType<NodeApi['tryEdit']> {
    return this.refusal ?? { hash: null, changed: this.doc.differing(edit.puts).length };
  }

  spread(hash: Hash): ReturnType<NodeApi['spread']> {
    const have = this.hostList.map(({ id }) => id).filter((id) => !this.missing.includes(id));
    return { hash, have, missing: this.missing };
  }

  conflicts(): readonly ConflictEntry[] {
    return this.conflictList;
  }

  planInputs(
    { view, without }: HypotheticalCluster = { view: this.envView(), without: null },
  ): PlanInputs {
    const hosts = this.hosts(view).filter(({ id }) => id !== without);
    const decided = decidedInputs(view, this.committed?.inputs ?? null, (bytes) =>
      systemCrypto.sha256(bytes),
    );
    const { services, storage, images = [], ...others } = decided;
    const changes = rolloutsAfter(decided, this.committed?.inputs ?? null, {
      sha256: (bytes) => systemCrypto.sha256(bytes),
      number: (this.committed?.pointer.seq ?? 0) + 1,
      isServing: () => true,
    });
    return {
      v: 1,
      env: this.env,
      ...others,
      roles: [...view.roles.values()],
      services,
      ...(images.length === 0 ? {} : { images }),
      ...(storage === undefined ? {} : { storage, files: storageFilesOf(this, storage, hosts) }),
      hosts: hosts
        .filter((host) => host.liveness !== 'left')
        .map(({ id, name, roles, meta, liveness, isDrained, level, processors }) => ({
          id,
          name,
          roles,
          meta,
          isAlive: liveness === 'alive',
          isDrained,
          cpu: 4,
          memoryBytes: 8 << 30,
          ...(level === undefined ? {} : { level }),
          ...(processors === undefined ? {} : { processors }),
        })),
      numbers: [...view.numbers].toSorted(([a], [b]) => (a < b ? -1 : 1)),
      previous: this.committed?.plan.placements ?? [],
      ...(changes.length === 0 ? {} : { changes }),
    };
  }

  /** Marks every rollout as done, as the holder of the planner lease would in a follow-up plan. */
  completeChanges(): void {
    const { committed } = this;
    if (committed === null) return;
    const changes = (committed.inputs.changes ?? []).map((one) => ({
      ...one,
      isDone: true as const,
    }));
    this.committed = { ...committed, inputs: { ...committed.inputs, changes } };
  }

  committedPlan(): CommittedPlan | null {
    return this.committed;
  }

  isBehind(): boolean {
    return false;
  }

  commitPlan(...[who, proposal, done]: Parameters<NodeApi['commitPlan']>): void {
    const seq = (this.committed?.pointer.seq ?? 0) + 1;
    const pointerHash = hex(systemCrypto.sha256(new Uint8Array([seq]))) as Hash;
    const { inputHash } = proposal.plan;
    this.committed = {
      pointer: {
        env: this.env,
        planEpoch: 0,
        seq,
        inputHash,
        inputBlob: inputHash,
        blob: inputHash,
        author: { session: who?.id ?? session.id },
        after: this.committed?.pointerHash ?? '',
        past: [],
        decided: null,
        heads: {},
      },
      pointerHash,
      ...proposal,
      isAccepted: true,
    };
    done({ pointerHash });
    this.changed();
  }

  effectivePlacements(): readonly Placement[] {
    return this.committed?.plan.placements ?? [];
  }

  leaseInputs(): PlanInputs | null {
    const { committed } = this;
    if (committed === null) return null;
    return { ...committed.inputs, previous: committed.plan.placements };
  }

  leaseHolders(): ReadonlyMap<string, Holder> {
    return this.holders;
  }

  leaseGrants(): ReadonlyMap<string, Grant> | null {
    return null;
  }

  events(): readonly EventEntry[] {
    return this.eventList;
  }

  emit(event: Parameters<NodeApi['emit']>[0]): void {
    this.eventList.push({
      ...event,
      host: this.self.host,
      seq: this.eventList.length + 1,
      atWallMs: 0,
    });
    this.changed();
  }

  signAsHost(): never {
    throw new Error('this node has no key');
  }

  damages(): ReturnType<NodeApi['damages']> {
    return [];
  }

  onChange(handle: () => void): () => void {
    this.#listeners.add(handle);
    return () => void this.#listeners.delete(handle);
  }
}

function createHostView(name: string, i: number): Mutable<HostView> {
  const digit = (i + 1).toString(16);
  return {
    id: digit.repeat(32) as HostId,
    node: digit.repeat(64) as NodeId,
    name,
    env: 'prod',
    roles: [],
    meta: {},
    liveness: 'alive',
    isDrained: false,
    capacity: { cpu: 4, memoryBytes: 8 << 30 },
    address: `10.0.0.${i + 1}`,
    level: knownLevel,
  };
}

export interface RunOptions {
  readonly blobs?: Partial<Blobs>;
  readonly display?: Display;
  readonly node?: NodeApi | null;
  /** The caller's session. Defaults to the exported `session`. */
  readonly session?: EditSession;
  readonly runtime?: Partial<ContainerRuntime>;
  readonly leases?: LeaseApi;
  readonly isLoggedOut?: boolean;
  readonly remote?: (host: HostId, call: Call, io?: StreamIo) => Promise<unknown>;
  /** By default, every online host responds with the facts that the test has set. */
  readonly askFact?: OperationContext['askFact'];
  readonly io?: StreamIo;
  readonly signal?: AbortSignal;
  readonly clock?: Clock;
  readonly onProgress?: (text: string) => void;
}

/**
 * Runs the operation '<group>/<command>' as the bus would. Validates the parameters, and asserts that the response
 * matches the API description.
 */
export async function runOperation(
  operations: readonly Operation[],
  name: string,
  given: unknown,
  options: RunOptions,
): Promise<unknown> {
  const operation = operations.find(({ group, command }) => `${group}/${command}` === name);
  if (operation === undefined) throw new Error(`no operation ${name}`);
  const context = createContext(options);
  const parsed = operation.params.parse(given);
  // Skip the response check, because the test fakes the responses of other hosts.
  if (options.remote !== undefined) return operation.run(context, parsed);
  const io = context.io === null ? null : describedIo(name, context.io);
  const answer = await operation.run({ ...context, io }, parsed);
  assertDescribed(name, answer);
  return answer;
}

function describedIo(name: string, io: StreamIo): StreamIo {
  const send = (message: unknown): Promise<void> => {
    assertMessageDescribed(name, message);
    return io.send(message);
  };
  return { input: io.input, send };
}

/** Default runtime methods that return no image information, for tests that do not depend on it. */
const defaultRuntime: Partial<ContainerRuntime> = {
  atRegistry: () => Promise.resolve(null),
  imagePlatform: () => Promise.resolve(null),
  imageHealth: () => Promise.resolve(null),
};

function createContext(options: RunOptions): OperationContext {
  const silent = () => undefined;
  return {
    node: options.node ?? null,
    at: () => createContext(options),
    detach: (work) => work(createContext(options)),
    may: () => options.isLoggedOut !== true,
    caller: {
      via: 'socket',
      session: options.isLoggedOut === true ? null : (options.session ?? session),
      ...(options.display === undefined ? {} : { display: options.display }),
    },
    clock: options.clock ?? {
      monotonicMs: () => performance.now(),
      wallMs: () => Date.now(),
      setTimer: (delayMs, fire) => {
        const timer = setTimeout(fire, delayMs);
        return { cancel: () => clearTimeout(timer) };
      },
    },
    log: { debug: silent, info: silent, warn: silent, error: silent },
    signal: options.signal ?? new AbortController().signal,
    progress: (text) => options.onProgress?.(text),
    io: options.io ?? null,
    runtime:
      options.runtime === undefined
        ? null
        : ({ ...defaultRuntime, ...options.runtime } as ContainerRuntime),
    blobs: (options.blobs ?? {}) as Blobs,
    leases: options.leases ?? null,
    askFact:
      options.askFact ??
      (async (host, topic) =>
        isOnline(host) && options.node != null
          ? publishedFact(options.node, host.node, topic)
          : null),
    remote: (options.remote ??
      (() =>
        Promise.reject(new Error('no other host answers here')))) as OperationContext['remote'],
    get timers() {
      return new Timers(this.clock);
    },
  };
}
