/** Decides what in a Compose project is secret, names the secrets, and collects their values. */
import { secretBytesMax } from '../../files/secrets.ts';
import type { StoredVariables, Variables } from '../variables.ts';
import { hasPassword, isDistinctive, isHarmlessValue, isSecretName } from './guess.ts';
import { Markers } from './markers.ts';

type Fields = Readonly<Record<string, unknown>>;

export interface SecretOptions {
  /** The names given with `--secret` and `--plain`. A plain '*' turns off all guesses. */
  readonly secret: readonly string[];
  readonly plain: readonly string[];
  /** The source of each secret that has a value and whose name starts with the project's. */
  readonly stored: Readonly<Record<string, string>>;
  /** With `--keep-secrets`, the applied services. Missing values then keep what is stored. */
  readonly keepFrom?: Readonly<Record<string, Fields>>;
  /** For a file that nobody watches being applied: stored secrets override its variables, and outlive its services. */
  readonly protectsStored?: boolean;
  readonly settings?: StoredVariables | undefined;
  /** Reads `.env` again with some variables overridden, which reveals the variables that are built from them. */
  readonly variablesWith?: (overrides: Variables) => Variables;
}

/** The secrets that a project declares, by name. The value is null if the stored one is kept. */
export type SecretValues = ReadonlyMap<string, Uint8Array | null>;

/** Leaves room for the project's name and a number. */
const nameCharsMax = 150;

/** Returns the name of a project's secret without the project's, which has no dots. */
export function withoutProject(name: string): string {
  return name.slice(name.indexOf('.') + 1);
}

/** Whether text can be stored as a secret and put back into a variable or command. */
export function isStorable(text: string): boolean {
  return !text.includes('\0') && new TextEncoder().encode(text).length <= secretBytesMax;
}

export class ProjectSecrets {
  readonly options: SecretOptions;
  readonly markers = new Markers();
  readonly values = new Map<string, Uint8Array | null>();
  /** The names in `options` that apply to something in the project. */
  readonly matched = new Set<string>();
  /** The applied variables that are kept because their `env_file` is missing, as 'SERVICE NAME'. */
  readonly kept = new Set<string>();
  /** The variables whose values are from an `env_file`, as 'SERVICE NAME PATH'. Undefined if no service has such a file. */
  fromEnvFiles: Set<string> | undefined;
  /** The variables that `x-trellis.secrets` binds to existing secrets. */
  readonly #bound: ReadonlyMap<string, string>;
  readonly #plainValues = new Set<string>();
  readonly #names = new Map<string, string>();
  readonly #taken: Set<string>;
  #project = '';

  constructor(options: SecretOptions, bound: ReadonlyMap<string, string>) {
    this.options = options;
    this.#bound = bound;
    this.#taken = new Set(bound.values());
  }

  /** Sets the project's name, and reserves the names that its top-level `secrets` section uses. */
  begin(project: string, declared: ReadonlyMap<string, { readonly external?: string }>): void {
    this.#project = project;
    for (const [name, source] of Object.entries(this.options.stored))
      if (this.options.protectsStored === true && source === project) this.keep(name);
    for (const { external } of declared.values())
      if (external !== undefined) this.#taken.add(external);
    for (const [name, { external }] of declared)
      if (external === undefined) this.nameOf(`secrets ${name}`, name);
  }

  /** Returns what the user chose for the first of these names that they gave, or null if they gave none. */
  choice(...names: readonly string[]): 'secret' | 'plain' | null {
    const { secret, plain } = this.options;
    const given = names.filter((name) => secret.includes(name) || plain.includes(name));
    for (const name of given) this.matched.add(name);
    if (given[0] === undefined) return plain.includes('*') ? 'plain' : null;
    return secret.includes(given[0]) ? 'secret' : 'plain';
  }

  isPlainValue(value: string): boolean {
    return this.#plainValues.has(value);
  }

