/** Keeps this host's forks: their records, their isolation, and their removal when they expire or production needs the host. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { FactOf } from '../../../crdt/facts/topic.ts';
import { recordOf, type Parsed } from '../../../crdt/shapes.ts';
import { serviceKey } from '../../../crdt/projects/ownership.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { storageLease } from '../../../daemon/exclusive/storage-facts.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import type { DesiredInstance, DesiredView, PluginKey } from '../../api.ts';
import { announce } from '../../notifications/service.ts';
import { bridgeNameOf } from '../../shared/bridge.ts';
import { forkDirectories } from '../../storage/service.ts';
import { forkShape, forksTopic, verificationShape } from '../fact.ts';
import type { ForkInfo, ForkReport, Verification } from '../fact.ts';
import { previewedBy } from '../preview-names.ts';
import { sitesOf } from '../rows.ts';
import { maySiteServe, relayKey } from '../service.ts';
import { isolate, isolationRules, removeIsolation } from './isolation.ts';
import { Relays } from './relays.ts';
import { servicesOf } from './render.ts';
import * as resources from './resources.ts';
import { identityOf, Sandbox } from './sandbox.ts';
import { stateOf } from './state-of.ts';

export const forksKey: PluginKey<Forks> = 'host-forks';

const checkEveryMs = 1_000;
/** Reloading a firewall can remove the rules. */
const isolateEveryMs = 15_000;
const noticeMs = 3_600_000;

const recordShape = z.object({
  ...forkShape.shape,
  directory: z.string().nullable(),
  /** Null until its data is complete. */
  wanted: z.array(z.custom<DesiredInstance>()).nullable(),
});

type ForkRecord = Parsed<typeof recordShape>;

const stateShape = z.object({
  forks: z.array(recordShape),
  verifications: recordOf(verificationShape),
});

const forksState = defineState({
  name: 'forks.json',
  shape: stateShape,
  empty: { forks: [], verifications: {} },
  ifDamaged: {
    report:
      'earlier forks stay until you remove their containers (trellis-fork…) and directories (fork-…)',
  },
});

export interface Fork {
  record: ForkRecord;
  sandbox: Sandbox | null;
  readonly relays: Relays;
  /** Aborted with the reason once the fork is to be removed. */
  readonly ended: AbortController;
  /** The work that fills its directory. */
  preparing: Promise<unknown>;
  wasPrimary: boolean;
  /** The error that was logged last. */
  fault?: string;
}

export class Forks {
  readonly context: HostContext;
  readonly #node: NodeApi;
  readonly #file: StateFile<Parsed<typeof stateShape>>;
  readonly #forks = new Map<string, Fork>();
  readonly #inTurn = oneAtATime();
  #removed: readonly (ForkReport & { readonly atMs: number })[] = [];
  #failedPreviews: FactOf<typeof forksTopic>['failedPreviews'] = [];
  #isolated = { rules: '', atMs: 0 };
  #stopChecks: (() => void) | null = null;
  #hasPublished = false;
  /** The desired state of production on this host. */
  view: DesiredView | null = null;

