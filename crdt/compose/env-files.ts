/**
 * Decides which stored variables a service gets through `env_file`. Only `.env` stands for all of them. Any other file
 * gets those that it is known to have, also if it is missing.
 */
import type { FileNode } from '../file/file-tree.ts';
import { firstOf } from '../listed.ts';
import { shellQuote } from '../text.ts';
import { readAllVariables } from './env-text.ts';
import { joined, shownPath } from './paths.ts';
import type { ProjectFiles } from './project-files.ts';
import type { ServiceReading } from './reading.ts';
import type { Variables } from './variables.ts';

type Pairs = readonly (readonly [string, string])[];

/** Returns the variables of the example that is next to an env file. */
export function exampleOf(files: ProjectFiles, path: string): Variables {
  const text = ['example', 'sample', 'template', 'dist']
    .map((end) => files.text(`${path}.${end}`))
    .find((one) => one !== null);
  return readAllVariables([{ fileName: path, text: text ?? '' }], {}).ok;
}

export function isDotEnv(base: string, path: string): boolean {
  return joined('', path) === joined(base, '.env');
}

/** The `env_file` entries of one service. */
export class EnvFiles {
  readonly #service: ServiceReading;
  /** The names in the service's `environment`. */
  readonly #written: ReadonlySet<string>;
  /** The stored variables of the whole project. */
  readonly #stored: ReadonlyMap<string, string>;
  /** The names of the variables that are stored for this service. The daemon adds their values. */
  readonly #overrides: readonly string[];
  /** With `--keep-secrets`, the names of the service's applied variables. */
  readonly #applied: readonly string[];
  /** The required files that are missing, and for which no value is stored. */
  readonly #unstored: { readonly node: FileNode; readonly path: string }[] = [];

  constructor(service: ServiceReading, written: ReadonlySet<string>) {
    const { settings, keepFrom } = service.project.vault?.options ?? {};
    const names = Object.keys(settings?.variables ?? {});
    this.#service = service;
    this.#written = written;
    this.#stored = new Map(names.map((name) => [name, service.variables[name] ?? '']));
    this.#overrides = settings?.overrides[service.service] ?? [];
    this.#applied = Object.keys(keepFrom?.[service.service]?.['env'] ?? {});
  }

  /** Returns the variables of a file that exists. Stored variables extend `.env`, and replace values in other files. */
  present(path: string, own: ReadonlyMap<string, string>): Pairs {
    const isAll = isDotEnv(this.#service.project.base, path);
    this.#record(
      path,
      [...own.keys()].filter((name) => !isAll || !this.#stored.has(name)),
    );
    return [...own, ...[...this.#stored].filter(([name]) => isAll || own.has(name))];
  }

  /** Returns the variables that take the place of a missing file, and reports a required file that has none. */
  missing(node: FileNode, path: string, isRequired: boolean): Pairs {
    const { project } = this.#service;
    const isAll = isDotEnv(project.base, path);
    const named = this.#namedFor(path);
    // An optional file that a commit lacks gives nothing, but `--keep-secrets` promises to keep its variables.
    const mayKeep = isRequired || isAll || project.vault?.options.protectsStored !== true;
    const kept = mayKeep ? this.#keep(named) : [];
    if (!isRequired && !isAll) {
      this.#record(path, kept);
      return [];
    }
    const example = Object.keys(exampleOf(project.files, path));
    const given = [...this.#stored].filter(
      ([name]) => isAll || named.includes(name) || example.includes(name),
    );
    const isOverride = (name: string): boolean => this.#overrides.includes(name);
    // These were stored from a file since the last deployment. That file may have fewer variables than it had then.
    const imported = this.#recorded(this.#service.service, '*').filter(isOverride);
    const stored = [...given.map(([name]) => name), ...named.filter(isOverride), ...imported];
    this.#record(path, [...kept, ...stored.filter((name) => !isAll || !this.#stored.has(name))]);
    if (!isRequired) return given;
    const lacking = named.filter((name) => !stored.includes(name) && !kept.includes(name));
    const isIncomplete =
      !isAll && imported.length === 0 && lacking.some((name) => !this.#written.has(name));
    if (stored.length + kept.length === 0 || isIncomplete) this.#refuse(node, path);
    else if (kept.length > 0) {
      const message = `${path} is missing, so the applied variables are kept: ${firstOf(kept)}`;
      this.#service.warn(node, 'env_file', message);
      if (stored.length === 0 && !isAll) this.#unstored.push({ node, path });
    }
    return given;
  }

  /**
   * Refuses to take stored variables from a running service if they may belong to a required file. Releases up to 0.4.0
   * gave all of them for a missing file, and did not record which were its own.
   */
  refuseUnclear(found: ReadonlyMap<string, string>): void {
    const isLost = (name: string): boolean =>
      this.#stored.has(name) && !found.has(name) && !this.#overrides.includes(name);
    if (this.#applied.some(isLost))
      for (const { node, path } of this.#unstored) this.#refuse(node, path);
  }

  #refuse(node: FileNode, path: string): void {
    const { project, service } = this.#service;
    const options = isDotEnv(project.base, path) ? '' : ` --service ${service}`;
    const command = `trellis project set-variables ${project.name}${options} --from-file ${shellQuote(shownPath(path))}`;
    const message = `${path}: no such file; add it, or store its variables with \`${command}\``;
    this.#service.error(node, 'env_file', message);
  }

  /** Lists the variables that a file had at the last deployment, or when it was stored for the whole project. */
  #namedFor(path: string): readonly string[] {
    const file = joined('', path);
    return [...this.#recorded(this.#service.service, file), ...this.#recorded('*', file)];
  }

  /** Keeps the applied variables that are from a missing file and not stored, and returns their names. */
  #keep(named: readonly string[]): readonly string[] {
    const { project, service, name: key } = this.#service;
    const isRecorded = project.vault?.options.settings !== undefined;
    const possible = isRecorded ? [...named, ...this.#recorded(service, '*')] : this.#applied;
    const names = this.#applied.filter(
      (name) => possible.includes(name) && !this.#stored.has(name) && !this.#written.has(name),
    );
    for (const name of names) project.vault!.kept.add(`${key} ${name}`);
    return names;
  }

  #recorded(service: string, path: string): readonly string[] {
    const entries = this.#service.project.vault?.options.settings?.fromEnvFiles ?? [];
    return entries.flatMap((entry) => {
      const [, name = ''] = entry.split(' ', 2);
      return entry === `${service} ${name} ${path}` ? name : [];
    });
  }

  #record(path: string, names: readonly string[]): void {
    const { project, service } = this.#service;
    if (project.vault === null) return;
    const entries = (project.vault.fromEnvFiles ??= new Set());
    for (const name of names) entries.add(`${service} ${name} ${joined('', path)}`);
  }
}
