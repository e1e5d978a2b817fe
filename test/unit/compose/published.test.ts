/** Tests the Compose files of public projects, if their folder exists next to the checkout. */
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { readVariables } from '../../../crdt/compose/env-text.ts';
import { root } from '../house/repository.ts';
import type { ProjectFiles } from '../../../crdt/compose/project-files.ts';
import { exportedAgain, read } from './project.ts';
import type { SecretOptions } from '../../../crdt/compose/secrets/project-secrets.ts';
import { renderSecrets } from '../../../crdt/file/templates.ts';

const published = path.join(root, '../shared/inputs/compose');
const folders = existsSync(published) ? readdirSync(published) : [];
/** Scripts that the projects mount but that are missing from their folders. */
const leftOut = ['./init-data.sh'];

function composeIn(folder: string): { directory: string; names: readonly string[] } {
  const directory = ['', 'local'].map((name) => path.join(published, folder, name));
  const here = directory.find((one) => yamlIn(one).length > 0) ?? '';
  return { directory: here, names: yamlIn(here) };
}

function yamlIn(directory: string): readonly string[] {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const found = names.filter((name) => /^(docker-)?compose[\w.-]*\.ya?ml$/.test(name));
  return found.toSorted((a, b) => a.length - b.length);
}

function readFolder(folder: string, secrets?: SecretOptions) {
  const { directory, names } = composeIn(folder);
  const at = (name: string) => path.resolve(directory, name);
  const text = (name: string) => (existsSync(at(name)) ? readFileSync(at(name), 'utf8') : null);
  const [first = '', ...more] = names;
  const variables = readVariables(text('.env') ?? '', {});
  if (variables.errors.length > 0) throw new Error(JSON.stringify(variables.errors));
  const files = {
    text,
    bytes: (name: string) => readFileSync(at(name)),
    inside: () => null,
    kind: (name: string) => {
      if (leftOut.includes(name)) return 'file';
      if (!existsSync(at(name))) return 'missing';
      const found = statSync(at(name));
      if (!found.isDirectory()) return found.isFile() ? 'file' : 'other';
      return readdirSync(at(name)).length > 0 ? 'directory' : 'empty directory';
    },
    pack: () => ({ hash: '0'.repeat(64) }),
    packText: () => ({ hash: '0'.repeat(64) }),
  } satisfies ProjectFiles;
  const made = read(text(first) ?? '', {
    fileName: first,
    more: more.map((fileName) => ({ fileName, text: text(fileName) ?? '' })),
    variables: variables.ok,
    secrets,
    files,
  });
  return { made, files };
}

test('reads public Compose projects without errors or pinning them to a host', () => {
  for (const folder of folders) {
    const { errors, bound } = readFolder(folder).made;
    expect({ folder, errors, bound }).toEqual({ folder, errors: [], bound: [] });
  }
});

test('exports public projects without changing them', () => {
  for (const folder of folders) {
    const { made, files } = readFolder(folder);
    const { before, after, file } = exportedAgain(made, { files });
    expect(after, file).toBe(before);
    expect(file, folder).not.toContain('cannot be expressed');
  }
});

test('gives public projects the same variables and commands with secrets, and exports them without values', () => {
  const secrets = { secret: [], plain: [], stored: {} };
  for (const folder of folders) {
    const { made, files } = readFolder(folder, secrets);
    const textsOf = ({ services }: typeof made): unknown =>
      JSON.parse(
        JSON.stringify(
          Object.values(services).map(({ env, command, health }) => [env, command, health]),
        ),
        (_key, value: unknown) =>
          typeof value === 'string' ? renderSecrets(value, (name) => made.secrets[name]!) : value,
      );
    expect(textsOf(made), folder).toEqual(textsOf(readFolder(folder).made));
    const { before, after, file } = exportedAgain(made, { files, secrets });
    expect(after, file).toBe(before);
    expect(file, folder).not.toContain('cannot be');
  }
});
