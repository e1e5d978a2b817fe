/** Tests which archives an upgrade accepts, and how the installer unpacks one. */
import { execFileSync } from 'node:child_process';
import { createWriteStream, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack, type Pack } from 'tar-stream';
import { afterAll, expect, test } from 'vitest';
import { writeArchive } from '../../../bootstrap/release/archive.ts';
import { Installation } from '../../../plugins/upgrade/agent/installation.ts';
import { archiveProblem } from '../../../plugins/upgrade/archive-listing.ts';

type Header = Parameters<Pack['entry']>[0];

const dir = mkdtempSync(`${tmpdir()}/trellis-listing-`);
const file = `${dir}/bundle.tar.gz`;
const bootstrap = `${import.meta.dirname}/../../../bootstrap/install`;
const { signal } = new AbortController();
const name = 'trellis/a';

afterAll(() => rmSync(dir, { recursive: true }));

async function archiveWith(header: Header): Promise<string> {
  const tar = pack();
  tar.entry({ name: 'trellis/VERSION' }, '1');
  tar.entry(header, '');
  tar.finalize();
  await pipeline(tar, createGzip(), createWriteStream(file));
  return file;
}

test('an archive that is packed like a release is accepted', async () => {
  await writeArchive({ dir: bootstrap, file, top: 'trellis' });
  expect(await archiveProblem(file, signal)).toBeNull();
});

test.each<[string, readonly Header[]]>([
  [
    'not a regular file',
    (['symlink', 'link', 'fifo'] as const).map((type) => ({
      name,
      type,
      linkname: 'trellis/VERSION',
    })),
  ],
  [
    'not a plain path',
    ['a', 'trellis', '/trellis/a', 'trellis//a', 'trellis/./a', 'trellis/../a', 'trellis/a\nb'].map(
      (path) => ({ name: path }),
    ),
  ],
  ['reserved name', [{ name: 'trellis/cache/a' }, { name: 'trellis/bundle.tar.gz' }]],
  ['unsafe mode', [0o4755, 0o2644, 0o664, 0o646].map((mode) => ({ name, mode }))],
  ['twice', [{ name: 'trellis/VERSION' }, { name: 'trellis/VERSION/', type: 'directory' }]],
])('an archive is refused with "%s"', async (problem, headers) => {
  for (const header of headers)
    expect(await archiveProblem(await archiveWith(header), signal), header.name).toContain(problem);
});

test('a host checks the archive that it has downloaded', async () => {
  const build = { version: '9.0.0', content: 'e'.repeat(64) };
  const download = (): Promise<string> => archiveWith({ name: 'trellis/cache/a' });
  const staged = new Installation(`${dir}/current`).stage(build, download, signal);
  await expect(staged).rejects.toThrow('reserved name');
});

test("the installer drops an archive's owners and unsafe modes", async () => {
  await archiveWith({ name, mode: 0o6777, uid: 1234 });
  const script = `. ${bootstrap}/install-common.sh; umask 0; staging=$0 work=$0; unpack "$1"`;
  execFileSync('sh', ['-euc', script, dir, file]);
  const { mode, uid } = statSync(`${dir}/${name}`);
  expect([mode & 0o7777, uid]).toEqual([0o755, process.getuid!()]);
});
