/** Published releases, and the programs that download and unpack them. All builds run this code, and an archive is JSON. */
import { createPrivateKey, createPublicKey, hash, sign, type KeyObject } from 'node:crypto';
import { knownLevel } from '../../../crdt/levels.ts';
import { releases } from '../../explorer/extras.ts';
import { current, systemError } from './kernel.ts';
import type { Machine } from './machine.ts';
import type { Invocation } from './programs.ts';

type Files = Readonly<Record<string, string>>;

export const prefix = '/usr/local/lib/trellis';
/** Contains the directory of the build that new processes run. */
export const currentBuildFile = '/usr/local/bin/trellis';

/** A fixed P-256 key, because it is part of each build's hash. */
function releaseKey(): KeyObject {
  const key = Buffer.from(`30310201010420${'01'.repeat(32)}a00a06082a8648ce3d030107`, 'hex');
  return createPrivateKey({ key, format: 'der', type: 'sec1' });
}

function buildOf(version: string): { readonly name: string; readonly files: Files } {
  const publicKey = createPublicKey(releaseKey()).export({ format: 'pem', type: 'spki' });
  const files = {
    'share/install-upgrade.sh': version,
    'share/release.json': JSON.stringify({ url: 'https://releases.invalid', publicKey }),
  };
  const hashes = Object.entries(files).map(([path, text]) => `${path}\0f\0${hash('sha256', text)}`);
  const content = hash('sha256', `share\0d\0${hashes.join('')}`);
  const manifest = JSON.stringify({ version, content, arch: 'x64', level: knownLevel });
  return {
    name: `${version}-${content.slice(0, 8)}`,
    files: { ...files, 'bundle.json': manifest },
  };
}

/** Installs the first release as a systemd service. */
export function installRelease({ files, onBoot }: Machine): void {
  const build = buildOf(releases.installed);
  const home = `${prefix}/${build.name}`;
  for (const [path, text] of Object.entries(build.files)) files.put(`${home}/${path}`, text);
  files.put(currentBuildFile, home);
  files.put('/etc/systemd/system/trellis.service', '');
  onBoot.add(() => void files.makeDirectories('/run/systemd/system'));
}

export function curl({ args }: Invocation): number {
  const [file = '', url = ''] = args.slice(-2);
  const version = /download\/v([^/]+)/.exec(url)?.[1] ?? releases.latest;
  if (!Object.values(releases).includes(version)) throw systemError('curl', 'error 404');
  const archive = JSON.stringify(buildOf(version).files);
  const sums = Buffer.from(`${hash('sha256', archive)}  trellis-${version}-linux-x64.tar.gz\n`);
  const signed = version === releases.forged ? Buffer.from('other checksums') : sums;
  const { files } = current().machine;
  if (url.endsWith('.sig')) files.put(file, sign('sha256', signed, releaseKey()));
  else files.put(file, url.endsWith('SUMS') ? sums : archive);
  return 0;
}

export function tar({ args }: Invocation): number | string {
  const { files } = current().machine;
  const archive = files.get(args.find((one) => one.startsWith('/'))!);
  const content = JSON.parse(archive.data.toString()) as Files;
  if (args.includes('-xzOf')) return content['bundle.json']!;
  if (args.includes('-tvzf'))
    return Object.keys(content)
      .map((path) => `-rw-r--r-- 0/0 1 1970-01-01 00:00 trellis/${path}\n`)
      .join('');
  for (const [path, text] of Object.entries(content))
    files.put(`${args.at(-1)}/trellis/${path}`, text);
  return 0;
}
