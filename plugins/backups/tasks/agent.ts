/**
 * Runs this host's backups, retention and checks, and publishes the results. A task is due once its schedule has
 * matched since its last good run, so a missed run is made up. No lease is needed: a duplicate backup does no harm,
 * and backups should continue without a quorum.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Storage } from '../../../crdt/objects.ts';
import { pathsOverlap } from '../../../crdt/storage-path.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { secretSource, type PluginKey } from '../../api.ts';
import { storageDataKey } from '../../storage/service.ts';
import type { BackupResult, BackupRow } from '../answers.ts';
import { backupDataOf } from '../data-version.ts';
import { Baselines, isBackupOf } from './baselines.ts';
import { lacks } from './identity.ts';
import { RepositoryProbe } from './probe.ts';
import { TaskRecords } from './records.ts';
import { failure, problemOf } from '../restic/errors.ts';
import type { Restic, ResticOptions } from '../restic/restic.ts';
import { secretsOf, type Repository, type RepositorySpec } from '../schema/kind.ts';
import { isDirectory } from '../schema/location.ts';
import type { Backups } from '../service.ts';
import {
  backupHosts,
  backupsTopic,
  baselineKey,
  checkKey,
  deployedRepository,
  taskStates,
  tasksOf,
  type Task,
  type TaskState,
} from './status.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

export const agentKey: PluginKey<BackupAgent> = 'backup-agent';
/** The share of the data that a regular check reads back. */
export const checkPercent = 5;

const tickMs = 2_000;
/** After a start, the storage plugin needs a moment before it can provide a snapshot. */
const startDelayMs = 10_000;
const runMsMax = 86_400_000;
const secretWaitMs = 10_000;

type StorageTask = Extract<Task, { kind: 'backup' | 'expire' }>;

export const loadActions = () => import('../restic/actions.ts');

export class BackupAgent implements Backups {
  readonly probe: RepositoryProbe;
  readonly #context: HostContext;
  readonly #node: NodeApi;
  readonly #dirs: { readonly runDir: string; readonly stateDir: string };
  readonly #stopping = new AbortController();
  readonly #running = new Map<string, { task: Task; done: Promise<unknown> }>();
  readonly #records: TaskRecords;
  readonly #baselines: Baselines;
  #startedMs = 0;
  #stopTicks: (() => void) | null = null;
  #unsubscribe = (): void => {};

  constructor(context: HostContext) {
    const { member, store, runDir } = context;
    this.#context = context;
    this.#node = member.node;
    this.#dirs = {
      runDir: join(runDir, `backups-${member.node.self.host.slice(0, 8)}`),
      stateDir: store.pluginDir(backupsTopic),
    };
    this.#records = new TaskRecords(context);
    this.#baselines = new Baselines(this.#node, this.#records);
    this.probe = new RepositoryProbe(context, this.#records, (one) => this.resticFor(one));
  }

