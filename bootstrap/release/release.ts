/** Builds and signs all files of a release, for both CPU architectures. */
import { createPrivateKey, createPublicKey, sign, type KeyObject } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { version as sourceVersion } from '../../daemon/base/version.ts';
import { archiveAt, type Archive } from './archive.ts';
import { buildBundle } from './build.ts';
import { buildDebianPackage, template } from './debian.ts';
import { addOtherRuntime, convertBundle, otherArch } from './other-architecture.ts';
import { buildRpmPackage } from './rpm.ts';

interface Release {
  readonly version: string;
  /** The files are published in `<url>/download/v<version>` and, for the latest release, in `<url>/latest/download`. */
  readonly url: string;
  readonly key: KeyObject;
}

const usage = `Usage: npm run release -- --url URL --key FILE

  --url  The address of the releases, such as https://github.com/OWNER/REPOSITORY/releases
  --key  The signing key, from: openssl ecparam -name prime256v1 -genkey -noout -out FILE`;

/** Returns the contents of SHA256SUMS. */
async function buildRelease(dir: string, { version, url, key }: Release): Promise<string> {
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'pem' });
  const own = await buildBundle(dir, version, async (unpacked) => {
    await addOtherRuntime(unpacked);
    await writeFile(`${unpacked}/share/release.json`, JSON.stringify({ url, publicKey }));
  });
  const other = await convertBundle(
    own.file,
    `${dir}/trellis-${version}-linux-${otherArch(own.arch)}.tar.gz`,
  );
  const files: Archive[] = [];
  const values: Record<string, string> = { URL: url, VERSION: version };
  for (const bundle of [own, other]) {
    files.push(bundle, await buildDebianPackage(bundle, dir), await buildRpmPackage(bundle, dir));
    values[bundle.arch.toUpperCase()] = bundle.sha256;
  }
  await writeFile(`${dir}/install.sh`, template('download.sh.template', values));
  files.push(await archiveAt(`${dir}/install.sh`));
  const sums = files.map(({ sha256, file }) => `${sha256}  ${path.basename(file)}\n`).join('');
  await writeFile(`${dir}/SHA256SUMS`, sums);
  await writeFile(`${dir}/SHA256SUMS.sig`, sign('sha256', Buffer.from(sums), key));
  await writeFile(`${dir}/release-key.pem`, publicKey);
  return sums;
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { url: { type: 'string' }, key: { type: 'string' } } });
  const url = values.url?.replace(/\/+$/, '') ?? '';
  if (!/^https?:\/\/[\w.:/~%-]+$/.test(url))
    throw new Error('--url needs a plain HTTP or HTTPS address');
  if (values.key === undefined) throw new Error('--key is missing');
  const key = createPrivateKey(await readFile(values.key));
  if (key.asymmetricKeyType !== 'ec') throw new Error('--key needs an ECDSA key');
  await rm('dist/release', { recursive: true, force: true });
  console.error(`Building release ${sourceVersion} in dist/release, which takes a few minutes`);
  console.log(
    await buildRelease(path.resolve('dist/release'), { version: sourceVersion, url, key }),
  );
}

if (import.meta.main)
  await main().catch((error: unknown) => {
    console.error(`The release was not built. ${String(error)}\n\n${usage}`);
    process.exitCode = 1;
  });
