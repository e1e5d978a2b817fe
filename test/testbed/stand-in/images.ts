/**
 * Small mock images with the names of public applications, so that Compose files can run unmodified. All of them share
 * one layer, so Docker loads them in a second.
 *
 *   await bringStandIns(host, ['postgres:15-alpine']);
 *
 * Each port of a mock serves these pages:
 * - /cgi-bin/tell returns its environment, user, hostname, mounts and data files
 * - /cgi-bin/ask?http://… fetches the URL and returns the response
 * - /cgi-bin/keep?WORD writes the word to its data
 */
import { createHash } from 'node:crypto';
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { LocalHost } from '../../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../../bootstrap/local-cluster/run-command.ts';
import { kinds as programs, type Kind } from './kinds.ts';
import { traps } from './traps.ts';

const kinds: Readonly<Record<string, Kind>> = { ...programs, ...traps };

/** The names of all images that mock public applications. */
export const standInNames = Object.values(programs).flatMap(({ images }) => images);
export const trapNames = Object.values(traps).flatMap(({ images }) => images);

/** Loads the mock images into the host's Docker. By default, loads all that mock public applications. */
export async function loadStandIns(host: LocalHost, images = standInNames): Promise<void> {
  const archive = '/run/testbed/stand-ins.tar';
  const file = `${host.rootPath}${archive}`;
  await writeArchive(file, images);
  await host.mustExec(['docker', 'load', '-q', '-i', archive], { timeoutMs: 60_000 });
  rmSync(file);
  const pinned = images.filter((image) => image.includes('@'));
  if (pinned.length > 0) await pin(host, pinned);
}

/**
 * Registers the images under their pinned digests. Docker learns digests only from a registry, and a mock cannot have
 * the real image's digest, so this edits Docker's repository list while Docker is stopped.
 */
async function pin(host: LocalHost, images: readonly string[]): Promise<void> {
  const list = '/var/lib/docker/image/overlay2/repositories.json';
  await host.stopEngine();
  const names = JSON.parse(host.readFile(list)) as {
    Repositories: Record<string, Record<string, string>>;
  };
  for (const image of images) {
    const [tag = '', digest = ''] = image.split('@');
    const name = tag.slice(0, tag.lastIndexOf(':'));
    const known = names.Repositories[name];
    const id = known?.[tag];
    if (known === undefined || id === undefined) throw new Error(`${host.name} has no ${tag}`);
    known[`${name}@${digest}`] = id;
  }
  host.writeFile(list, JSON.stringify(names), 0o600);
  await host.startEngine();
}

// ---- The archive for `docker load` ----

const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
const searched = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

