/** Types for configuration values and files, and for the snapshot of them that a plan keeps with each service. */
import type { Hash } from '../ids.ts';
import type { SecretRef } from './secrets.ts';
import type { Named } from '../kinds/field.ts';

export interface ConfigValue extends Named {
  readonly default?: string;
  /** Whether the value must be set. By default it is required unless it has a default. */
  readonly isRequired?: boolean;
  readonly isPerEnvironment?: true;
  readonly description?: string;
  /** Set only while a file is parsed, which turns such a value into a secret. */
  readonly isSecret?: true;
  /** The value for this environment, set by a command. */
  readonly own?: string;
}

/** The contents of a configuration file. At most one field is set. */
export interface FileBody {
  readonly template?: string;
  readonly content?: string;
  /**
   * The hash of separately stored contents. Used if the file is binary or too large to include in the replicated
   * configuration.
   */
  readonly blob?: Hash;
}

export interface FileVariant extends FileBody {
  /** The metadata that a host must have to get this variant. All entries must match. */
  readonly when: Readonly<Record<string, string>>;
}

/** A configuration file's contents and options, without its location. */
export interface FileDefinition extends FileBody {
  readonly variants?: readonly FileVariant[];
  readonly onChange: 'restart' | 'reload' | 'none';
  /** The file mode, as four octal digits. */
  readonly mode: string;
  /** The file's owner, as USER or USER:GROUP. */
  readonly owner: string;
  readonly drift: 'restore' | 'keep';
}

export interface ConfigFile extends Named, FileDefinition {
  /** The file's path on the hosts of `role`. Either both fields are set or neither. */
  readonly path?: string;
  readonly role?: string;
}

export interface FileMount {
  readonly file: string;
  /** The path in the container. With a trailing slash it is a directory, in which the file keeps its own name. */
  readonly mount: string;
}

/**
 * A snapshot of the configuration values, ports and files that a service or file refers to, taken when a plan is
 * computed. It is part of the service's spec, so a change to any of them triggers a normal rollout, and a rollback
 * restores the previous contents. All lists are sorted by name.
 */
export interface ResolvedInputs {
  /** Pairs of name and value. The value is null if it is optional and not set. */
  readonly values: readonly (readonly [name: string, text: string | null])[];
  readonly services: readonly ResolvedService[];
  readonly files: readonly ResolvedFile[];
  /** Omitted if there are none. */
  readonly secrets?: readonly SecretRef[];
}

export interface ResolvedService {
  readonly name: string;
  readonly ports: readonly (readonly [name: string, number: number])[];
}

export interface ResolvedFile extends FileDefinition {
  readonly name: string;
}

export const filesLevel = 6;
/** The maximum size of a template, or of file contents that are stored directly in the replicated configuration. */
export const inlineBytesMax = 64 << 10;

/** Returns the effective text of a value: null if it is optional and unset, or undefined if it is required and unset. */
export function effectiveValue(
  value: Pick<ConfigValue, 'own' | 'default' | 'isRequired'>,
): string | null | undefined {
  return value.own ?? value.default ?? (value.isRequired === false ? null : undefined);
}

/** Lists a file's possible contents: its default contents, if any, followed by its variants. */
export function bodiesOf(file: FileBody & Pick<FileDefinition, 'variants'>): readonly FileBody[] {
  return [...(hasBody(file) ? [file] : []), ...(file.variants ?? [])];
}

export function hasBody({ template, content, blob }: FileBody): boolean {
  return (template ?? content ?? blob) !== undefined;
}

/**
 * Returns the first variant that matches a host's metadata, or else the file's default contents, or null if it has
 * none.
 */
export function bodyFor(
  file: FileDefinition,
  meta: Readonly<Record<string, string>>,
): FileBody | null {
  const variant = file.variants?.find(({ when }) => hasMeta(meta, when));
  return variant ?? (hasBody(file) ? file : null);
}

export function hasMeta(
  meta: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(wanted).every(([key, text]) => meta[key] === text);
}

export function blobsOf(files: Iterable<FileDefinition>): readonly Hash[] {
  return [...files].flatMap(bodiesOf).flatMap(({ blob }) => blob ?? []);
}
