/** Builds a version of a system with mmdebstrap, and stores its files and packages as blobs. */
import { createReadStream } from 'node:fs';
import { copyFile, mkdir, readdir, readFile, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { type SystemDefinition, debianArchive } from '../schema.ts';
import type { SystemVersion } from '../records.ts';
import { basePackages, onDemandPackages, keptPaths } from './contents.ts';
import { installedPackages, readPackages } from './mirror.ts';
import { scriptPath } from '../scripts/run.ts';
import { mirrorPort } from '../../../crdt/privileges/containers.ts';
import { hasSystemd } from '../../shared/unit.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { canInstall } from '../../../daemon/system/install-package.ts';
import { requireProgram } from '../../shared/installation.ts';
import { packageManager } from '../../../daemon/system/packages.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { startProgram } from '../../../daemon/system/start-program.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';

type BuildContext = Pick<OperationContext, 'blobs' | 'progress' | 'signal'>;

const [workBytes, imageBytesMax] = [4 * 2 ** 30, 2.5 * 2 ** 30];
let isBuilding = false;

/** With `offline`, the packages of that version replace the archive. `dir` is created and removed. */
export async function buildSystem(
  context: BuildContext,
  system: SystemDefinition,
  dir: string,
  offline?: SystemVersion,
): Promise<Pick<SystemVersion, 'files' | 'sizeBytes'>> {
  if (isBuilding)
    refuse('this host is already building a system', 'wait for it, or use another host');
  isBuilding = true;
  try {
    await rm(dir, { recursive: true, force: true });
    for (const name of ['local', 'offline']) await mkdir(join(dir, name), { recursive: true });
    await copyInputs(system, dir);
    await prepareHost(context, dir);
    const named = (system.packages ?? []).filter((one) => !one.endsWith('.deb'));
    const packages = [
      ...basePackages,
      ...system.kernel,
      ...named,
      ...(offline ? await copyMirror(context, offline, dir) : []),
    ];
    const available = [...onDemandPackages, ...(system.available ?? [])];
    await runBuild(context, dir, [
      system.release,
      [...new Set(packages)].join(' '),
      available.join(' '),
      ...(offline ? [] : aptSources(system)),
    ]);
    const { size: sizeBytes } = await stat(join(dir, 'out/root.squashfs'));
    if (sizeBytes > imageBytesMax)
      refuse(
        `the image has ${formatBytes(sizeBytes)}, and the limit is ${formatBytes(imageBytesMax)}`,
        'move packages to `available`',
      );
    context.progress('storing the image and its packages');
    const store = async (path: string): Promise<Hash> =>
      (await context.blobs.put(createReadStream(join(dir, path), { highWaterMark: 1 << 20 }))).hash;
    const files: Record<string, Hash> = {};
    for (const name of await readdir(join(dir, 'out'))) files[name] = await store(`out/${name}`);
    for (const name of await readdir(join(dir, 'debs'))) await store(`debs/${name}`);
    return { files: files as SystemVersion['files'], sizeBytes };
  } finally {
    await rm(dir, { recursive: true, force: true, maxRetries: 5 }).finally(
      () => (isBuilding = false),
    );
  }
}

function aptSources({ archive, release }: SystemDefinition): readonly string[] {
  // With file://, apt would leave no copy of the packages in its cache.
  const suites = [`${archive.replace(/^file:/, 'copy:')} ${release}`];
  if (archive === debianArchive && release !== 'sid')
    suites.push(`${archive}-security ${release}-security`);
  return suites.map(
    (one) =>
      `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${one} main non-free-firmware`,
  );
}

async function prepareHost({ progress }: BuildContext, dir: string): Promise<void> {
  if (process.arch !== 'x64' || packageManager() !== 'apt-get' || !canInstall())
    refuse(
      'building a system needs a daemon that runs as root on Debian or Ubuntu on x86-64',
      'run this command on such a host',
    );
  const { bavail, bsize } = await statfs(dir);
  const needed = workBytes + defaultConfig.diskFloorBytes;
  if (bavail * bsize < needed)
    throw new ClusterError('DISK_FULL', {
      dir: dirname(dir),
      reason: `a build needs ${formatBytes(needed)}, and ${formatBytes(bavail * bsize)} are free`,
    });
  for (const program of ['mmdebstrap', 'mksquashfs'])
    await requireProgram({ program, purpose: 'build a system' }, { progress });
}

async function copyInputs(
  { source, script, packages = [], keep = [] }: SystemDefinition,
  dir: string,
): Promise<void> {
  const locate = async (name: string): Promise<string> => {
    const path = resolve(isAbsolute(source) ? dirname(source) : '/', name);
    if ((await stat(path).catch(() => null))?.isFile() === true) return path;
    return refuse(
      `this host has no file ${path}`,
      'copy it here, or build on the host that has it',
    );
  };
  await writeFile(join(dir, 'keep'), [...keptPaths, ...keep, ''].join('\n'));
  for (const [index, name] of packages.entries()) {
    if (!name.endsWith('.deb')) continue;
    const path = await locate(name);
    const { code, stdout } = await runTool('dpkg-deb', ['--field', path, 'Architecture']);
    if (!/^(all|amd64)\n$/.test(stdout))
      refuse(
        `${path} is ${code === 0 ? `for ${stdout.trim()}` : 'not a Debian package'}`,
        'use a package for amd64',
      );
    await copyFile(path, join(dir, `local/${index}.deb`));
  }
  if (script === undefined) return;
  // Latin-1 keeps all other bytes as they are.
  const text = (await readFile(await locate(script), 'latin1'))
    .replace(/^ï»¿/, '')
    .replaceAll(/\r\n?/g, '\n');
  if (text.includes('\0')) refuse(`${script} is binary or UTF-16`, 'save it as UTF-8 text');
  const program = text.startsWith('#!') ? text : `#!/bin/sh -e\n${text}`;
  await writeFile(join(dir, 'script'), program, 'latin1');
}

/** Returns the names of all installed packages, because apt might otherwise choose fewer. */
async function copyMirror(
  { blobs, signal }: BuildContext,
  version: SystemVersion,
  dir: string,
): Promise<readonly string[]> {
  for (const { hash } of readPackages(await blobs.fetch(version.files.Packages, { signal }))) {
    const path = await blobs.fetch(hash, { signal });
    await copyFile(path, join(dir, `offline/${hash}.deb`));
  }
  return (await installedPackages(blobs, version)).map(({ name }) => name);
}

async function runBuild(
  { progress, signal }: BuildContext,
  dir: string,
  args: readonly string[],
): Promise<void> {
  signal.throwIfAborted();
  // A unit of its own frees the build from the daemon's system call filter and its protection against the OOM killer.
  const unit = hasSystemd() ? ['systemd-run', '--quiet', '--pipe', '--collect', '--same-dir'] : [];
  const isolation = ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  const env = ['env', 'LC_ALL=C', `MIRROR=http://127.0.0.1:${mirrorPort}/`];
  const [program, ...words] = [...unit, 'nice', ...isolation, ...env, 'sh', scriptPath('build')];
  const { child, ended } = startProgram(program!, [...words, ...args], {
    cwd: dir,
    stdio: ['pipe', 'ignore', 'pipe'],
  });
  const cancel = (): void => void child.stdin.destroy();
  signal.addEventListener('abort', cancel);
  let lines: string[] = [];
  createInterface(child.stderr).on('line', (line) => {
    if (/^I: (running (apt|the)|downloading|installing|building|compressing)/.test(line))
      progress(line.slice(3).replace(/\.+$/, ''));
    else if (!line.startsWith('I: ')) lines = [...lines.slice(-200), line.slice(0, 300)];
  });
  const { code, stderr, isMissing } = await ended;
  signal.removeEventListener('abort', cancel);
  if (isMissing) throw new Error(stderr);
  if (code === 0) return;
  for (const line of lines.slice(-15)) progress(line);
  const cause =
    lines.find((line) => /^(E|Error): /.test(line)) ?? lines.at(-1) ?? `exit code ${code}`;
  const isKeyMissing = lines.some((line) => /NO_PUBKEY|Missing key/.test(line));
  refuse(
    `the build failed: ${cause.replace(/^\w+: /, '')}`,
    isKeyMissing
      ? 'install a current debian-archive-keyring on this host'
      : 'correct the cause, and run `trellis system build` again',
  );
}
