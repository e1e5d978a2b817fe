/**
 * Remembers the containers that an adoption stops. Which side runs after a crash depends only on whether the project's
 * services are in the configuration, so recovery needs no login.
 */
import { readFile, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { z } from 'zod';
import { isHostSpecific } from '../../crdt/compose/host-paths.ts';
import { firstOf } from '../../crdt/listed.ts';
import { isAwaitingRestore } from '../../crdt/restored-storage.ts';
import type { Parsed } from '../../crdt/shapes.ts';
import { refuse, reasonOf } from '../../daemon/base/errors.ts';
import type { Symptom } from '../../daemon/base/problem.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginKey } from '../api.ts';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import { bindMounts } from './mounts.ts';
import { containerIds, originalShape, startOriginals } from './originals.ts';
import { statOf, writeByRename } from '../shared/managed-file.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import type { Service } from '../../crdt/objects.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { instanceRows } from '../../daemon/health/state/host-rows.ts';

const entryShape = z.object({
  project: z.string(),
  /** The project's name in Docker Compose. */
  name: z.string(),
  /** While `switching`, the originals may be stopped, and must start again unless the project runs under Trellis. */
  phase: z.enum(['copying', 'switching', 'adopted', 'ejected']),
  services: z.array(z.string()),
  originals: z.array(originalShape),
  /** The path of the hints file, its new text, and its previous text or ''. */
  hints: z.tuple([z.string(), z.string(), z.string()]).nullable(),
});

export type Entry = Parsed<typeof entryShape>;

const journalState = defineState({
  name: 'journal.json',
  shape: z.object({ entries: z.array(entryShape) }),
  empty: { entries: [] },
  ifDamaged: {
    report: 'a project whose adoption was interrupted may be stopped; check with `trellis adopt`',
  },
});

export const journalKey: PluginKey<Journal> = 'adoptions';

export function servicesOf(node: NodeApi, project: string): readonly Service[] {
  return projectOf(node.envView(), project).services;
}

/** A large edit is saved in parts, and the last one initializes the storage. */
export function isCommitted(node: NodeApi, project: string): boolean {
  const storage = node.envView().storage.get(project) ?? {};
  return servicesOf(node, project).length > 0 && !isAwaitingRestore(storage);
}

export class Journal {
  faults: readonly Symptom[] = [];
  readonly file: StateFile<typeof journalState.empty>;
  readonly #context: HostContext;
  readonly #inTurn = oneAtATime();
  #isBusy = false;
  #cancelCheck = (): void => {};

  constructor(context: HostContext) {
    this.#context = context;
    this.file = new StateFile(journalState, context.statePlace('adopt'));
  }

  find(project: string): Entry | undefined {
    return this.file.now.entries.find((one) => one.project === project);
  }

  save(project: string, entry: Entry | null): Promise<void> {
    const others = this.file.now.entries.filter((one) => one.project !== project);
    return this.file.replace({ entries: entry === null ? others : [...others, entry] });
  }

  /** Makes this host report a project that runs twice, even if it was not adopted here. */
  async watchEjected(project: string): Promise<void> {
    if (this.find(project) !== undefined) return;
    const entry = { project, name: project, services: [], originals: [], hints: null };
    await this.exclusively(() => this.save(project, { ...entry, phase: 'ejected' }));
  }

  async exclusively<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isBusy)
      refuse('another adoption is in progress on this host', 'wait until it has ended');
    [this.#isBusy, this.faults] = [true, []];
    try {
      return await this.#inTurn(work);
    } finally {
      this.#isBusy = false;
      this.watch();
    }
  }

  /** Ends the phase `switching`, in whichever direction the configuration says. */
  async settle(project: string): Promise<void> {
    const [entry, { member, timers }] = [this.find(project), this.#context];
    if (entry?.phase !== 'switching') return;
    if (isCommitted(member.node, project)) {
      if (entry.hints !== null) await writeHints(entry.hints[0], entry.hints[1]);
      return await this.save(project, { ...entry, phase: 'adopted' });
    }
    // Both sides may mount the same directories of the host.
    const isGone = (): boolean =>
      !instanceRows(member.node, {}).some(
        ({ service, state }) => state === 'running' && entry.services.includes(service),
      );
    if (!(await timers.poll({ everyMs: 200, timeoutMs: 120_000, signal: timers.stopped }, isGone)))
      refuse(`containers of ${project} still run under Trellis`, 'see `trellis ps`');
    await startOriginals(entry.originals, timers);
    const [path = '', written, previous = ''] = entry.hints ?? [];
    if (await hasContent(path, written)) await writeHints(path, previous);
    await this.save(project, { ...entry, phase: 'copying' });
  }

  /** Recovers after a crash, and notices originals that were started again. */
  watch(delayMs = 500): void {
    this.#cancelCheck();
    if (this.file.now.entries.length > 0)
      this.#cancelCheck = this.#context.timers.after(delayMs, () => this.#check());
  }

  async #check(): Promise<void> {
    if (this.#isBusy) return;
    if (!this.#context.isSynced()) return this.watch();
    const faults: Symptom[] = [];
    await this.#inTurn(async () => {
      for (const { project } of this.file.now.entries) {
        const fault = await this.#faultOf(project).catch((error: unknown) => ({
          text: `cannot complete or check the adoption of ${project}: ${reasonOf(error)}`,
          todo: 'fix the cause; Trellis tries again',
        }));
        if (fault !== null) faults.push({ subject: `adoption ${project}`, ...fault });
      }
    });
    this.faults = faults;
    this.watch(faults.length > 0 ? 5_000 : 30_000);
  }

  async #faultOf(project: string): Promise<Pick<Symptom, 'text' | 'todo'> | null> {
    await this.settle(project);
    const [{ name, phase }, { node }] = [this.find(project)!, this.#context.member];
    if (phase === 'copying' && node.envView().storage.has(project) && !isCommitted(node, project))
      return {
        text: `the adoption of ${name} was interrupted, and Docker Compose still runs it`,
        todo: `run \`trellis adopt ${name}\` again, or \`trellis adopt ${name} --undo\``,
      };
    if (!servicesOf(node, project).some(({ isEnabled }) => isEnabled)) return null;
    const label = '--filter=label=com.docker.compose';
    for (const one of new Set([name, project]))
      if ((await containerIds(`${label}.project=${one}`, `${label}.oneoff=False`)).length > 0)
        return {
          text: `${one} runs under both Trellis and Docker Compose, ${describeSharing(servicesOf(node, project))}`,
          todo: `run \`docker compose -p ${one} down\`, and disable the unit or job that started it; to keep that side instead, run \`trellis project stop ${project}\``,
        };
    return null;
  }
}

/** Says which data two copies of a project have in common. */
export function describeSharing(services: readonly Service[]): string {
  const shared = bindMounts(services).flatMap(({ path, options }) =>
    isHostSpecific(path) && !options.includes('ro') ? path : [],
  );
  if (shared.length === 0) return 'each with its own data';
  return `and both write to ${firstOf([...new Set(shared)], 5)}, which can corrupt those files`;
}

/** Another user may have replaced the file with a link or a pipe. */
async function hasContent(path: string, text = ''): Promise<boolean> {
  const found = await statOf(path);
  const isAlike = found?.isFile() === true && found.size === Buffer.byteLength(text);
  return isAlike && (await readFile(path, 'utf8')) === text;
}

/** The file belongs to the owner of its directory, who edits the project. */
async function writeHints(path: string, text: string): Promise<void> {
  if (text === '') return await rm(path);
  const { uid, gid } = await stat(dirname(path));
  await writeByRename(path, { bytes: Buffer.from(text), mode: 0o644, uid, gid });
}
