/** Values and files as everybody sees them, and the copy of them that a plan keeps with each service. */
import type { Hash, ObjectId } from '../ids.ts';

interface Declared {
  readonly id: ObjectId;
  readonly name: string;
  readonly source: string;
  readonly needs?: number;
}

export interface ConfigValue extends Declared {
  readonly default?: string;
  /** Absent: it is required unless it has a default. */
  readonly isRequired?: boolean;
  readonly description?: string;
  /** Refused wherever it is set, until secrets can be sealed. */
  readonly isSecret?: true;
  /** The environment's own value, set by a command. */
  readonly own?: string;
}

/** At most one of the three is there. */
export interface FileBody {
  readonly template?: string;
  readonly content?: string;
  /** Content that is too large for a document, or no text. */
  readonly blob?: Hash;
}

export interface FileVariant extends FileBody {
  /** Metadata that a host must have, all of it. */
  readonly when: Readonly<Record<string, string>>;
}

/** A file without the place where it lies. */
export interface FileMaking extends FileBody {
  readonly variants?: readonly FileVariant[];
  readonly onChange: 'restart' | 'reload' | 'none';
  /** Four octal digits. */
  readonly mode: string;
  /** USER or USER:GROUP. */
  readonly owner: string;
  readonly drift: 'restore' | 'keep';
}

export interface ConfigFile extends Declared, FileMaking {
  /** Where it lies on the hosts of `role`. Both are there, or neither. */
  readonly path?: string;
  readonly role?: string;
}

export interface FileMount {
  readonly file: string;
  /** Path in the container. With a slash at its end: a directory, in which the file has its own name. */
  readonly mount: string;
}

/**
 * Values, ports and files that a service or a file refers to, as they were when a plan was made. Being part of a service's description, a
 * change of them is rolled out like any other, and the former description has the former content. All lists are sorted by name.
 */
export interface Given {
  /** Null: an optional value that nobody has set. */
  readonly values: readonly (readonly [name: string, text: string | null])[];
  readonly services: readonly GivenService[];
  readonly files: readonly GivenFile[];
}

export interface GivenService {
  readonly name: string;
  readonly ports: readonly (readonly [name: string, number: number])[];
}

export interface GivenFile extends FileMaking {
  readonly name: string;
}

export const filesLevel = 6;
/** Of a template, and of content that is kept in the document. */
export const inlineBytesMax = 64 << 10;

/** Null: it is optional and not set. Undefined: it is missing. */
export function textOfValue(
  value: Pick<ConfigValue, 'own' | 'default' | 'isRequired'>,
): string | null | undefined {
  return value.own ?? value.default ?? (value.isRequired === false ? null : undefined);
}

/** The file's own text first, where it has one. */
export function bodiesOf(file: FileBody & Pick<FileMaking, 'variants'>): readonly FileBody[] {
  return [...(hasBody(file) ? [file] : []), ...(file.variants ?? [])];
}

export function hasBody({ template, content, blob }: FileBody): boolean {
  return (template ?? content ?? blob) !== undefined;
}

/** The first variant that fits the host, else the file's own text; null: it has none. */
export function bodyFor(file: FileMaking, meta: Readonly<Record<string, string>>): FileBody | null {
  const variant = file.variants?.find(({ when }) => hasMeta(meta, when));
  return variant ?? (hasBody(file) ? file : null);
}

export function hasMeta(
  meta: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(wanted).every(([key, text]) => meta[key] === text);
}

export function blobsOf(files: Iterable<FileMaking>): readonly Hash[] {
  return [...files].flatMap(bodiesOf).flatMap(({ blob }) => blob ?? []);
}
