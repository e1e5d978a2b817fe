/**
 * Updates the configuration files of running containers without recreating them. Each instance waits for its turn in
 * the rollout. Then the files are written, the process is told to reload, and it must stay ready. If it does not, the
 * previous content is restored and the new revision is marked as failed.
 */
import { PluginError, type DesiredInstance, type DesiredView } from '../../api.ts';
import type { ContainerFiles } from '../../files-api.ts';
import type { Observed } from '../containers/diff.ts';
import type { Engine } from '../engine/engine.ts';
import { reasonOf } from '../engine/errors.ts';
import type { InstanceSpecKey, MountedFiles, LoadedFiles } from './mounted-files.ts';
import { isOurs, label, addressIn } from '../labels.ts';
import { checkReadiness, portsOf, type ReadinessCheck } from '../rollout/container-readiness.ts';
import type { Batch } from '../containers/tasks.ts';
import { Trial, trialLimits } from '../rollout/trial.ts';
import { runCommand } from '../containers/run-command.ts';
import { inspectContainer } from '../engine/calls.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import { readTextOrEmpty } from '../../../daemon/base/system-calls.ts';

const pollMs = 200;
/**
 * The minimum time for which a container is monitored after a reload, because its process may briefly keep using the
 * previous files.
 */
const watchMsMin = 1_000;
/** The delay before retrying after a host or engine error. */
const retryMs = 5_000;
const changesMax = 100;

type WithFiles = DesiredInstance & { readonly files: ContainerFiles };

/** The result of a reload. 'unwanted' means that it was canceled without a result. */
type Outcome = 'serves' | 'unwanted' | { readonly refusal: string };

