/**
 * The Neighbors check: after a command for one project, every other has the same containers, images, data, snapshots,
 * domains and secrets, unless the dry run named it. A project is compared only while nothing else can change it: from
 * some time after the last fault, command for a host, or command of its own, until the next one.
 */
import { boundariesLevel } from '../../crdt/levels.ts';
import type { Belongings } from './belongings.ts';
import { Violation } from './state.ts';

/** How long after its end a command for a project, and any other change, can still change a project. */
export const [commandEffectMs, faultEffectMs] = [6_000, 20_000];

export interface Observer {
  nowMs(): number;
  /** Reads what these projects have. It leaves out those that may change without a command. */
  observe(projects: readonly string[]): Promise<ReadonlyMap<string, Belongings>>;
}

interface Cause {
  /** The projects that it may change. */
  readonly projects: readonly string[];
  untilMs: number;
}

interface Command extends Cause {
  readonly line: string;
  /** The output of its dry run, if that has succeeded. */
  preview: string;
  hasSucceeded: boolean;
}

interface Reading {
  readonly atMs: number;
  readonly had: Belongings;
}

export interface WatchedCommand {
  /** Takes the output of a dry run that has succeeded. A refusal that names a project permits nothing. */
  previewed(text: string): void;
  end(hasSucceeded: boolean): void;
}

/** These commands must leave every project as it is, even one that they name. */
const changesNoProject = /^(env set level|project isolate|image rm --unused) /;
const keepsImages = /^project (stop|start|restart|move) /;
const stopsProject = /^(down|project stop) /;

export class Neighbors {
  /** How often a project was compared after a command for another. */
  comparisons = 0;
  readonly #projects: readonly string[];
  readonly #observer: Observer;
  readonly #faults: Cause[] = [];
  readonly #commands: Command[] = [];
  readonly #last = new Map<string, Reading>();
  /** Until this time the feature level is so low that projects share the image of a tag. */
  #sharesImagesUntilMs: number;

  constructor(projects: readonly string[], observer: Observer, sharesImages = false) {
    this.#projects = projects;
    this.#observer = observer;
    this.#sharesImagesUntilMs = sharesImages ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
  }

