/**
 * New content for containers that go on running. An instance gets it in its turn, as it would get a new container: the content is
 * written, the program is told, and it has to go on serving. If it does not, it gets the former content back and the revision is refused.
 */
import type { DesiredInstance, DesiredView, PluginContext } from '../api.ts';
import { PluginError } from '../api.ts';
import type { ContainerFiles } from '../files-api.ts';
import type { Observed } from './diff.ts';
import { type Engine, pause } from './engine.ts';
import { reasonOf } from './errors.ts';
import type { Gates } from './gates.ts';
import type { Described, GivenFiles, Taken } from './given-files.ts';
import { inspected } from './inspected.ts';
import { isOurs, label } from './labels.ts';
import { tellToReload } from './reload-signal.ts';
import { lookAt, portsOf } from './serving.ts';
import type { Expected, Look } from './serving.ts';
import type { Situations } from './situations.ts';
import type { Batch } from './tasks.ts';
import { Trial } from './trial.ts';
import type { Tries } from './tries.ts';

const lookMs = 200;
/** A program answers with its former content for a moment after it was told. */
const watchMsMin = 1_000;
/** After the host or its engine has failed. */
const retryMs = 5_000;
const toldMax = 100;

interface Parts {
  readonly engine: Engine;
  readonly context: PluginContext;
  readonly gates: Pick<Gates, 'isOpen'>;
  readonly surroundings: { readonly given: GivenFiles };
  readonly situations: Situations;
  readonly tries: Tries;
  readonly onChange: () => void;
}

type WithFiles = DesiredInstance & { readonly files: ContainerFiles };

/** The container as it was found before it got other content. */
interface Before {
  readonly expected: Expected;
  readonly look: Look | null;
}

/** `unwanted`: nothing is said of the content. */
type Outcome = 'serves' | 'unwanted' | { readonly refusal: string };