  start(): void {
    // A daemon that was killed may have left an SSH key there.
    rmSync(this.#dirs.runDir, { recursive: true, force: true });
    this.#records.load();
    this.#startedMs = this.#context.clock.monotonicMs();
    const wake = (): void => {
      if (tasksOf(this.#node).length > 0)
        this.#stopTicks ??= this.#context.timers.every(tickMs, () => this.#tick());
    };
    this.#unsubscribe = this.#node.onChange(this.#context.timers.listener(wake));
    wake();
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    this.#stopping.abort(new ClusterError('CONFLICT', TaskRecords.interrupted));
    await Promise.allSettled([...this.#running.values()].map(({ done }) => done));
    await this.#records.flush();
  }

  async purge(): Promise<void> {
    await this.stop();
    for (const dir of Object.values(this.#dirs)) rmSync(dir, { recursive: true, force: true });
  }

  async open(name: string, options: ResticOptions): Promise<Restic> {
    const repository = deployedRepository(this.#node, name);
    await this.probe.verify(repository, options);
    return await this.resticFor(repository);
  }

  /** Unlike `open`, it does not check which repository is at the location. */
  async resticFor(repository: RepositorySpec): Promise<Restic> {
    const secrets = this.#context.find(secretSource)!;
    const { clock, timers } = this.#context;
    const isAwaited = (name: string): boolean => {
      const secret = secrets.credential(name);
      return secret?.isNeeded === true && secret.text === null;
    };
    // The values arrive a moment after the plan that gives them to this host.
    const polling = { everyMs: 100, timeoutMs: secretWaitMs, signal: this.#stopping.signal };
    await timers.poll(polling, () => !secretsOf(repository).some(isAwaited));
    const host = { ...this.#dirs, hostId: this.#node.self.host, secrets, clock, timers };
    return new (await import('../restic/restic.ts')).Restic(host, repository);
  }

  async storeClusterBackup(name: string, input: Uint8Array, signal: AbortSignal): Promise<void> {
    const [restic, actions] = await Promise.all([this.open(name, { signal }), loadActions()]);
    await actions.storeClusterBackup(restic, this.#node, { signal, input });
    // The next day's backup tries again.
    await actions.expire(restic, this.#node, { storage: null }, { signal }).catch((error) => {
      this.#context.log.warn('backup.not-expired', { name, reason: reasonOf(error) });
    });
  }

  async backUp(task: StorageTask, given: ResticOptions): Promise<Omit<BackupResult, 'host'>> {
    const { storage, repository } = task;
    const made = await this.#run(task, given, async (restic, options) => {
      if (pathsOverlap(storage.path, repository.url))
        throw failure('other', `${storage.path} overlaps ${repository.url}`, 'move the repository');
      const views = this.#context.find(storageDataKey);
      if (views === null) throw new ClusterError('DAEMON_STARTING');
      const { backUp, list } = await loadActions();
      const backups = await list(restic, this.#node, options);
      const newest = backups.find((one) => one.isOwn && one.storage === storage.name);
      this.#baselines.learn(storage, newest, this.#knownSinceMs(task));
      return await views.withView(storage.id, async (view) => {
        const data = this.#baselines.admit(storage, view);
        const both = { ...options, signal: AbortSignal.any([view.signal, options.signal]) };
        const subject = { storage: storage.name, directory: view.directory, data };
        const summary = await backUp(restic, this.#node, subject, both);
        this.#baselines.replace(storage, data);
        return { ...summary, source: view.source, data: backupDataOf(data) };
      });
    });
    const result = { ...made, storage: storage.name, repository: repository.name };
    const next = { ...task, kind: 'expire', key: task.key.replace('backup', 'expire') } as const;
    return await this.#expire(next, given).then(
      (expired) => ({ ...result, expired, warnings: [] }),
      (error: unknown) => {
        const warning = `old backups will be removed later, because ${reasonOf(error)}`;
        return { ...result, expired: 0, warnings: [warning] };
      },
    );
  }

  /** Accepts the current data of a storage as the data to back up, or pauses the backups of a restored copy. */
  async confirm(storage: Storage, { isCopy = false } = {}): Promise<void> {
    this.#baselines.confirm(storage, this.#context.clock.wallMs(), { isCopy });
    await this.#records.flush();
  }

  async #expire(task: StorageTask, given: ResticOptions): Promise<number> {
    const { storage } = task;
    const sinceMs = this.#knownSinceMs(task);
    const isOwn = (backup: BackupRow): boolean => isBackupOf(backup, storage, sinceMs);
    const subject = { storage: storage.name, keep: storage.backup?.keep, isOwn };
    const expired = await this.#run(task, given, async (restic, options) => {
      options.progress?.('removing old backups');
      return await (await loadActions()).expire(restic, this.#node, subject, options);
    });
    this.#records.keep((key) => key !== task.key);
    return expired;
  }

  /** Returns when the first host learned that the storage is backed up to this repository. */
  #knownSinceMs({ storage }: StorageTask): number {
    const states = taskStates(this.#node, this.#context.clock.wallMs());
    const own = states.find(({ task }) => task.kind === 'backup' && task.storage.id === storage.id);
    return own?.sinceMs ?? Infinity;
  }

  check(task: Task, percent: number, given: ResticOptions): Promise<void> {
    return this.#run(task, given, async (restic, options) =>
      (await loadActions()).check(restic, percent, options),
    );
  }

  /** Whether this host has the secrets of a repository and, if it is a directory, the repository itself. */
  canReach(repository: Repository, identity = this.probe.identity(repository)): boolean {
    const secrets = this.#context.find(secretSource)!;
    const isSeen = (this.#records.get(checkKey(repository))?.seen ?? '') !== '';
    if (lacks(identity, this.#node.self.host) || (isDirectory(repository) && !isSeen)) return false;
    return secretsOf(repository).every((name) => (secrets.credential(name)?.text ?? null) !== null);
  }

  /** Runs a task and records its result. A run that its caller cancels, or that is paused, has not failed. */
  async #run<T>(
    task: Task,
    given: ResticOptions,
    work: (restic: Restic, options: ResticOptions) => Promise<T>,
  ): Promise<T> {
    const { key, kind } = task;
    if (this.#running.has(key))
      throw failure('other', `a ${kind} is already running`, 'see `trellis status`');
    const { clock, log } = this.#context;
    const startedMs = clock.wallMs();
    const signal = AbortSignal.any([given.signal, this.#stopping.signal]);
    const progress = (text: string): void => {
      this.#records.setProgress(key, text);
      given.progress?.(text);
    };
    this.#records.update(key, { progress: 'starting' });
    const options = { signal, progress };
    const done = this.open(task.repository.name, options).then((one) => work(one, options));
    this.#running.set(key, { task, done });
    try {
      const result = await done;
      this.#records.update(key, { goodMs: startedMs, failures: 0, error: '', progress: '' });
      log.info('backup.task-done', { key });
      return result;
    } catch (error) {
      log.warn('backup.task-failed', { key, reason: reasonOf(error) });
      const cause: unknown = this.#stopping.signal.reason ?? error;
      const isCanceled = given.signal.aborted && cause === error;
      if (isCanceled || problemOf(error) === 'paused') this.#records.update(key, { progress: '' });
      else this.#records.fail(key, reasonOf(cause));
      throw error;
    } finally {
      this.#running.delete(key);
    }
  }

  #tick(): void {
    if (!this.#context.isSynced() || this.#node.committedPlan()?.isAccepted !== true) return;
    const nowMs = this.#context.clock.wallMs();
    const states = taskStates(this.#node, nowMs);
    // A storage can be restored before it has backup settings.
    const baselineKeys = [...this.#node.envView().storage.values()].map(baselineKey);
    const keys = new Set([...states.map(({ task }) => task.key), ...baselineKeys]);
    this.#records.keep((key) => keys.has(key));
    if (states.length === 0) {
      this.#stopTicks?.();
      this.#stopTicks = null;
    }
    const roles = this.#node.hosts().find(({ id }) => id === this.#node.self.host)?.roles ?? [];
    // Every host that could run a task remembers its last good run, which then outlives the host that made it.
    for (const state of states) {
      const { task, goodMs, failure: last } = state;
      const identity = task.kind === 'check' && this.probe.identity(task.repository);
      if (identity) this.probe.poll(task.repository, identity);
      const canCheck = identity && this.canReach(task.repository, identity);
      const isOwn = task.kind === 'backup' && roles.includes(task.storage.role);
      if (isOwn) this.#baselines.follow(state);
      if (canCheck || isOwn || this.#records.get(task.key) !== undefined)
        this.#records.update(task.key, {
          goodMs,
          canCheck,
          ...(!last && { failures: 0, error: '' }),
        });
    }
    if (this.#context.clock.monotonicMs() - this.#startedMs < startDelayMs) return;
    const due = states.filter(({ dueMs, running }) => (dueMs ?? Infinity) <= nowMs && !running);
    for (const state of due.toSorted((a, b) => a.dueMs! - b.dueMs!)) this.#startIfOwn(state);
  }

  /** Scheduled tasks use each repository one at a time. */
  #startIfOwn({ task, checkers, failure: last }: TaskState): void {
    const { name } = task.repository;
    if ([...this.#running.values()].some((one) => one.task.repository.name === name)) return;
    const [checker] = checkers.map(({ id }) => id).toSorted();
    const hosts = { check: checker, expire: last?.host.id };
    const identity = this.probe.identity(task.repository);
    const host =
      task.kind === 'backup'
        ? backupHosts(this.#node, task.storage, identity)[0]?.id
        : hosts[task.kind];
    if (host !== this.#node.self.host || lacks(identity, host)) return;
    // restic waits forever for a server that has stopped responding. The next run reuses what was uploaded.
    const options = { signal: this.#context.timers.timeout(runMsMax) };
    const run =
      task.kind === 'check'
        ? this.check(task, checkPercent, options)
        : task.kind === 'backup'
          ? this.backUp(task, options)
          : this.#expire(task, options);
    // `#run` has logged and recorded a failure.
    void Promise.allSettled([run]);
  }
}
