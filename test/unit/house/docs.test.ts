/** Checks that the links, commands and files in the documentation exist, and that generated pages are up to date. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { errorDocsFile, renderErrorDocs } from '../../../bootstrap/generate/error-docs.ts';
import { commands } from '../../../daemon/commands/table.ts';
import packageJson from '../../../package.json' with { type: 'json' };
import { runsDocument } from '../../run/since.ts';
import { filesOf, root } from './repository.ts';

const documents = filesOf('**/*.md');

function read(file: string): string {
  return readFileSync(path.join(root, file), 'utf8');
}

describe.each(documents)('%s', (file) => {
  const text = read(file);

  test('links only to files that exist', () => {
    const targets = [...text.matchAll(/\]\(([^)#]+)(?:#[^)]*)?\)/g)].map(
      ([, target = '']) => target,
    );
    const local = targets.filter((target) => !/^[a-z]+:/.test(target));
    const broken = local.filter(
      (target) => !existsSync(path.join(root, path.dirname(file), target)),
    );
    expect(broken).toEqual([]);
  });

  test('links only to headings that exist', () => {
    const links = [...text.matchAll(/\]\(([^):#]*)#([^)]+)\)/g)];
    const broken = links.filter(([, target = '', anchor = '']) => {
      const page = target === '' ? file : path.posix.join(path.posix.dirname(file), target);
      return documents.includes(page) && !headingAnchors(read(page)).includes(anchor);
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  });

  test('mentions only npm scripts that exist', () => {
    const named = [...text.matchAll(/\bnpm run ([a-z0-9]+)/g)].map(([, name = '']) => name);
    const bare = [...text.matchAll(/\bnpm (start|test)\b/g)].map(([, name = '']) => name);
    expect([...named, ...bare].filter((name) => !Object.hasOwn(packageJson.scripts, name))).toEqual(
      [],
    );
  });

  test('uses only commands and flags that exist in its examples', () => {
    const examples = [...text.matchAll(/```sh\n([\s\S]*?)```/g)]
      .map(([, block = '']) => block)
      .join('\n');
    const lines = [
      ...examples.matchAll(/^ *(?:npx |docker exec trellis )?trellis ([a-z][^#\n]*)/gm),
    ];
    const wrong = lines.filter(([, rest = '']) => {
      const words = (rest.split(' -- ')[0] ?? '').trim().split(/\s+/);
      const command = findCommand(words);
      const known = new Set([...globalFlags, ...(command?.flags ?? []).map(({ name }) => name)]);
      const flags = words.filter((word) => word.startsWith('--')).map((word) => word.slice(2));
      return command === undefined || flags.some((flag) => !known.has(flag));
    });
    expect(wrong.map(([line]) => line)).toEqual([]);
  });

  test('mentions only source files that exist', () => {
    const used = [
      ...text.matchAll(
        /\b(?:bootstrap|daemon|crdt|plugins|test)\/[\w./-]+\.(?:ts|mjs|sh|yaml|md|template)\b/g,
      ),
    ];
    expect(used.map(([name]) => name).filter((name) => !existsSync(path.join(root, name)))).toEqual(
      [],
    );
  });
});

/** Returns the anchors that GitHub generates for the headings of a Markdown page. */
function headingAnchors(text: string): string[] {
  const headings = [...text.replaceAll(/```[\s\S]*?```/g, '').matchAll(/^#+ (.+)$/gm)];
  return headings.map(([, title = '']) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

/** Finds the command with the longest name that matches the start of a command line. */
function findCommand(words: readonly string[]): (typeof commands)[number] | undefined {
  const matches = commands.filter((command) =>
    command.words.every((word, index) => words[index] === word),
  );
  return matches.sort((a, b) => b.words.length - a.words.length)[0];
}

const globalFlags = ['json', 'yes', 'env', 'socket', 'context', 'help'];

test.each(['daemon', 'crdt', 'plugins', 'bootstrap', 'test'])(
  '%s/README.md is at most 60 lines',
  (dir) => {
    expect(read(`${dir}/README.md`).split('\n').length).toBeLessThanOrEqual(61);
  },
);

test('messages suggest only commands and flags that exist', () => {
  const wrong = filesOf('{daemon,crdt,plugins}/**/*.{ts,tsx}').flatMap((file) =>
    [...read(file).matchAll(/^(?!\s*(?:\/\/|\/?\*)).*`trellis .*/gm)]
      .flatMap(([line]) => [...line.matchAll(/(?:\\|'[^'`]*)`trellis ([a-z][^`\\']*)/g)])
      .flatMap(([, rest = '']) => {
        const words = (rest.split(/ -- | \| |(?<=^\w+ ?)\$/)[0] ?? '').trim().split(' ');
        const command = findCommand(words);
        const isGroup =
          !/^[a-z]/.test(words[1] ?? '') && commands.some((one) => one.words[0] === words[0]);
        const known = [...globalFlags, ...(command?.flags ?? []).map(({ name }) => name)];
        const flags = words.flatMap((word) => /^--([a-z-]+)/.exec(word)?.[1] ?? []);
        const isRight = command ? flags.every((flag) => known.includes(flag)) : isGroup;
        return isRight ? [] : `${file}: ${rest}`;
      }),
  );
  expect(wrong).toEqual([]);
});

const manual = filesOf('daemon/docs/{concepts,guides,reference}/*.md');

test.each([
  ['daemon/docs/README.md', manual],
  ['daemon/docs/internals/README.md', filesOf('daemon/docs/{internals,adr}/*.md')],
])('%s links to every page', (index, pages) => {
  const links = pages
    .filter((page) => page !== index)
    .map((page) => path.posix.relative(path.posix.dirname(index), page));
  expect(links.filter((link) => !read(index).includes(`](${link})`))).toEqual([]);
});

test('errors.md matches the error table (regenerate it with npm run generate)', () => {
  expect(readFileSync(errorDocsFile, 'utf8')).toBe(renderErrorDocs());
});

test('ADR 1 lists exactly the dependencies in package.json', () => {
  const text = read('daemon/docs/adr/0001-dependencies.md');
  const rows = [...text.matchAll(/^\| `([^`]+)` \|/gm)].map(([, name = '']) => name);
  const declared = Object.keys({
    ...packageJson.devDependencies,
    ...packageJson.optionalDependencies,
  });
  expect(rows.filter((name) => !declared.includes(name))).toEqual([]);
  expect(declared.filter((name) => !text.includes(`\`${name}\``))).toEqual([]);
});

test('ADRs are numbered consecutively and each has a status', () => {
  const names = filesOf('daemon/docs/adr/*.md').map((file) => path.basename(file));
  expect(names.map((name) => Number(name.slice(0, 4)))).toEqual(names.map((_, index) => index));
  for (const name of names) {
    const text = read(`daemon/docs/adr/${name}`);
    expect(text, name).toMatch(/^# ADR /);
    expect(text, name).toMatch(/^Status: /m);
  }
});

test('an end-to-end test runs every guide that needs no special hardware', () => {
  const tests = filesOf('test/e2e/*.test.ts').map((file) => [file, read(file)] as const);
  const untested = filesOf('daemon/docs/guides/*.md').filter(
    (guide) => !tests.some(([file, source]) => runsDocument(file, source, guide)),
  );
  expect(untested.map((file) => path.basename(file))).toEqual([
    'bare-metal.md',
    'block-storage.md',
  ]);
});
