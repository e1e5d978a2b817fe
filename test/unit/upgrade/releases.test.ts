/** Tests which downloads count as a release, and the conversion between architectures, with tiny bundles. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, hash, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { writeArchive } from '../../../bootstrap/release/archive.ts';
import { writeManifest } from '../../../bootstrap/release/runtime.ts';
import { addConverted, bundlesByArch } from '../../../plugins/upgrade/operations/bundles.ts';
import { downloadRelease } from '../../../plugins/upgrade/operations/releases.ts';

const home = mkdtempSync(`${tmpdir()}/trellis-releases-`);
const [dir, name] = [`${home}/downloads`, 'trellis-1.0.0-linux-x64.tar.gz'];
const [own, foreign] = [0, 1].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }));
const context = { signal: new AbortController().signal, progress: () => undefined };
const sumsOf = (text: string) => Buffer.from(`${hash('sha256', text)}  ${name}\n`);
let files: Record<string, string | Buffer | undefined>;
const server = createServer(({ url }, response) => {
  const file = url!.split('/').at(-1)!;
  if (url!.includes('download')) response.writeHead(302, { location: `/assets/${file}` }).end();
  else response.writeHead(files[file] === undefined ? 404 : 200).end(files[file]);
});
const download = (release: string, from = home) =>
  downloadRelease(context, release, { home: from, dir, archs: new Set(['x64']) });

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const publicKey = own!.publicKey.export({ type: 'spki', format: 'pem' });
  mkdirSync(`${home}/share`);
  writeFileSync(`${home}/share/release.json`, JSON.stringify({ url, publicKey }));
});

beforeEach(() => {
  rmSync(dir, { recursive: true, force: true });
  const signature = sign('sha256', sumsOf('real'), own!.privateKey);
  files = { [name]: 'real', SHA256SUMS: sumsOf('real'), 'SHA256SUMS.sig': signature };
});

afterAll(() => {
  server.close();
  rmSync(home, { recursive: true });
});

test('a signed release is downloaded through redirects, and again if the copy has changed', async () => {
  const [file] = await download('latest');
  writeFileSync(file!, 'changed');
  await download('v1.0.0');
  expect(readFileSync(file!, 'utf8')).toBe('real');
});

test.each([
  ['a changed bundle', { [name]: 'fake' }, 'signed checksum'],
  ['changed checksums', { [name]: 'fake', SHA256SUMS: sumsOf('fake') }, 'signature does not'],
  [
    'another key',
    { 'SHA256SUMS.sig': sign('sha256', sumsOf('real'), foreign!.privateKey) },
    'signature does not',
  ],
  ['a web page as its signature', { 'SHA256SUMS.sig': '<html>' }, 'signature does not'],
  ['no signature', { 'SHA256SUMS.sig': undefined }, '404'],
])('a release with %s is refused', async (_, changes, message) => {
  Object.assign(files, changes);
  await expect(download('latest')).rejects.toThrow(message);
});

test('a release is refused under another version, and by a build without a key', async () => {
  await expect(download('2.0.0')).rejects.toThrow('belongs to release 1.0.0');
  await expect(download('latest', dir)).rejects.toThrow('--to');
});

test('a bundle with both runtimes serves both architectures, unless it was changed', async () => {
  const tree = `${dir}/tree`;
  const convert = async (file: string) => {
    const bundles = await bundlesByArch([file], context.signal);
    await addConverted(context, bundles, { archs: new Set(['x64', 'arm64']), dir });
    return [...bundles.values()][1];
  };
  const pack = async () =>
    (await writeArchive({ dir: tree, file: `${dir}/x64`, top: 'trellis' })).file;
  const seal = () => writeManifest(tree, { version: '1.0.0', arch: 'x64', node: '24' });
  const runtimeOf = (file: string) =>
    execFileSync('tar', ['-xzOf', file, 'trellis/lib/node']).toString();
  mkdirSync(`${tree}/lib`, { recursive: true });
  writeFileSync(`${tree}/lib/node`, 'for x64', { mode: 0o755 });
  await seal();
  expect(await convert(await pack())).toBeUndefined();
  writeFileSync(`${tree}/lib/other-node.zst`, zstdCompressSync('for arm64'));
  await expect(convert(await pack())).rejects.toThrow('do not match');
  await seal();
  const arm = (await convert(await pack()))!;
  expect([arm.arch, runtimeOf(arm.file!)]).toEqual(['arm64', 'for arm64']);
  const back = (await convert(arm.file!))!;
  expect([back.arch, runtimeOf(back.file!)]).toEqual(['x64', 'for x64']);
  expect((await convert(back.file!))!.build).toEqual(arm.build);
});
