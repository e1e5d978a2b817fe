/**
 * One hosts file per instance, mounted on its /etc/hosts: localhost, the instance itself, and every service of the
 * environment under its names. Rewritten in place when names change, because a mounted single file follows the inode and
 * not the name: a replaced file would never be seen inside.
 */
import { existsSync, rmSync } from 'node:fs';
import { mkdir, open, readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { DesiredInstance, DesiredView } from '../api.ts';
import { ownHosts } from './own-hosts.ts';
import type { OwnHosts } from './own-hosts.ts';
import { plainNames } from './plain-names.ts';
import { hostnameOf } from './spec.ts';

/** A file that somebody else changed is put right after this. */
const trustMs = 30_000;
/** Names that may be those of directories. */
export const instancePattern = /^[a-z0-9][a-z0-9._-]{0,199}$/;

export class HostsFiles {
  readonly dir: string;
  /** Text of each file as written or found last, and when: most reconciles change no name and should read no file. */
  readonly #known = new Map<string, { text: string; atMs: number }>();

  constructor(stateDir: string) {
    this.dir = join(stateDir, 'hosts');
  }

  pathOf(instance: string): string {
    if (!instancePattern.test(instance)) throw new Error(`'${instance}' cannot name a directory`);
    return join(this.dir, instance, 'hosts');
  }

  /** `of`: the instance; absent: it is only kept. `gateway`: this host's address on the bridge of its containers. */
  async keep(
    view: DesiredView,
    instance: string,
    known: {
      readonly of: DesiredInstance | undefined;
      readonly address: string;
      readonly gateway: string;
    },
  ): Promise<void> {
    const { of, ...place } = known;
    // A container that is only kept has the names that it was given: its description, which says what they mean to it, is gone.
    if (of === undefined && existsSync(this.pathOf(instance))) return;
    const hostname = hostnameOf(instance, of?.settings);
    const { virtualAddress } = view;
    const own = await ownHosts(of?.settings, { ...place, hostname, virtualAddress });
    const names = of === undefined ? {} : { networkNames: of.networkNames ?? {} };
    await this.write(instance, hostsText(view, { ...own, ...names }));
  }

  /** Returns whether the content differed. */
  async write(instance: string, text: string): Promise<boolean> {
    const path = this.pathOf(instance);
    const known = this.#known.get(instance);
    if (known?.text === text && performance.now() - known.atMs < trustMs) return false;
    this.#known.delete(instance);
    const before = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });
    if (before === text) {
      this.#known.set(instance, { text, atMs: performance.now() });
      return false;
    }
    // Readable inside by users that the image chooses.
    if (before === null) await mkdir(join(this.dir, instance), { recursive: true, mode: 0o755 });
    const file = await open(path, before === null ? 'w' : 'r+', 0o644);
    try {
      // One write and then the cut, so that a reader in between sees names and at worst an old tail, never an empty file.
      const bytes = Buffer.from(text);
      await file.write(bytes, 0, bytes.length, 0);
      await file.truncate(bytes.length);
      await file.chmod(0o644);
      await file.sync();
    } finally {
      await file.close();
    }
    this.#known.set(instance, { text, atMs: performance.now() });
    return true;
  }

  /** Something went wrong that a missing file would explain: read them all again. */
  doubt(): void {
    this.#known.clear();
  }

  /**
   * Removes the files of instances that `isNeeded` denies. It is asked at the moment of removal, and the removal is
   * synchronous, so that an instance that is wanted again meanwhile cannot lose its new file.
   */
  async keepOnly(isNeeded: (instance: string) => boolean): Promise<void> {
    const names = await readdir(this.dir).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    for (const name of names) {
      if (isNeeded(name)) continue;
      this.#known.delete(name);
      rmSync(join(this.dir, name), { recursive: true, force: true });
    }
  }
}

/** Without `networkNames` nobody knows what plain names mean to the container, and it gets none. */
export function hostsText(
  view: Pick<DesiredView, 'routes' | 'virtualAddress' | 'siteNames'>,
  self: Pick<OwnHosts, 'hostname' | 'address'> &
    Partial<OwnHosts> &
    Pick<DesiredInstance, 'networkNames'>,
): string {
  // Names in these lines mean nothing else to the container.
  const own = [
    '127.0.0.1\tlocalhost',
    '::1\tlocalhost ip6-localhost ip6-loopback',
    ...(self.address === null ? [] : [`${self.address}\t${self.hostname}`]),
    ...(self.more ?? []).map(([address, name]) => `${address}\t${name}`),
  ];
  const { hostname, networkNames } = self;
  const taken = new Set([
    hostname,
    ...(self.more ?? []).map(([, name]) => name),
    ...Object.keys(networkNames ?? {}),
  ]);
  const lines = [
    ...own,
    ...view.routes.map((route) => `${view.virtualAddress}\t${route.name}`).toSorted(),
    ...(networkNames === undefined
      ? []
      : plainNames(view.routes, { hostname, lines: own }, networkNames)),
    ...(view.siteNames ?? [])
      .filter(({ name }) => name.includes('.') && !taken.has(name))
      .map(({ name, address }) => `${address}\t${name}`),
  ];
  return `${lines.join('\n')}\n`;
}