export class Reloads {
  readonly #parts: ReconcilerParts;
  readonly #files: MountedFiles;
  #wanted: ReadonlyMap<string, DesiredInstance> = new Map();
  readonly #running = new Set<string>();
  readonly #failed = new Map<string, { readonly error: unknown; readonly atMs: number }>();
  readonly #changes: string[] = [];

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
    this.#files = parts.resources.files;
  }

  /** Returns the names of the containers that are being reloaded. */
  pending(): readonly string[] {
    return [...this.#running].flatMap((name) => this.#wanted.get(name)?.containerName ?? []);
  }

  /**
   * Reverts manual file changes and starts the reloads that are due. `isBusy` says whether another task is working on a
   * container.
   */
  async look(
    { view, containers }: { view: DesiredView; containers: readonly Observed[] },
    batch: Batch,
    isBusy: (container: string) => boolean,
  ): Promise<void> {
    this.#wanted = new Map(view.instances.map((one) => [one.instance, one]));
    for (const name of this.#failed.keys()) if (!this.#wanted.has(name)) this.#failed.delete(name);
    batch.changes.push(...this.#changes.splice(0));
    const ours = containers.filter(({ labels }) => isOurs(labels, this.#parts.context.self));
    for (const container of ours) {
      const made = specKeyOf(container);
      const instance = this.#wanted.get(made.instance);
      if (instance === undefined || !container.names.includes(instance.containerName)) continue;
      if (isBusy(instance.containerName) || this.#running.has(made.instance)) continue;
      try {
        batch.changes.push(...(await this.#files.restore(made)));
        if (instance.files !== undefined && made.spec === instance.spec && view.isEarly !== true)
          await this.#follow(instance as WithFiles, container);
      } catch (error) {
        const { code = 'INTERNAL', details = {} } = error instanceof PluginError ? error : {};
        const message = `cannot update the files of ${made.instance}: ${reasonOf(error)}`;
        batch.failures.push({ item: made.instance, code, message, details, isTransient: true });
      }
    }
    // Remove unused files only while no container task is running, because a task may still be creating a container
    // that mounts an outdated version of them.
    if (view.isEarly !== true && !view.instances.some((one) => isBusy(one.containerName)))
      await this.#files.keepOnly([...view.instances, ...containers.map(specKeyOf)]);
  }

  async #follow(instance: WithFiles, container: Observed): Promise<void> {
    const { instance: name, replacement, revision } = instance;
    const taken = this.#files.takenBy(instance);
    if (!this.#files.isDue(instance)) {
      this.#failed.delete(name);
      if (taken !== null && taken.revision !== revision)
        await this.#files.note(instance, { ...taken, revision });
      return;
    }
    // Going back to the file content that the container had before does not have to wait for the instance's turn in the
    // rollout.
    const isBack = taken?.hash === instance.files.hash;
    if (!isBack && (replacement?.mayBegin === false || this.#parts.trials.isRefused(instance)))
      return;
    const isStopped = container.state === 'created' || container.state === 'exited';
    if (!this.#parts.gates.allows(instance) && !isStopped) return;
    if (this.#files.missingSecrets(instance).length > 0) return;
    const failed = this.#failed.get(name);
    const nowMs = this.#parts.context.clock.monotonicMs();
    if (failed !== undefined && nowMs - failed.atMs < retryMs) throw failed.error;
    this.#running.add(name);
    this.#parts.context.timers.once(() => this.#reload(instance, container));
  }

  /** Runs one reload in the background. Never rejects. */
  async #reload(instance: WithFiles, container: Observed): Promise<void> {
    const { context, tracker, onChange } = this.#parts;
    const { instance: name } = instance;
    try {
      tracker.wait(name, { code: 'rollout', text: 'is reloading its files' });
      const reported = await this.#change(instance, container);
      if (reported !== null && this.#changes.length < changesMax) this.#changes.push(reported);
      this.#failed.delete(name);
    } catch (error) {
      this.#failed.set(name, { error, atMs: context.clock.monotonicMs() });
    } finally {
      this.#running.delete(name);
      tracker.settle(name, null);
      onChange();
      if (!context.timers.stopped.aborted)
        context.requestReconcile(`finished updating the files of ${name}`);
    }
  }

  /**
   * Writes a container's new configuration files and reloads it. Returns a description of the change for users, or null
   * if it was canceled.
   */
  async #change(instance: WithFiles, { id, labels }: Observed): Promise<string | null> {
    const { containerName, revision } = instance;
    const { files, hash } = instance.files;
    const { trials, engine } = this.#parts;
    await this.#files.fetch(instance);
    if (!this.#parts.gates.allows(instance)) {
      await this.#files.give(instance);
      return `updated the files of ${containerName}`;
    }
    const before = this.#files.takenBy(instance);
    const isReported = needsReload(instance.files, before);
    const expected = { address: addressIn(labels), ports: await portsOf(engine, id) };
    const check = (): Promise<ReadinessCheck | null> =>
      checkReadiness(engine, instance, { container: id, expected });
    const last = await check();
    if (before !== null) await this.#files.note(instance, { ...before, isTrying: true });
    const written = before?.isTrying === true ? [] : (before?.files ?? []);
    await this.#files.write(instance, files, written);
    const { startedAt, fault } = await this.#notify(instance, id, isReported);
    const outcome =
      fault === null ? await this.#watch(instance, startedAt, last, check) : { refusal: fault };
    if (outcome === 'unwanted') return null;
    if (outcome === 'serves' || before === null || before.hash === hash) {
      await this.#files.note(instance, { files, hash, revision });
      if (trials.refusalOf(instance.instance)?.revision === revision) await trials.forget(instance);
      return isReported ? `reloaded ${containerName}` : `updated the files of ${containerName}`;
    }
    await this.#files.write(instance, before.files, files);
    await trials.refuse(instance, outcome.refusal);
    if (isReported) await this.#notify(instance, id);
    const { isTrying: _isTrying, ...loaded } = before;
    await this.#files.note(instance, loaded);
    return `restored the previous files of ${containerName} because it was not ready with the new ones (${outcome.refusal})`;
  }

  /**
   * Tells the process to reload. `startedAt` is null if it is not running, in which case it reads the files when it
   * starts.
   */
  async #notify(
    { files }: WithFiles,
    id: string,
    isReported = true,
  ): Promise<{ readonly startedAt: string | null; readonly fault: string | null }> {
    const { engine } = this.#parts;
    const state = (await inspectContainer(engine, id))?.State;
    if (state === undefined || !state.Running || state.Restarting)
      return { startedAt: null, fault: null };
    const container = { id, pid: state.Pid };
    const fault = isReported ? await triggerReload(engine, container, files.reload) : null;
    return { startedAt: state.StartedAt, fault };
  }

  /** Monitors the process after a reload. `last` is the result of `check` from before its files were changed. */
  async #watch(
    instance: WithFiles,
    startedAt: string | null,
    last: ReadinessCheck | null,
    check: () => Promise<ReadinessCheck | null>,
  ): Promise<Outcome> {
    const { context } = this.#parts;
    if (startedAt === null || instance.replacement === undefined) return 'serves';
    const nowMs = (): number => context.clock.monotonicMs();
    const limits = trialLimits(instance, nowMs());
    const trial = new Trial({ ...limits, watchMs: Math.max(limits.watchMs, watchMsMin) });
    // A process that was ready until now gets no start period, so it fails after a few failed checks.
    if (last?.fault === null && last.startedAt === startedAt)
      trial.judge({ ...last, restarts: 0 }, nowMs());
    // This loop ends at the latest when the readiness timeout and the monitoring period have both passed.
    for (;;) {
      context.timers.stopped.throwIfAborted();
      const now = this.#wanted.get(instance.instance);
      const isWanted = now?.spec === instance.spec && now.files?.hash === instance.files.hash;
      if (!isWanted || !now.isEnabled || !this.#parts.gates.allows(instance)) return 'unwanted';
      const look = await check();
      if (look === null) return 'unwanted';
      if (look.isDone) return 'serves';
      if (!look.isRunning || look.startedAt !== startedAt)
        return {
          refusal: `the process exited after the reload${look.isRunning ? '' : `, ${look.fault}`}`,
        };
      // Ignore restarts from before the reload, which were not caused by the new files.
      const verdict = trial.judge({ ...look, restarts: 0 }, nowMs());
      if (verdict === 'serves' || typeof verdict === 'object') return verdict;
      await context.timers.pause(pollMs, context.timers.stopped);
    }
  }
}

export function specKeyOf({ labels }: Pick<Observed, 'labels'>): InstanceSpecKey {
  return { instance: labels[label.instance] ?? '', spec: labels[label.spec] ?? '' };
}

/**
 * Whether the process must be told to reload its files. After an interrupted reload it always must, because it is
 * unknown which content it has loaded.
 */
function needsReload({ files }: ContainerFiles, before: LoadedFiles | null): boolean {
  return files.some(
    ({ onChange, hash }, index) =>
      onChange === 'reload' && (before?.isTrying === true || before?.files[index]?.hash !== hash),
  );
}

/** Triggers the reload. Returns why it failed, or null if no failure is known. Rejects if an engine call fails. */
async function triggerReload(
  engine: Engine,
  { id, pid }: { readonly id: string; readonly pid: number },
  reload: ContainerFiles['reload'],
): Promise<string | null> {
  if (typeof reload !== 'string') return await runCommand(engine, id, reload);
  // Signal the process directly if possible. Docker treats any signal that it sends as a manual stop, and then no
  // longer restarts the container automatically (moby#41302).
  const maySignal = pid > 1 && process.getuid?.() === 0;
  if (maySignal && readTextOrEmpty(`/proc/${pid}/cgroup`).includes(id))
    process.kill(pid, `SIG${reload}`);
  else
    await engine.call(`send ${reload} to a container`, (abortSignal) =>
      engine.docker.getContainer(id).kill({ signal: reload, abortSignal }),
    );
  return null;
}