  /** Records the start of something that may change every project. Returns a function that records its end. */
  disturb(): () => void {
    const fault = { projects: this.#projects, untilMs: Number.POSITIVE_INFINITY };
    this.#faults.push(fault);
    return () => void (fault.untilMs = this.#observer.nowMs() + faultEffectMs);
  }

  /** Runs a step that may change every project. */
  async during<T>(step: () => Promise<T>): Promise<T> {
    await this.check();
    return await step().finally(this.disturb());
  }

  /** Records the start of a command, before its dry run. */
  async begin(line: string): Promise<WatchedCommand> {
    const isNeutral = changesNoProject.test(line);
    const projects = isNeutral ? [] : this.#projects.filter((name) => isTypedIn(line, name));
    if (!isNeutral && projects.length === 0) {
      await this.check();
      return { previewed: () => undefined, end: this.disturb() };
    }
    await this.#read(this.#projects);
    const untilMs = Number.POSITIVE_INFINITY;
    const command: Command = { line, projects, untilMs, preview: '', hasSucceeded: false };
    this.#commands.push(command);
    return {
      previewed: (text) => void (command.preview = isNeutral ? '' : text),
      end: (hasSucceeded) => {
        Object.assign(command, { hasSucceeded, untilMs: this.#observer.nowMs() + commandEffectMs });
        if (hasSucceeded && line.startsWith(`env set level ${boundariesLevel}`))
          this.#sharesImagesUntilMs = Math.min(this.#sharesImagesUntilMs, command.untilMs);
      },
    };
  }

  /** Whether a project was read since this time, and found in the middle of a deployment. */
  isDeploying(name: string, sinceMs: number): boolean {
    const last = this.#last.get(name);
    return last !== undefined && last.atMs >= sinceMs && last.had.isDeploying;
  }

  /** Compares the projects that a command may have changed since they were last read. */
  async check(): Promise<void> {
    const due = [...this.#last].filter(([, { atMs }]) => this.#commandsSince(atMs).length > 0);
    await this.#read(due.map(([name]) => name));
  }

  #commandsSince(atMs: number): readonly Command[] {
    return this.#commands.filter(({ untilMs }) => untilMs > atMs);
  }

  #isLeftAlone(name: string, sinceMs: number, commands = this.#commands): boolean {
    return [...this.#faults, ...commands].every(
      ({ projects, untilMs }) => !projects.includes(name) || untilMs <= sinceMs,
    );
  }

  async #read(names: readonly string[]): Promise<void> {
    const atMs = this.#observer.nowMs();
    const alone = names.filter((name) => this.#isLeftAlone(name, atMs));
    if (this.#projects.length < 2 || alone.length === 0) return;
    const found = await this.#observer.observe(alone).catch((error: unknown) => {
      // A background command looks at the hosts while a step powers them off.
      if (this.#faults.some(({ untilMs }) => untilMs > atMs)) return [];
      throw error;
    });
    for (const [name, has] of found) {
      const last = this.#last.get(name);
      if (last === undefined) this.#last.set(name, { atMs, had: has });
      else if (last.atMs <= atMs)
        this.#last.set(name, { atMs, had: this.#compare(name, last, has) });
    }
  }

  /** Returns what the project must still have at the next comparison. */
  #compare(name: string, { atMs, had }: Reading, has: Belongings): Belongings {
    const suspects = this.#commandsSince(atMs).filter(({ projects }) => !projects.includes(name));
    const previews = suspects.map(({ preview }) => preview).join('\n');
    const isNamed = new RegExp(`\\b${name}\\b`).test(previews);
    // The owner of a domain must be named itself, and not only as part of the name of a service.
    const isOwnerNamed = new RegExp(`(?<![\\w/-])${name}(?![\\w-])`).test(previews);
    const isAlone = this.#isLeftAlone(name, atMs);
    const isBlamed = isAlone && suspects.length > 0;
    // A stopped project has no containers, so only its start shows that it has been given another image.
    const mayDeploy = this.#commands.filter(({ line }) => !keepsImages.test(line));
    const mustKeepImages =
      !had.isDeploying &&
      this.#isLeftAlone(name, atMs, mayDeploy) &&
      !(isNamed && atMs < this.#sharesImagesUntilMs);
    const changes = [
      ...(isBlamed && !isNamed ? this.#changes(had, has, suspects) : []),
      ...(isBlamed && !isOwnerNamed ? difference('domain', had.domains, has.domains) : []),
      ...(mustKeepImages ? imageChanges(had, has) : []),
    ];
    if (changes.length > 0) throw violation(name, suspects, changes);
    if (isBlamed) this.comparisons++;
    return {
      ...has,
      images: mustKeepImages && has.images.length === 0 ? had.images : has.images,
      // A database that does not respond now must have its data when it does.
      data: new Map([...(isAlone && !isNamed ? had.data : []), ...has.data]),
    };
  }

  #changes(had: Belongings, has: Belongings, suspects: readonly Command[]): readonly string[] {
    // After a fault or a command for a host, Trellis may move a project at any later time.
    const isMoved = this.#faults.length > 0 && had.hosts.join() !== has.hosts.join();
    const stopped = suspects
      .filter(({ line, hasSucceeded }) => hasSucceeded && stopsProject.test(line))
      .flatMap(({ projects }) => projects.filter((name) => had.uses.includes(name)));
    const lost = [...had.data].flatMap(([database, writes]) => [
      ...new Set(writes).difference(new Set(has.data.get(database) ?? writes)),
    ]);
    return [
      ...(isMoved || had.isDeploying
        ? []
        : difference('container', had.containers, has.containers)),
      ...stopped.map((name) => `- database: ${name}`),
      ...(lost.length === 0 ? [] : [`- data: ${lost.join(' ')}`]),
      ...(had.isDeploying ? [] : difference('snapshot', had.snapshots, has.snapshots)),
      ...difference('secret', had.secrets, has.secrets),
    ];
  }
}

/** Whether a command has a project, or one of its services, secrets or files, as an argument. */
export function isTypedIn(line: string, project: string): boolean {
  return new RegExp(` (/root/)?${project}($|[ ./:-])`).test(line);
}

/** A project that stops has fewer images, so only another image counts. */
function imageChanges({ images: had }: Belongings, { images: has }: Belongings): readonly string[] {
  const isSame = had.length === 0 || has.every((id) => had.includes(id));
  return isSame ? [] : difference('image', had, has);
}

function difference(
  what: string,
  before: readonly string[],
  after: readonly string[],
): readonly string[] {
  const [had, has] = [new Set(before), new Set(after)];
  return [
    ...[...had.difference(has)].map((one) => `- ${what}: ${one}`),
    ...[...has.difference(had)].map((one) => `+ ${what}: ${one}`),
  ];
}

function violation(
  project: string,
  suspects: readonly Command[],
  changes: readonly string[],
): Violation {
  const lines = suspects.map(({ line }) => `\`${line}\``).join(' or ') || 'an earlier command';
  const previews = suspects.flatMap(({ line, preview }) =>
    preview === '' ? [] : `The dry run of \`${line}\` was:\n${preview}`,
  );
  return new Violation(
    'Neighbors',
    [`${lines} changed ${project}:`, ...changes, ...previews].join('\n'),
  );
}