  constructor(context: HostContext) {
    [this.context, this.#node] = [context, context.member.node];
    this.#file = new StateFile(forksState, context.statePlace('forks'));
  }

  get all(): readonly Fork[] {
    return [...this.#forks.values()];
  }

  markerOf({ id }: Pick<ForkInfo, 'id'>): string {
    return join(this.context.runDir, 'forks', id);
  }

  /** Continues the forks that have survived a restart of the daemon, and ends those that a command was waiting for. */
  start(): void {
    // Other hosts may have missed the removal of the last fork.
    this.#hasPublished = existsSync(this.#file.path);
    for (const record of this.#file.now.forks) {
      const fork = this.#track(record);
      const isKept = record.wanted !== null && ['manual', 'preview'].includes(record.purpose);
      if (!isKept) fork.ended.abort(new Error('its daemon has restarted'));
      else if (!existsSync(this.markerOf(record))) this.#evict(fork, 'its host has rebooted');
    }
    this.publish();
  }

  async stop(): Promise<void> {
    for (const { sandbox, relays } of this.all) {
      await relays.keep(new Map(), new Set());
      await sandbox?.stop();
    }
  }

  async purge(): Promise<void> {
    for (const fork of this.all) await this.remove(fork, 'its host has left the cluster');
    await this.#file.remove();
  }

  /** Records a fork before anything is created for it. */
  /** The caller must save the fork with `update` before it creates anything for it. */
  add(info: ForkInfo): Fork {
    const fork = this.#track({ ...info, directory: null, wanted: null });
    this.#removed = this.#removed.filter(({ name }) => name !== info.name);
    return fork;
  }

  #track(record: ForkRecord): Fork {
    const relays = new Relays((address) => this.#members().includes(address));
    const parts = {
      sandbox: null,
      relays,
      ended: new AbortController(),
      preparing: Promise.resolve(),
    };
    const fork: Fork = { record, ...parts, wasPrimary: this.#isPrimary(record) };
    this.#forks.set(record.id, fork);
    this.#stopChecks ??= this.context.timers.loop(checkEveryMs, () => this.#check());
    return fork;
  }

  async update(fork: Fork, changes: Partial<ForkRecord>): Promise<void> {
    fork.record = { ...fork.record, ...changes };
    await this.#save();
    if (changes.wanted !== undefined) await this.#inTurn(() => this.#run(fork));
  }

  async #save(): Promise<void> {
    await this.#file.save({ forks: this.all.map(({ record }) => record) });
    this.publish();
  }

  async #run(fork: Fork): Promise<void> {
    fork.ended.signal.throwIfAborted();
    await this.#isolate();
    (await this.#sandboxOf(fork)).run(fork.record.wanted ?? []);
    await this.#keepRelays(fork);
  }

  async #sandboxOf(fork: Fork): Promise<Sandbox> {
    const onChange = (): void => {
      this.publish();
      this.context.timers.once(() => resources.lowerPriority(this.#node.self.host));
    };
    const directory = fork.record.directory ?? '';
    return (fork.sandbox ??= await Sandbox.open(this.context, fork.record, {
      directory,
      onChange,
    }));
  }

  /** Removes a fork with everything that it has. If that fails, it is tried again every second. */
  async remove(fork: Fork, reason: string): Promise<void> {
    fork.ended.abort(new Error(reason));
    await Promise.allSettled([fork.preparing]);
    await this.#inTurn(async () => {
      const { id, wanted, directory } = fork.record;
      if (!this.#forks.has(id)) return;
      await fork.relays.keep(new Map(), new Set());
      if (wanted !== null)
        await (await this.#sandboxOf(fork)).destroy().finally(() => (fork.sandbox = null));
      if (directory !== null) await forkDirectories.remove(directory);
      await rm(this.markerOf({ id }), { recursive: true, force: true });
      this.#forks.delete(id);
      if (this.#forks.size === 0) await this.#tidyHost();
      await this.#save();
    });
  }

  async #tidyHost(): Promise<void> {
    this.#isolated = { rules: '', atMs: 0 };
    await removeIsolation(this.#node.self.host);
    await resources.removeCgroup(this.#node.self.host);
  }

  #evict(fork: Fork, why: string): void {
    const { name, project, purpose } = fork.record;
    const reason = `removed because ${why}`;
    fork.ended.abort(new Error(`the fork was ${reason}`));
    if (purpose !== 'manual' && purpose !== 'preview') return;
    const gone = { state: 'removed', reason, instances: [], relays: {} } as const;
    this.#removed = [
      ...this.#removed,
      { ...this.report(fork), ...gone, atMs: this.context.clock.monotonicMs() },
    ].slice(-10);
    announce(this.#node, 'fork.removed', project, `fork ${name} was ${reason}`);
  }

  async #check(): Promise<void> {
    const nowMs = this.context.clock.monotonicMs();
    this.#removed = this.#removed.filter(({ atMs }) => nowMs - atMs < noticeMs);
    // Removing the newest fork may free enough.
    let mayEvict = true;
    for (const fork of this.all.toReversed())
      try {
        const shortage: string | null =
          mayEvict && !fork.ended.signal.aborted ? await this.#shortageOf(fork) : null;
        if (shortage !== null) this.#evict(fork, `its host needs the resources: ${shortage}`);
        mayEvict &&= shortage === null;
        if (fork.ended.signal.aborted || this.#isOver(fork.record))
          await this.remove(fork, 'the fork has expired');
        else if (fork.record.wanted !== null)
          await this.#inTurn(() =>
            fork.sandbox === null ? this.#run(fork) : this.#maintain(fork),
          );
      } catch (error) {
        const reason = reasonOf(error);
        if (reason !== fork.fault)
          this.context.log.warn('fork.not-maintained', { fork: fork.record.name, reason });
        fork.fault = reason;
      }
    this.publish();
    if (this.#forks.size + this.#removed.length > 0) return;
    this.#stopChecks?.();
    this.#stopChecks = null;
  }

  async #maintain(fork: Fork): Promise<void> {
    if (fork.ended.signal.aborted) return;
    await this.#isolate();
    await this.#keepRelays(fork);
  }

  #isOver({ expiresMs, purpose, operator, project }: ForkRecord): boolean {
    if (this.#node.exclusion() !== null) return true;
    if (purpose === 'preview') return previewedBy(this.#node, operator) !== project;
    const isGone = this.context.isSynced() && !this.#node.envView().storage.has(project);
    return isGone || this.context.clock.wallMs() >= (expiresMs ?? Infinity);
  }

  async #shortageOf(fork: Fork): Promise<string | null> {
    const { directory, project } = fork.record;
    const [inputs, storage] = [
      this.#node.committedPlan()?.inputs,
      this.#node.envView().storage.get(project),
    ];
    const isPrimary = this.#isPrimary(fork.record);
    const isTakingOver = isPrimary && !fork.wasPrimary && inputs && storage;
    fork.wasPrimary = isPrimary;
    const neededBytes = isTakingOver
      ? resources.declaredMemory(servicesOf({ inputs, storage }))
      : 0;
    return (
      resources.memoryShortage(neededBytes, 1) ??
      (directory === null ? null : await resources.diskShortage(directory, 2.5))
    );
  }

  #isPrimary({ project }: ForkInfo): boolean {
    const storage = this.#node.envView().storage.get(project);
    const holder =
      storage && this.#node.leaseHolders().get(storageLease(this.#node.env, storage.id));
    return holder?.host === this.#node.self.host;
  }

  #members(): readonly string[] {
    const addresses = [
      ...this.#node
        .allHosts()
        .map(({ address, liveness }) => (liveness === 'left' ? null : address)),
      ...[...this.#node.envView().roles.values()].map(({ address }) => address?.split('/')[0]),
      ...Object.keys(this.view?.tunnel?.advertised ?? {}),
    ];
    return [...new Set(addresses.filter((one) => one != null))].toSorted();
  }

  async #isolate(): Promise<void> {
    const bridges = this.all.map(({ record }) => ({
      name: bridgeNameOf(identityOf(record)),
      allowsOutgoing: record.allowsOutgoing,
    }));
    const [{ host }, atMs] = [this.#node.self, this.context.clock.monotonicMs()];
    const rules = isolationRules(host, bridges, this.#members());
    if (rules === this.#isolated.rules && atMs - this.#isolated.atMs < isolateEveryMs) return;
    await isolate(host, rules);
    await resources.lowerPriority(host);
    this.#isolated = { rules, atMs };
  }

  async #keepRelays(fork: Fork): Promise<void> {
    const { project, source, wanted } = fork.record;
    const targets = sitesOf(this.#node, project).flatMap(({ site, service, port }) => {
      const isCopy = (one: { readonly service: string }): boolean =>
        serviceKey(source, one.service) === serviceKey(project, service.name);
      if (!maySiteServe(site, fork.record) || !wanted?.some(isCopy)) return [];
      const address = (): string | null => fork.sandbox?.instances.find(isCopy)?.address ?? null;
      return [[relayKey(service.name, port), { address, port }] as const];
    });
    const taken = this.#node.committedPlan()?.inputs.numbers.map(([, number]) => number);
    await fork.relays.keep(new Map(targets), new Set(targets.length > 0 ? taken : []));
  }

  report({ record, sandbox, relays }: Fork): ForkReport {
    const { directory: _directory, wanted, ...info } = record;
    const instances = sandbox?.instances ?? [];
    return { ...info, ...stateOf(wanted, instances), instances, relays: relays.numbers };
  }

  async noteVerification(storage: string, result: Omit<Verification, 'goodMs'>): Promise<void> {
    const known = new Set<string>(
      this.#node
        .envView()
        .storage.values()
        .map(({ id }) => id),
    );
    const earlier = Object.entries(this.#file.now.verifications).filter(([id]) => known.has(id));
    const goodMs =
      result.error === null ? result.atMs : (this.#file.now.verifications[storage]?.goodMs ?? null);
    await this.#file.save({
      verifications: { ...Object.fromEntries(earlier), [storage]: { ...result, goodMs } },
    });
    this.publish();
  }

  noteFailedPreviews(previews: FactOf<typeof forksTopic>['failedPreviews']): void {
    this.#failedPreviews = previews;
    this.publish();
  }

  publish(): void {
    const forks = [
      ...this.all.filter(({ ended }) => !ended.signal.aborted).map((fork) => this.report(fork)),
      ...this.#removed.map(({ atMs: _at, ...report }) => report),
    ];
    const { verifications } = this.#file.now;
    const isEmpty =
      forks.length + this.#failedPreviews.length + Object.keys(verifications).length === 0;
    // Other hosts keep the fact of a daemon that has restarted, until it publishes another.
    this.#hasPublished ||=
      !isEmpty || this.#forks.size > 0 || this.#node.envView().previews !== undefined;
    if (this.#hasPublished && !this.context.timers.stopped.aborted)
      this.#node.publishFact(forksTopic, {
        forks,
        verifications,
        failedPreviews: this.#failedPreviews,
      });
  }
}
