/** The Secrets check for one project: in the end, its database reads the value that the operator set last. */
import { firstPassword } from './projects.ts';
import { Violation } from './state.ts';

export class Secret {
  readonly name: string;
  /** Set once the operator has given up a host or its vault. */
  mayBeLost = false;
  /** Set if the secret's file is committed, so that any deployment from Git can bring back its first value. */
  isCommitted = false;
  readonly #project: string;
  /** The values that the secret can have. There are several after a change with an uncertain outcome. */
  #current: readonly string[] = [firstPassword];
  #previous: readonly string[] = [];
  /** Every value that the secret has had. */
  readonly #past = new Set([firstPassword]);

  constructor(project: string) {
    this.#project = project;
    this.name = `${project}.password`;
  }

  /** Records a command with its input. It is certain if it has succeeded and no other change can compete with it. */
  record(line: string, input: string, isCertain: boolean): void {
    const [current, previous] = [this.#current, this.#previous];
    for (const value of current) this.#past.add(value);
    // A version of a project or service includes its secrets, and the explorer does not track which one is restored.
    const rollbacks = [`project rollback ${this.#project} `, `service rollback ${this.#project}-`];
    if (rollbacks.some((start) => line.startsWith(start)) && !line.includes('--keep-secrets')) {
      this.#current = this.#previous = [...this.#past];
      return;
    }
    const isApply = line.startsWith('apply ') && line.includes(`/${this.#project}/`);
    const verb = /^secret (put|import|rollback) /.exec(line)?.[1];
    if (!isApply && (verb === undefined || !line.includes(` ${this.#project}.`))) return;
    const given = isApply ? firstPassword : input.replace('password=', '');
    const values = verb === 'rollback' ? previous : [given];
    const isReplaced = isCertain && !isApply;
    this.#current = isReplaced ? values : [...current, ...values];
    this.#previous = isReplaced ? current : [...previous, ...current];
  }

  /** Returns what is wrong with the value that the database reads, or null. */
  problemWith(value: string | undefined): string | null {
    if (this.isCommitted && value === firstPassword) return null;
    if (value === undefined || this.mayBeLost || this.#current.includes(value)) return null;
    return `${this.name} is '${value}' instead of '${this.#current.join("' or '")}'`;
  }

  /** Fails if the cluster asks for the value again. */
  checkAdvice(line: string): void {
    if (!this.mayBeLost && line.startsWith(`secret put ${this.name}`))
      throw new Violation('Secrets', `the value of ${this.name} is lost`);
  }
}
