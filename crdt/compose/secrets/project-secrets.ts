/**
 * Collects the secrets that a Compose project declares, and their values, while the project is read.
 *
 * First, the files are loaded with markers in place of the secret variables (`variables`). Once the project's name is
 * known, `setProject` is called. Then the services are converted, and each marker or file that they use becomes a named
 * secret in `values`.
 */
import type { StoredVariables, Variables } from '../variables.ts';
import { Markers } from './markers.ts';
import { SecretChoices } from './secret-choices.ts';
import { SecretNames } from './secret-names.ts';
import { SecretVariables } from './secret-variables.ts';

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

/** Returns the name of a project's secret without the project's, which has no dots. */
export function withoutProject(name: string): string {
  return name.slice(name.indexOf('.') + 1);
}

export class ProjectSecrets {
  readonly options: SecretOptions;
  readonly markers = new Markers();
  readonly choices: SecretChoices;
  readonly variables: SecretVariables;
  /** The secrets that have been declared so far. See `SecretValues`. */
  readonly values = new Map<string, Uint8Array | null>();
  /** The applied variables that are kept because their `env_file` is missing, as 'SERVICE NAME'. */
  readonly kept = new Set<string>();
  /** The variables whose values are from an `env_file`, as 'SERVICE NAME PATH'. Undefined if no service has such a file. */
  fromEnvFiles: Set<string> | undefined;
  /** The existing secret that `x-trellis.secrets` binds to each variable, by the variable's name. */
  readonly #bindings: ReadonlyMap<string, string>;
  /** Null until `setProject` is called. */
  #names: SecretNames | null = null;

  constructor(options: SecretOptions, bindings: ReadonlyMap<string, string>) {
    this.options = options;
    this.#bindings = bindings;
    this.choices = new SecretChoices(options.secret, options.plain);
    this.variables = new SecretVariables({
      markers: this.markers,
      choices: this.choices,
      boundVariables: new Set(bindings.keys()),
      variablesWith: options.variablesWith,
    });
  }

  get names(): SecretNames {
    if (this.#names === null) throw new Error('secrets cannot be named before their project');
    return this.#names;
  }

  /** Sets the project's name, and reserves the names that its top-level `secrets` section uses. */
  setProject(project: string, section: ReadonlyMap<string, { readonly external?: string }>): void {
    if (this.options.protectsStored === true)
      for (const [name, source] of Object.entries(this.options.stored))
        if (source === project) this.keep(name);
    const externalNames = [...section.values()].flatMap(({ external }) => external ?? []);
    this.#names = new SecretNames(project, [...this.#bindings.values(), ...externalNames]);
    for (const [name, { external }] of section)
      if (external === undefined) this.#names.assign(`secrets ${name}`, name);
  }

  /** Returns `variables` with markers for those whose values are secrets that only the cluster has. */
  markStoredVariables(variables: Variables): Variables {
    return this.variables.markAsStored(variables, this.#storedVariableNames(variables));
  }

  /** Lists the variables that take their values from stored secrets, given the `local` variables of this client. */
  #storedVariableNames(local: Variables): readonly string[] {
    const { stored, keepFrom, protectsStored = false, settings } = this.options;
    // The variables that are set in the cluster. The secret ones have the value null.
    const inCluster = settings?.variables ?? {};
    const secretInCluster = Object.keys(inCluster).filter((name) => inCluster[name] === null);

    const hasLocalValue = (name: string): boolean =>
      Object.hasOwn(local, name) && local[name] !== '';
    const keptNames = keepFrom === undefined ? [] : Object.keys(stored).map(withoutProject);
    const filledFromSecrets = [...this.#bindings.keys(), ...keptNames]
      .filter((name) => protectsStored || !hasLocalValue(name))
      .filter((name) => !Object.hasOwn(inCluster, name));
    return [...filledFromSecrets, ...secretInCluster];
  }

  /** Declares the secret that a marker stands for, and returns its name. */
  declare(marker: string): string {
    const { name, isVariable, text } = this.markers.get(marker)!;
    const value = this.bytesOf(text);
    const boundSecret = isVariable ? this.#bindings.get(name) : undefined;
    if (boundSecret !== undefined && value === null) {
      this.keep(boundSecret);
      return boundSecret;
    }
    // A local value may replace a bound secret only if that secret belongs to this project.
    const replacesBound = boundSecret !== undefined && this.names.hasProjectPrefix(boundSecret);
    const secret = replacesBound ? boundSecret : this.names.assign(marker, name);
    this.values.set(secret, value);
    return secret;
  }

  /** Declares a stored secret of the project without a new value, so that `--prune` keeps it. Ignores other names. */
  keep(name: string): void {
    if (this.isStored(name) && !this.values.has(name)) this.values.set(name, null);
  }

  isStored(name: string): boolean {
    return Object.hasOwn(this.options.stored, name);
  }

  /** Returns the bytes of resolved text, or null if part of it is missing. */
  bytesOf(text: string): Uint8Array | null {
    return this.markers.areIn(text) ? null : new TextEncoder().encode(text);
  }

  /** Adds the flag that confirms a readable value to a warning about it, except for a Git commit, which has no flags. */
  withPlainHint(warning: string, name: string): string {
    if (this.options.protectsStored === true) return warning;
    return `${warning}, which \`--plain ${name}\` confirms`;
  }
}