export class Reloads {
  readonly #parts: Parts;
  readonly #given: GivenFiles;
  #wanted: ReadonlyMap<string, DesiredInstance> = new Map();
  readonly #running = new Set<string>();
  readonly #failed = new Map<string, { readonly error: unknown; readonly atMs: number }>();
  /** For the next reconcile to report. */
  readonly #told: string[] = [];
  #stopping = new AbortController();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#given = parts.surroundings.given;
  }

  /** Gives up what is under way; the next daemon finds it by the record. */
  stop(): void {
    this.#stopping.abort();
    this.#stopping = new AbortController();
  }

  /** Names of the containers that are being reloaded. */
  pending(): readonly string[] {
    return [...this.#running].flatMap((name) => this.#wanted.get(name)?.containerName ?? []);
  }

  /** Undoes changes by hand, and begins the reloads whose turn it is. `isBusy`: other work is under way on that container. */
  async look(
    { view, containers }: { view: DesiredView; containers: readonly Observed[] },
    batch: Batch,
    isBusy: (container: string) => boolean,
  ): Promise<void> {
    this.#wanted = new Map(view.instances.map((one) => [one.instance, one]));
    for (const name of this.#failed.keys()) if (!this.#wanted.has(name)) this.#failed.delete(name);
    batch.changes.push(...this.#told.splice(0));
    const ours = containers.filter(({ labels }) => isOurs(labels, this.#parts.context.self));
    for (const container of ours) {
      const made = describedBy(container);
      const instance = this.#wanted.get(made.instance);
      if (instance === undefined || !container.names.includes(instance.containerName)) continue;
      if (isBusy(instance.containerName) || this.#running.has(made.instance)) continue;
      try {
        batch.changes.push(...(await this.#given.restore(made)));
        if (instance.files !== undefined && made.spec === instance.spec && view.isEarly !== true)
          await this.#follow(instance as WithFiles, container);
      } catch (error) {
        const { code = 'INTERNAL', details = {} } = error instanceof PluginError ? error : {};
        const message = `files of ${made.instance}: ${reasonOf(error)}`;
        batch.failures.push({ item: made.instance, code, message, details, isTransient: true });
      }
    }
    // Work under way may be making a container of a description that is wanted no more.
    if (view.isEarly !== true && !view.instances.some((one) => isBusy(one.containerName)))
      await this.#given.keepOnly([...view.instances, ...containers.map(describedBy)]);
  }

  async #follow(instance: WithFiles, container: Observed): Promise<void> {
    const { instance: name, replacement, revision } = instance;
    const taken = this.#given.takenBy(instance);
    if (!this.#given.isDue(instance)) {
      this.#failed.delete(name);
      if (taken !== null && taken.revision !== revision)
        await this.#given.note(instance, { ...taken, revision });
      return;
    }
    // A container that goes back to content which it has had needs no turn.
    const isBack = taken?.hash === instance.files.hash;
    if (!isBack && (replacement?.mayBegin === false || this.#parts.tries.isRefused(instance)))
      return;
    if (!this.#mayAsk(instance) && container.state !== 'created' && container.state !== 'exited')
      return;
    const failed = this.#failed.get(name);
    const nowMs = this.#parts.context.clock.monotonicMs();
    if (failed !== undefined && nowMs - failed.atMs < retryMs) throw failed.error;
    this.#running.add(name);
    void this.#reload(instance, container);
  }

  /** Behind a closed gate a container may be frozen. */
  #mayAsk({ exclusive }: DesiredInstance): boolean {
    return exclusive === undefined || this.#parts.gates.isOpen(exclusive.lease);
  }

  /** Never rejects. */
  async #reload(instance: WithFiles, container: Observed): Promise<void> {
    const { context, situations, onChange } = this.#parts;
    const { instance: name } = instance;
    const { signal } = this.#stopping;
    try {
      situations.settle(name, { state: 'waiting', reason: 'gets new content of its files' });
      const told = await this.#change(instance, container, signal);
      if (told !== null && this.#told.length < toldMax) this.#told.push(told);
      this.#failed.delete(name);
    } catch (error) {
      this.#failed.set(name, { error, atMs: context.clock.monotonicMs() });
    } finally {
      this.#running.delete(name);
      situations.settle(name, null);
      onChange();
      if (!signal.aborted) context.requestReconcile(`files of ${name} were worked on`);
    }
  }

  /** Returns what was done, for people; null: nothing lasting. */
  async #change(
    instance: WithFiles,
    container: Observed,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { containerName, revision } = instance;
    const { files, hash } = instance.files;
    const { tries } = this.#parts;
    await this.#given.fetch(instance);
    if (!this.#mayAsk(instance)) {
      await this.#given.give(instance);
      return `gave ${containerName} new content`;
    }
    const before = this.#given.takenBy(instance);
    const isTold = isToBeTold(instance.files, before);
    const was = await this.#lookBefore(instance, container);
    if (before !== null) await this.#given.note(instance, { ...before, isTrying: true });
    await this.#given.write(
      instance,
      files,
      before?.isTrying === true ? [] : (before?.files ?? []),
    );
    const outcome = await this.#try(instance, { container, was, isTold }, signal);
    if (outcome === 'unwanted') return null;
    if (outcome === 'serves' || before === null || before.hash === hash) {
      await this.#given.note(instance, { files, hash, revision });
      if (tries.refusalOf(instance.instance)?.revision === revision) await tries.forget(instance);
      return isTold ? `reloaded ${containerName}` : `gave ${containerName} new content`;
    }
    await this.#given.write(instance, before.files, files);
    await tries.refuse(instance, outcome.refusal);
    if (isTold) await this.#tell(instance, container.id, signal);
    await this.#given.note(instance, {
      files: before.files,
      hash: before.hash,
      revision: before.revision,
    });
    return `${containerName} has its former files again: with the new ones it did not serve (${outcome.refusal})`;
  }

  async #lookBefore(instance: WithFiles, { id, labels }: Observed): Promise<Before> {
    const { engine } = this.#parts;
    const address = labels[label.bind]?.split(' ')[0] ?? '';
    const expected = { address, ports: await portsOf(engine, id) };
    return { expected, look: await lookAt(engine, instance, { container: id, expected }) };
  }

  /** `startedAt` null: it does not run, and reads its files when it starts. */
  async #tell(
    { files }: WithFiles,
    id: string,
    signal: AbortSignal,
    isTold = true,
  ): Promise<{ readonly startedAt: string | null; readonly fault: string | null }> {
    const { engine } = this.#parts;
    const state = (await inspected(engine, id))?.State;
    if (state === undefined || !state.Running || state.Restarting)
      return { startedAt: null, fault: null };
    const container = { id, pid: state.Pid };
    const fault = isTold ? await tellToReload(engine, container, files.reload, signal) : null;
    return { startedAt: state.StartedAt, fault };
  }

  async #try(
    instance: WithFiles,
    { container, was, isTold }: { container: Observed; was: Before; isTold: boolean },
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { engine, context } = this.#parts;
    const { startedAt, fault } = await this.#tell(instance, container.id, signal, isTold);
    if (fault !== null) return { refusal: fault };
    if (startedAt === null || instance.replacement === undefined) return 'serves';
    const { watchMs, healthTimeoutMs } = instance.replacement;
    const nowMs = (): number => context.clock.monotonicMs();
    const untilMs = nowMs() + healthTimeoutMs;
    const trial = new Trial({ watchMs: Math.max(watchMs, watchMsMin), untilMs });
    const { expected, look: last } = was;
    // A program that has served until now gets no time to start: it is given up after a few bad answers.
    if (last?.fault === null && last.startedAt === startedAt)
      trial.judge({ ...last, restarts: 0 }, nowMs());
    // The trial ends by `untilMs` and its watch at the latest.
    for (;;) {
      signal.throwIfAborted();
      const now = this.#wanted.get(instance.instance);
      const isWanted = now?.spec === instance.spec && now.files?.hash === instance.files.hash;
      if (!isWanted || !now.isEnabled || !this.#mayAsk(instance)) return 'unwanted';
      const look = await lookAt(engine, instance, { container: container.id, expected });
      if (look === null) return 'unwanted';
      if (look.isDone) return 'serves';
      if (!look.isRunning || look.startedAt !== startedAt)
        return { refusal: `it ended after the reload${look.isRunning ? '' : `, ${look.fault}`}` };
      // Ends of earlier days say nothing of this content.
      const verdict = trial.judge({ ...look, restarts: 0 }, nowMs());
      if (verdict === 'serves' || typeof verdict === 'object') return verdict;
      await pause(lookMs, signal);
    }
  }
}

export function describedBy({ labels }: Pick<Observed, 'labels'>): Described {
  return { instance: labels[label.instance] ?? '', spec: labels[label.spec] ?? '' };
}

/** After a try that was cut short nobody knows which content the program has read. */
function isToBeTold({ files }: ContainerFiles, before: Taken | null): boolean {
  return files.some(
    ({ onChange, hash }, index) =>
      onChange === 'reload' && (before?.isTrying === true || before?.files[index]?.hash !== hash),
  );
}