  /** Adds markers for the stored variables that are secret, and for the unset or empty ones that stand for a stored secret. */
  withStored(variables: Variables): Variables {
    const { stored, keepFrom, protectsStored = false, settings } = this.options;
    const own = settings?.variables ?? {};
    const kept = keepFrom === undefined ? [] : Object.keys(stored).map(withoutProject);
    const missing = [...this.#bound.keys(), ...kept]
      .filter((name) => !Object.hasOwn(variables, name) || variables[name] === '' || protectsStored)
      .filter((name) => !Object.hasOwn(own, name))
      .concat(Object.keys(own).filter((name) => own[name] === null))
      .map((name) => [name, this.markers.add(name, null, { isVariable: true })]);
    return { ...variables, ...this.#derived(Object.fromEntries(missing) as Variables) };
  }

  /** Replaces the values of the project's secret variables with markers, including those that are built from others. */
  markAll(variables: Variables): Variables {
    const marked = Object.entries(this.mark(variables));
    const own = marked.filter(([, value]) => this.markers.areIn(value));
    return this.mark({ ...variables, ...this.#derived(Object.fromEntries(own)) });
  }

  mark(variables: Variables): Variables {
    const entries = Object.entries(variables).map(([name, value]) => {
      const text = this.markers.resolve(value);
      const isNew = this.#isSecretVariable(name, value) && this.markers.get(value)?.name !== name;
      const isMarked = isNew && text !== '' && isStorable(text);
      return [name, isMarked ? this.markers.add(name, text, { isVariable: true }) : value];
    });
    return Object.fromEntries(entries) as Variables;
  }

  #isSecretVariable(name: string, value: string): boolean {
    const choice = this.choice(name);
    if (this.#bound.has(name) || choice === 'secret') return true;
    if (choice === 'plain') this.#plainValues.add(value);
    const isLikely = (isSecretName(name) && !isHarmlessValue(value)) || hasPassword(value);
    return choice === null && (isLikely || this.markers.areIn(value));
  }

  /** Returns the marked variables together with those that `.env` builds from them. */
  #derived(marked: Variables): Variables {
    const all = Object.keys(marked).length === 0 ? {} : this.options.variablesWith?.(marked);
    const built = Object.entries(all ?? {}).filter(([, value]) => this.markers.areIn(value));
    return { ...Object.fromEntries(built), ...marked };
  }

  /** Returns the name of the secret for `key`: PROJECT.NAME, followed by a number if that is taken. */
  nameOf(key: string, name: string): string {
    const base = `${this.#project}.${name.replaceAll(/[^\w.-]/g, '_').slice(0, nameCharsMax)}`;
    let found = this.#names.get(key);
    for (let number = 1; found === undefined; number++) {
      const candidate = number === 1 ? base : `${base}.${number}`;
      if (!this.#taken.has(candidate)) found = candidate;
    }
    this.#names.set(key, found);
    this.#taken.add(found);
    return found;
  }

  /** Declares the secret that a marker stands for, and returns its name. */
  declare(marker: string): string {
    const { name, isVariable, text } = this.markers.get(marker)!;
    const value = this.bytesOf(text);
    const bound = isVariable ? this.#bound.get(name) : undefined;
    if (bound !== undefined && value === null) return this.keep(bound);
    const own = bound?.startsWith(`${this.#project}.`) === true ? bound : this.nameOf(marker, name);
    this.values.set(own, value);
    return own;
  }

  /** Returns the bytes of resolved text, or null if part of it is missing. */
  bytesOf(text: string): Uint8Array | null {
    return this.markers.areIn(text) ? null : new TextEncoder().encode(text);
  }

  /** Ends a warning about a readable value. A commit has no flags with which to confirm it. */
  plainHint(name: string): string {
    return this.options.protectsStored === true ? '' : `, which \`--plain ${name}\` confirms`;
  }

  isStored(name: string): boolean {
    return Object.hasOwn(this.options.stored, name);
  }

  /** Refers to an existing secret. If it is the project's, it is declared so that `--prune` keeps it. */
  keep(name: string): string {
    if (this.isStored(name) && !this.values.has(name)) this.values.set(name, null);
    return name;
  }

  /** Removes the values of secret variables from a message that may quote a field. */
  mask(message: string): string {
    return this.markers
      .all()
      .filter(
        ({ isVariable, text }) => isVariable && (isDistinctive(text) || this.markers.areIn(text)),
      )
      .reduce((masked, { name, text }) => masked.replaceAll(text, () => `\${${name}}`), message);
  }
}
