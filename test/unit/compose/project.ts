/** Test helpers that read a Compose file with simulated local files. */
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { composeText } from '../../../crdt/compose/export/project.ts';
import { readCompose } from '../../../crdt/compose/read.ts';
import type { ComposeInput } from '../../../crdt/compose/read.ts';

/** Simulated files by path: their contents, or null for an empty directory. A trailing slash marks a nonempty directory. */
export type Beside = Readonly<Record<string, string | null>>;

export function read(text: string, more: Partial<ComposeInput> & { beside?: Beside } = {}) {
  const { beside = {}, ...input } = more;
  const packed: string[] = [];
  const made = readCompose({
    text,
    fileName: 'compose.yaml',
    directory: 'My_Shop.1',
    variables: {},
    profiles: [],
    role: 'main',
    mayMove: true,
    files: {
      text: (path) => beside[path] ?? null,
      bytes: (path) => Buffer.from(beside[path] ?? '', 'latin1'),
      inside: (path) => (path.startsWith('/home/shop/') ? path.replace('/home/shop', '.') : null),
      kind: (path) => {
        if (Object.hasOwn(beside, `${path}/`)) return 'directory';
        if (!Object.hasOwn(beside, path)) return 'missing';
        return beside[path] === null ? 'empty directory' : 'file';
      },
      pack: (path) => {
        packed.push(path);
        return { hash: String(packed.length).padStart(64, '0') };
      },
      packText: (content, rights) => {
        packed.push(`${content} ${JSON.stringify(rights)}`);
        return { hash: String(packed.length).padStart(64, '0') };
      },
    },
    ...input,
  });
  if ('errors' in made)
    return {
      errors: made.errors.map(({ line, message }) => `${line}: ${message}`),
      places: made.errors.map(({ file, line }) => `${file}:${line}`),
      warnings: [],
      warnedAt: [],
      hints: [],
      bound: [],
      missing: [],
      services: {} as Record<string, Record<string, unknown>>,
      packed,
      name: undefined,
      storage: undefined,
      builds: [],
      looks: {},
      secrets: {} as Record<string, string | null>,
    };
  const file = JSON.parse(made.ok.text) as {
    services: Record<string, Record<string, unknown>>;
    storage: unknown;
    sites?: unknown;
  };
  return {
    errors: [],
    places: [],
    name: made.ok.name,
    bound: made.ok.bound,
    missing: made.ok.missing,
    warnedAt: made.ok.warnings.map(
      ({ file: of = 'compose.yaml', line, message }) => `${of}:${line} ${message}`,
    ),
    warnings: made.ok.warnings.map(({ line, message }) => `${line}: ${message}`),
    hints: made.ok.siteHints.map(({ line, message }) => `${line}: ${message}`),
    services: file.services,
    storage: file.storage,
    sites: file.sites,
    packed,
    builds: made.ok.images.builds,
    looks: Object.fromEntries(made.ok.images.looks),
    secrets: Object.fromEntries(
      [...made.ok.secrets.values].map(([name, bytes]) => [
        name,
        bytes && Buffer.from(bytes).toString('latin1'),
      ]),
    ),
  };
}

/** Reads a file with one service `a` that has these fields. */
export function service(fields: string, more: Parameters<typeof read>[1] = {}) {
  const lines = fields.split('\n').map((line) => `    ${line}`);
  const made = read(
    `services:\n  a:\n    image: demo/a:1\n${lines.join('\n')}\nvolumes: { v: }\n`,
    more,
  );
  return { ...made, a: made.services['my-shop1-a'] ?? {} };
}

/** Exports a project and reads it again, returning both versions as comparable strings. */
export function exportedAgain(first: ReturnType<typeof read>, more: Parameters<typeof read>[1]) {
  const objectsOf = ({
    services,
    storage,
  }: Pick<ReturnType<typeof read>, 'services' | 'storage'>) =>
    objectsIn(JSON.stringify({ apiVersion: 'trellis/v1', services, storage }));
  const before = objectsOf(first);
  const project = first.name ?? '';
  const file = composeText({
    project,
    services: before.services,
    storage: before.storage.find(({ name }) => name === project),
  });
  const again = read(file, { ...more, projectName: project });
  // Ignore `begin` hashes, because `apply` keeps each directory's original one.
  const text = (value: unknown) => JSON.stringify(value, null, 1).replaceAll(/[:,]begin=\d+/g, '');
  return { file, errors: again.errors, before: text(before), after: text(objectsOf(again)) };
}
