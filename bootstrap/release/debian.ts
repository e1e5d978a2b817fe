/**
 * Builds the Debian package from a release bundle. The package contains the bundle unchanged, so a host that has the
 * package can serve it to joining hosts. Its systemd units and its cleanup come from the installer's scripts.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, globSync, mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { statSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { archiveAt, type Archive, type Bundle } from './archive.ts';
import { sourceCommit } from './build-version.ts';
import { installParts } from '../install/join-script.ts';

const architectures: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' };
const maintainer = 'Trellis maintainers <maintainers@trellis.example>';
const unitDir = 'usr/lib/systemd/system';
const docDir = 'usr/share/doc/trellis';
const installerDir = path.join(import.meta.dirname, '../install');

/** Returns the date of a package. If the commit is unknown it is fixed, so that such a build is reproducible too. */
export function buildSeconds(): number {
  return sourceCommit()?.seconds ?? Date.UTC(2026, 0) / 1000;
}

export function hasDpkgDeb(): boolean {
  return spawnSync('dpkg-deb', ['--version']).status === 0;
}

/**
 * Puts the commit time before the commit, because apt must be able to tell which of two builds is newer. Only a tilde sorts
 * a pre-release before its release.
 */
export function debianVersion(version: string, seconds: number): string {
  const time = new Date(seconds * 1000).toISOString().replaceAll(/\D/g, '').slice(0, 14);
  return `${version.replaceAll('-', '~').replace('+', `+${time}.`)}-1`;
}

/** Builds `<outDir>/trellis_<version>_<architecture>.deb`. `seconds` is the time of the bundle's commit. */
export async function buildDebianPackage(
  bundle: Bundle,
  outDir: string,
  seconds = buildSeconds(),
): Promise<Archive> {
  const version = debianVersion(bundle.version, seconds);
  const arch = architectures[bundle.arch] ?? bundle.arch;
  const file = path.join(outDir, `trellis_${version}_${arch}.deb`);
  using work = mkdtempDisposableSync(path.join(os.tmpdir(), 'trellis-deb-'));
  const tree = work.path;
  const units = addPrograms(tree, bundle);
  const values = {
    VERSION: version,
    ARCH: arch,
    MAINTAINER: maintainer,
    DATE: new Date(seconds * 1000).toUTCString().replace('GMT', '+0000'),
    UNITS: units.join(' '),
  };
  addDocuments(tree, values);
  addControlFiles(tree, values);
  for (const name of ['.', ...globSync('**', { cwd: tree })]) {
    // The modes must not depend on the umask.
    const at = path.join(tree, name);
    chmodSync(at, (statSync(at).mode & 0o100) === 0 ? 0o644 : 0o755);
  }
  execFileSync('dpkg-deb', ['--root-owner-group', '-Zgzip', '-z6', '--build', tree, file], {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(seconds) },
  });
  return await archiveAt(file);
}

type Values = Readonly<Record<string, string>>;

/** Adds the bundle, the command and the systemd units. Returns the names of the units that can be enabled. */
export function addPrograms(tree: string, bundle: Bundle): string[] {
  const units = path.join(tree, unitDir);
  mkdirSync(units, { recursive: true });
  execFileSync('tar', ['--touch', '-xzf', bundle.file, '-C', path.join(tree, 'usr/lib')]);
  write(tree, 'usr/bin/trellis', source('debian/trellis.sh'), 0o755);
  const script = '. ./install-common.sh; . ./install-service.sh; units=$1; write_systemd_units';
  execFileSync('sh', ['-ec', script, 'sh', units], { cwd: installerDir });
  const enabled: string[] = [];
  for (const name of globSync('*', { cwd: units }).toSorted()) {
    const text = readFileSync(path.join(units, name), 'utf8');
    write(units, name, text.replaceAll('/usr/local/bin/trellis', '/usr/bin/trellis'));
    if (text.includes('[Install]')) enabled.push(name);
  }
  return enabled;
}

function addDocuments(tree: string, values: Values): void {
  const compressed = {
    [`${docDir}/changelog.gz`]: source('../../CHANGELOG.md'),
    [`${docDir}/changelog.Debian.gz`]: template('debian/changelog', values),
    'usr/share/man/man1/trellis.1.gz': source('debian/trellis.1'),
  };
  for (const [name, text] of Object.entries(compressed))
    write(tree, name, gzipSync(text, { level: 9 }));
  write(tree, `${docDir}/copyright`, source('debian/copyright'));
  write(tree, 'usr/share/lintian/overrides/trellis', source('debian/lintian-overrides'));
}

function addControlFiles(tree: string, values: Values): void {
  const sizes = new Map<string, number>();
  for (const name of globSync('**', { cwd: tree }).toSorted()) {
    const info = statSync(path.join(tree, name));
    if (info.isFile()) sizes.set(name, Math.ceil(info.size / 1024));
  }
  const kibibytes = [...sizes.values()].reduce((sum, size) => sum + size);
  write(tree, 'DEBIAN/md5sums', execFileSync('md5sum', [...sizes.keys()], { cwd: tree }));
  write(tree, 'DEBIAN/control', template('debian/control', { ...values, SIZE: String(kibibytes) }));
  for (const name of ['preinst', 'postinst', 'prerm', 'postrm'])
    write(tree, `DEBIAN/${name}`, template(`debian/${name}.sh`, values), 0o755);
}

function source(name: string): string {
  return readFileSync(path.join(import.meta.dirname, name), 'utf8');
}

/** Reads a file of this directory, and replaces each `@NAME@`. `@INSTALLER@` stands for the installer's functions. */
export function template(name: string, values: Values): string {
  return source(name)
    .replaceAll(/@([A-Z\d]+)@/g, (all, key: string) => values[key] ?? all)
    .replace('@INSTALLER@', () =>
      installParts.map((part) => source(`../install/${part}`)).join(''),
    );
}

function write(dir: string, name: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(path.dirname(path.join(dir, name)), { recursive: true });
  writeFileSync(path.join(dir, name), content, { mode });
}
