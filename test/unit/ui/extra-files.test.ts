import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ExtraFiles } from '../../../daemon/compose/extra-files.ts';
import { splitMainFile } from '../../../daemon/ui/add/dropped.ts';
import { extraEntryBytes, tarOf } from '../../../daemon/compose/tar.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/**
 * Creates an archive as the CLI does in `project-directory.ts`, but with the default owner and modes that the browser must
 * assume.
 */
function packed(directory: string, name: string): Buffer {
  const options = ['--sort=name', '--mtime=@0', '--numeric-owner', '--format=gnu'];
  const rights = ['--owner=0', '--group=0', '--mode=u=rwX,go=rX'];
  const entry = [`--transform=flags=r;s|^\\./${name}|content|`, '-C', directory, '-c', `./${name}`];
  const made = spawnSync('tar', [...options, ...rights, ...entry]);
  expect(made.stderr.toString()).toBe('');
  return made.stdout;
}

function directoryWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(path.join(tmpdir(), 'trellis-beside-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(directory, name)), { recursive: true, mode: 0o755 });
    writeFileSync(path.join(directory, name), text, { mode: 0o644 });
  }
  return directory;
}

test('packs a file into the same bytes as the CLI', () => {
  const text = 'listen 80\n'.repeat(100);
  const directory = directoryWith({ 'app.conf': text });
  const archive = tarOf([{ path: '', bytes: bytes(text) }]);
  expect(Buffer.from(archive).equals(packed(directory, 'app.conf'))).toBe(true);
});

test('packs a directory into the same bytes as the CLI', () => {
  const files = {
    'conf/b.txt': 'b',
    'conf/a/deep.txt': '',
    'conf/a.txt': 'a',
    'conf/a-b/c.txt': 'c',
  };
  const directory = directoryWith(files);
  const beside = new ExtraFiles(
    Object.entries(files).map(([name, text]) => ({ path: name, bytes: bytes(text) })),
  );
  expect(beside.pack('./conf/')).toEqual({ hash: expect.stringMatching(/^[0-9a-f]{64}$/) });
  const [archive] = [...beside.packed.values()];
  expect(
    Buffer.from(archive ?? [])
      .subarray(extraEntryBytes)
      .equals(packed(directory, 'conf')),
  ).toBe(true);
});

test('preserves a file name that is too long for the tar header', () => {
  const name = `${'long/'.repeat(30)}file.txt`;
  const directory = directoryWith({});
  const archive = tarOf([{ path: name, bytes: bytes('there') }]);
  const made = spawnSync('tar', ['-C', directory, '-x'], { input: archive });
  expect([made.status, made.stderr.toString()]).toEqual([0, '']);
  const found = spawnSync('cat', [path.join(directory, 'content', name)]);
  expect(found.stdout.toString()).toBe('there');
});

test('finds files by the paths used in a Compose file', () => {
  const beside = new ExtraFiles([{ path: 'conf/.env', bytes: bytes('A=1') }]);
  expect(beside.text('./conf/.env')).toBe('A=1');
  expect(beside.text('.env')).toBeNull();
  expect(['./conf', 'conf/.env', './other'].map((name) => beside.kind(name))).toEqual([
    'directory',
    'file',
    'missing',
  ]);
  expect([...beside.missing]).toEqual(['./other']);
});

test('rejects files that exceed the upload limit and packs none of them', () => {
  const beside = new ExtraFiles([{ path: 'big', bytes: new Uint8Array(17 << 20) }]);
  expect(beside.pack('big')).toMatchObject({ isTooLarge: true });
  expect(beside.packed.size).toBe(0);
});

const files = (...paths: readonly string[]) =>
  paths.map((name) => ({ path: name, bytes: bytes(name) }));
const names = (found: ReturnType<typeof splitMainFile>): readonly unknown[] => [
  found.main?.path,
  found.beside.map((file) => file.path),
];

test('picks the main file among the dropped files, and treats the rest as additional files', () => {
  const all = files(
    'shop/data/compose.yaml',
    'shop/compose.yaml',
    'shop/conf/a.yaml',
    'other/.env',
  );
  expect(names(splitMainFile(all, false))).toEqual([
    'compose.yaml',
    ['data/compose.yaml', 'conf/a.yaml'],
  ]);
  expect(names(splitMainFile(files('site.yaml', 'logo.png'), false))).toEqual([
    'site.yaml',
    ['logo.png'],
  ]);
  expect(names(splitMainFile(files('stack'), false))).toEqual(['stack', []]);
});

test('keeps the loaded Compose file when other kinds of files are dropped', () => {
  expect(names(splitMainFile(files('prometheus.yml'), true))).toEqual([
    undefined,
    ['prometheus.yml'],
  ]);
  expect(names(splitMainFile(files('compose.yml', '.env'), true))).toEqual([
    'compose.yml',
    ['.env'],
  ]);
  expect(names(splitMainFile(files('a.yaml', 'b.yaml'), false))).toEqual([
    undefined,
    ['a.yaml', 'b.yaml'],
  ]);
});