async function writeArchive(file: string, images: readonly string[]): Promise<void> {
  const dir = mkdtempSync('/var/tmp/trellis-stand-ins-');
  try {
    await layOut(path.join(dir, 'root'));
    const tar = ['--sort=name', '--mtime=@0', '--numeric-owner'];
    await mustRun('tar', [...tar, '-C', `${dir}/root`, '-cf', `${dir}/layer.tar`, '.']);
    const layer = sha256(await readFile(`${dir}/layer.tar`));
    const manifest = [];
    for (const image of images) {
      const [name, kind] = kindOf(image);
      const config = JSON.stringify(configOf(name, kind, { image, layer }));
      const Config = `${sha256(config)}.json`;
      await writeFile(path.join(dir, Config), config);
      manifest.push({ Config, RepoTags: [image.split('@')[0]], Layers: ['layer.tar'] });
    }
    await writeFile(`${dir}/manifest.json`, JSON.stringify(manifest));
    const entries = ['manifest.json', 'layer.tar', ...new Set(manifest.map((one) => one.Config))];
    await mustRun('tar', ['-C', dir, '-cf', file, ...entries]);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function kindOf(image: string): [string, Kind] {
  const found = Object.entries(kinds).find(([, { images }]) => images.includes(image));
  if (found === undefined) throw new Error(`unknown mock image ${image}`);
  return found;
}

function configOf(name: string, kind: Kind, of: { image: string; layer: string }): unknown {
  const {
    entrypoint,
    command,
    env = {},
    user = '',
    workingDir = '',
    volumes = [],
    ports = [],
  } = kind;
  const setOf = (keys: readonly string[]) => Object.fromEntries(keys.map((key) => [key, {}]));
  const variables = { PATH: searched, STAND_IN: name, ...env };
  return {
    architecture,
    os: 'linux',
    created: '2026-01-01T00:00:00Z',
    // Makes two tags of the same application distinct images.
    comment: of.image,
    config: {
      User: user,
      WorkingDir: workingDir,
      Env: Object.entries(variables).map(([key, value]) => `${key}=${value}`),
      Entrypoint: entrypoint ?? null,
      Cmd: command ?? (entrypoint === undefined ? ['/bin/stand-in'] : null),
      Volumes: setOf(volumes),
      ExposedPorts: setOf(ports.map((port) => `${port}/tcp`)),
    },
    rootfs: { type: 'layers', diff_ids: [`sha256:${of.layer}`] },
    history: [{ created: '2026-01-01T00:00:00Z' }],
  };
}

const sha256 = (bytes: string | Uint8Array): string =>
  createHash('sha256').update(bytes).digest('hex');

// ---- The layer ----

/** The IDs of the users that images or Compose files refer to by name. */
const users: Readonly<Record<string, number>> = {
  root: 0,
  postgres: 70,
  rabbitmq: 100,
  unit: 101,
  redis: 999,
  node: 1000,
  memcache: 11_211,
  nobody: 65_534,
};

async function layOut(root: string): Promise<void> {
  const at = (name: string): string => path.join(root, name);
  for (const name of ['bin', 'dev', 'etc/stand-in', 'proc', 'sys', 'tmp', 'root', 'www/cgi-bin'])
    mkdirSync(at(name), { recursive: true });
  chmodSync(at('tmp'), 0o1777);
  copyFileSync('/bin/busybox', at('bin/busybox'));
  await mustRun('chroot', [root, '/bin/busybox', '--install', '-s', '/bin']);
  // Use dash, because the busybox shell prefers its own applets to the image's executables, such as `ps`.
  await copyProgram('/bin/dash', root);
  rmSync(at('bin/sh'));
  symlinkSync('dash', at('bin/sh'));
  copyFileSync(path.join(import.meta.dirname, 'program.sh'), at('bin/stand-in'));
  chmodSync(at('bin/stand-in'), 0o755);
  const names = Object.entries(users);
  const lines = names.map(
    ([name, id]) => `${name}:x:${id}:${id}::${id === 0 ? '' : '/home'}/${name}:/bin/sh\n`,
  );
  await writeFile(at('etc/passwd'), lines.join(''));
  await writeFile(at('etc/group'), names.map(([name, id]) => `${name}:x:${id}:\n`).join(''));
  const owned = new Map(names.slice(1).map(([name]) => [`/home/${name}`, name]));
  const links = new Set(tools);
  for (const [name, kind] of Object.entries(kinds)) {
    await writeFile(at(`etc/stand-in/${name}`), settingsOf(kind));
    for (const place of kind.programs ?? []) links.add(place);
    for (const place of kind.has ?? []) mkdirSync(at(place), { recursive: true });
    const owner = kind.runsAs ?? kind.user ?? 'root';
    for (const place of kind.data ?? []) if (!owned.has(place)) owned.set(place, owner);
  }
  for (const place of links) {
    mkdirSync(path.dirname(at(place)), { recursive: true });
    rmSync(at(place), { force: true });
    symlinkSync('/bin/stand-in', at(place));
  }
  for (const [place, owner] of owned) {
    mkdirSync(at(place), { recursive: true });
    await writeFile(at(`${place}/from-the-image`), 'yes\n');
    const [user, group = user] = owner.split(':').map((name) => users[name] ?? name);
    await mustRun('chown', ['-R', `${user}:${group}`, at(place)]);
  }
}

/** Copies an executable and the libraries that it needs. */
async function copyProgram(program: string, root: string): Promise<void> {
  const needed = (await mustRun('ldd', [program])).match(/\/\S+/g) ?? [];
  for (const file of [program, ...needed]) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    copyFileSync(file, path.join(root, file));
  }
}

const tools = [
  ...['curl', 'pg_isready', 'ps', 'redis-cli', 'valkey-cli'].map((name) => `/bin/${name}`),
  ...['ask', 'keep', 'login', 'tell'].map((name) => `/www/cgi-bin/${name}`),
  '/usr/bin/tini',
  '/usr/local/bin/docker-entrypoint.sh',
];

/** Returns the mock's settings as shell variables for `program.sh`. */
function settingsOf(kind: Kind): string {
  const values = {
    ports: kind.ports?.join(' '),
    data: kind.data?.join(' '),
    shows: kind.shows?.join(' '),
    runs_as: kind.runsAs,
    is_first: kind.isFirst === true ? 'yes' : undefined,
    needs: kind.needs?.join(' '),
    reads: kind.reads,
    reaches: kind.reaches,
    admits: kind.admits,
    pages: kind.pages?.join(' '),
    patience_s: kind.exitsWithoutDependency === true ? '0' : undefined,
  };
  const lines = Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}='${value.replaceAll("'", String.raw`'\''`)}'`],
  );
  const begin = kind.begin === undefined ? [] : [`begin() {\n${kind.begin}\n}`];
  return `${[...lines, ...begin].join('\n')}\n`;
}
