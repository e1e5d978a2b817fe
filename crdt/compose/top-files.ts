/**
 * Reads the top-level `secrets` and `configs`, whose contents come from a local file, a variable or inline text. The
 * contents are uploaded separately and referenced by hash, so they never appear in the desired state or in output.
 */
import { join, type MapEntry, type Place } from '../file/file-tree.ts';
import { scalarText, textIn } from './nodes.ts';
import { readDeclarations, nonEmptyEntry } from './top.ts';
import type { Variables } from './variables.ts';
import { variablesAt, type Loading } from './parse-file.ts';

export interface DeclaredFile {
  readonly at: Place;
  readonly from:
    | { readonly path: string }
    | { readonly text: string }
    /** The reason why the contents are unavailable, and what to do about it. */
    | { readonly fault: string };
  /** For `external: true`, the name of the secret in the cluster. */
  readonly external?: string;
}

/** Fields that only Docker Swarm uses to produce the contents. */
const ofSwarm = ['driver', 'driver_opts', 'template_driver'] as const;

const known = ['file', 'environment', 'content', 'external', 'name', 'labels', ...ofSwarm] as const;

export function readDeclaredFiles(
  section: 'secrets' | 'configs',
  entry: MapEntry | undefined,
  loading: Loading,
): ReadonlyMap<string, DeclaredFile> {
  const { errors } = loading;
  return readDeclarations(section, entry, { errors, known }, (fields, { key, at }, path) => ({
    at,
    from: sourceOf(fields, key, path, variablesAt(loading, path)),
    ...externalOf(fields, key),
  }));
}

function externalOf(
  fields: ReadonlyMap<string, MapEntry>,
  key: string,
): Pick<DeclaredFile, 'external'> {
  const entry = nonEmptyEntry(fields, 'external');
  if (entry === undefined) return {};
  return { external: scalarText(fields.get('name')?.value) ?? textIn(entry.value, 'name') ?? key };
}

function sourceOf(
  fields: ReadonlyMap<string, MapEntry>,
  name: string,
  path: string,
  variables: Variables,
): DeclaredFile['from'] {
  const of = (key: string): string | undefined => scalarText(fields.get(key)?.value);
  if (nonEmptyEntry(fields, 'external') !== undefined) {
    const todo = `save it to a file next to the Compose file and refer to that: \`${name}: { file: ./${name}.txt }\``;
    return { fault: `${join(path, 'external')} is not supported yet; ${todo}` };
  }
  const swarm = ofSwarm.find((field) => fields.has(field));
  if (swarm !== undefined) return { fault: `${join(path, swarm)} is not supported yet; remove it` };
  const [file, variable] = [of('file'), of('environment')];
  if (file !== undefined) return { path: file };
  if (fields.has('content')) return { text: of('content') ?? '' };
  if (variable === undefined)
    return { fault: `${path} requires \`file\`, \`environment\` or \`content\`` };
  const value = Object.hasOwn(variables, variable) ? variables[variable] : undefined;
  if (value !== undefined) return { text: value };
  return { fault: `${path}: variable ${variable} is not set; set it in .env` };
}
