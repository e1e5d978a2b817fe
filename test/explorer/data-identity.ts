/**
 * The Data identity check for one project: its database reads the data that it read before, unless a command with `--yes`
 * has named that data. Each reply says which edits the database was deployed with, and so which data it must have.
 */
import { updateDefaults } from '../../crdt/kinds/update.ts';
import { dataOf, mayBeUndone, type Data, type Edit } from './edits.ts';
import type { Project } from './projects.ts';
import { Violation } from './state.ts';

interface Consent {
  /** What the operator has read. It is null while the command runs. */
  text: string | null;
  /** The data that the database has left while the command ran. */
  readonly left: Data[];
}

export class DataIdentity {
  /** The edits of the version that responded last. */
  edits: readonly Edit[] = [];
  readonly #project: Project;
  #consents: Consent[] = [];
  #host: string | undefined;
  #lastUsed: { readonly consent: Consent; readonly left: Data } | undefined;
  /** When the first write was acknowledged since the database began to use its data. */
  #writtenMs = Number.POSITIVE_INFINITY;
  #requestedMs = Number.POSITIVE_INFINITY;

  constructor(project: Project) {
    this.#project = project;
  }

  get data(): Data | null {
    return dataOf(this.#project, this.edits);
  }

  noteWrite(atMs: number): void {
    this.#writtenMs = Math.min(this.#writtenMs, atMs);
  }

  /** Notes that another version was asked for. Its plan cannot know of data that is first written after this time. */
  noteRequest(atMs: number): void {
    this.#requestedMs = atMs;
  }

  /** Records the start of a command with `--yes`. Returns a function that takes its plan and its output. */
  consent(line: string): (text: string) => void {
    const consent: Consent = { text: null, left: [] };
    this.#consents.push(consent);
    return (text) => {
      consent.text = text;
      const unnamed = consent.left.find((data) => !isNamed(data, text));
      if (unnamed !== undefined)
        throw this.#violation(unnamed, `\`${line}\` did not say so:\n${text}`);
    };
  }

  /** Follows the version of a reply from a host. */
  follow(edits: readonly Edit[], host?: string): void {
    const isFailover = host !== this.#host;
    this.#host = host;
    const [before, mayReturn] = [this.data, mayBeUndone(this.edits)];
    this.edits = edits;
    if (before?.id === this.data?.id) return;
    const hadData = this.#writtenMs <= this.#requestedMs;
    // A version that another one replaces before its rollout is over is not the one that a rollback returns to.
    const isSuperseded = hadData && this.#requestedMs - this.#writtenMs < updateDefaults.watchMs;
    const isUndone = isSuperseded && this.#lastUsed?.left.id === this.data?.id;
    this.#writtenMs = Number.POSITIVE_INFINITY;
    if (before === null || mayReturn || isUndone) return;
    const consent =
      this.#consents.find(({ text }) => text !== null && isNamed(before, text)) ??
      this.#consents.findLast(({ text }) => text === null);
    if (hadData && consent === undefined)
      throw this.#violation(before, 'no command with --yes has named it');
    if (hadData && consent?.text === null) consent.left.push(before);
    // A failover in the middle of a rollout starts the previous version, and the same rollout then leaves its data again.
    const last = this.#lastUsed;
    if (isFailover && consent === undefined && last !== undefined && last.left.id === this.data?.id)
      this.#consents.push(last.consent);
    this.#lastUsed = consent && { consent, left: before };
    // A version that fails is tried again, and one that is spread runs beside its predecessor for a while.
    if (!mayBeUndone(edits) && this.data !== null)
      this.#consents = this.#consents.filter((one) => one !== consent);
  }

  #violation({ id }: Data, reason: string): Violation {
    const problem = `${this.#project.name} no longer reads its data (${id})`;
    return new Violation('Data identity', `${problem}, and ${reason}`);
  }
}

function isNamed({ name }: Data, text: string): boolean {
  return new RegExp(`${name}\\b`).test(text);
}
