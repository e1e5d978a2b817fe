/**
 * Maintains one hosts file per instance, mounted at /etc/hosts, with localhost, the instance itself and every service
 * that it may reach. The file is rewritten in place, because a single-file bind mount follows the inode and would
 * never show a replaced file.
 */
import { existsSync, rmSync } from 'node:fs';
import { mkdir, open, readFile } from 'node:fs/promises';
import { hostname as nameOfHost } from 'node:os';
import { join } from 'node:path';
import type { DesiredInstance, DesiredView, NameTarget, PluginContext } from '../../api.ts';
import { hostnameOf } from '../containers/spec.ts';
import { namesIn } from '../state-files.ts';
import { readText } from '../../../daemon/system/atomic-file.ts';
import type { ServiceRoute } from '../../routes-api.ts';
import { joinedIn, hasOwnAddress } from '../../../crdt/containers/shared-namespaces.ts';
import type { ContainerSettings } from '../../../crdt/containers/container-settings.ts';
import { memoized } from '../../../crdt/memoized.ts';

/** How long a cached file is trusted. External changes are repaired after this time. */
const trustMs = 30_000;
/** An address to which every connection fails at once. */
const unreachableAddress = '255.255.255.255';
/** Matches instance names that are safe to use as directory names. */
export const instancePattern = /^[a-z0-9][a-z0-9._-]{0,199}$/;

type OwnNames = Pick<OwnHosts, 'hostname' | 'address'> &
  Partial<OwnHosts> &
  Pick<DesiredInstance, 'networkNames'> & { peers?: ReadonlyMap<string, string> | undefined };

interface KnownFile {
  readonly text: string;
  readonly atMs: number;
  /** What the text was rendered from. Every file lists all services, so rendering all of them takes quadratic time. */
  inputs?: { readonly key: string; readonly shared: string };
}

const sharedInputsOf = memoized(({ routes, virtualAddress, names, siteNames }: DesiredView) => {
  const services = routes.map(({ name, service, address, callers }) => [
    name,
    service,
    address,
    callers,
  ]);
  return JSON.stringify([services, virtualAddress, names, siteNames]);
});

export class HostsFiles {
  readonly dir: string;
  readonly #clock: PluginContext['clock'];
  /** Caches each file's last known content and when it was checked, so that most reconciles read no files. */
  readonly #known = new Map<string, KnownFile>();

  constructor({ stateDir, clock }: Pick<PluginContext, 'stateDir' | 'clock'>) {
    this.#clock = clock;
    this.dir = join(stateDir, 'hosts');
  }

  pathOf(instance: string): string {
    if (!instancePattern.test(instance))
      throw new Error(`'${instance}' is not a valid directory name`);
    return join(this.dir, instance, 'hosts');
  }

  /**
   * Updates an instance's hosts file. `of` is the instance's configuration, or undefined if it is no longer assigned to
   * this host but still runs here. `gateway` is this host's address on the container bridge. `hasRules` is false if
   * service addresses do not work on this host. `peers` has the addresses of local containers, by service.
   */
  async keep(
    view: DesiredView,
    instance: string,
    known: {
      readonly of: DesiredInstance | undefined;
      readonly address: string;
      readonly gateway: string;
      readonly hasRules: boolean;
      readonly peers?: ReadonlyMap<string, string>;
    },
  ): Promise<void> {
    const { of, hasRules, peers, ...place } = known;
    // If the instance is no longer assigned to this host, leave its hosts file as it is, because the configuration
    // needed to rebuild the file is gone.
    if (of === undefined && existsSync(this.pathOf(instance))) return;
    const hostname = hostnameOf(instance, of?.settings);
    const { virtualAddress } = view;
    const own = await ownHosts(of?.settings, { ...place, hostname, virtualAddress });
    const table = Object.entries(of?.networkNames ?? {});
    const usable = table.map(
      ([name, target]) => [name, hasRules || !Array.isArray(target) ? target : []] as const,
    );
    const names = of === undefined ? {} : { networkNames: Object.fromEntries(usable), peers };
    const key = JSON.stringify([own, usable, of === undefined, [...(peers ?? [])]]);
    const shared = sharedInputsOf(view);
    const last = this.#known.get(instance);
    const isSame = last?.inputs?.key === key && last.inputs.shared === shared;
    const text = isSame ? last.text : hostsText(reachableFrom(of, view), { ...own, ...names });
    await this.write(instance, text);
    const now = this.#known.get(instance);
    if (now !== undefined) now.inputs = { key, shared };
  }

  /** Writes the file if its content differs, and returns whether it did. */
  async write(instance: string, text: string): Promise<boolean> {
    const path = this.pathOf(instance);
    const known = this.#known.get(instance);
    if (known?.text === text && this.#clock.monotonicMs() - known.atMs < trustMs) return false;
    this.#known.delete(instance);
    const before = await readText(path);
    if (before !== text) {
      // The file must be readable by whichever user the image runs as.
      if (before === null) await mkdir(join(this.dir, instance), { recursive: true, mode: 0o755 });
      await using file = await open(path, before === null ? 'w' : 'r+', 0o644);
      // Write first and truncate afterward, so that a concurrent reader may see a stale tail but never an empty file.
      const bytes = Buffer.from(text);
      await file.write(bytes, 0, bytes.length, 0);
      await file.truncate(bytes.length);
      await file.chmod(0o644);
      // Each deployment changes every file. After a power failure, the first reconcile repairs those that are outdated.
      if (before === null) await file.sync();
    }
    this.#known.set(instance, { text, atMs: this.#clock.monotonicMs() });
    return before !== text;
  }

  /** Clears the cache so that all files are read again. Call this after an error that a missing file could explain. */
  doubt(): void {
    this.#known.clear();
  }

  /**
   * Removes the files of instances for which `isNeeded` is false. The check and the removal are synchronous, so an
   * instance that becomes desired again cannot lose its new file.
   */
  async keepOnly(isNeeded: (instance: string) => boolean): Promise<void> {
    for (const name of await namesIn(this.dir)) {
      if (isNeeded(name)) continue;
      this.#known.delete(name);
      rmSync(join(this.dir, name), { recursive: true, force: true });
    }
  }
}

/** Leaves out the isolated services that an instance may not reach. One in the host's network counts as the host. */
function reachableFrom(instance: DesiredInstance | undefined, view: DesiredView): DesiredView {
  if (instance === undefined || instance.settings?.networkMode === 'host') return view;
  const routes = view.routes.filter(({ callers }) => callers?.includes(instance.service) ?? true);
  return { ...view, routes };
}

/**
 * Renders a container's /etc/hosts file. Short service names are only included if `networkNames` is given, because it
 * determines which service each short name refers to for this container.
 */
export function hostsText(
  view: Pick<DesiredView, 'routes' | 'virtualAddress' | 'siteNames' | 'names'>,
  self: OwnNames,
): string {
  // The names in these lines take precedence over service and site names.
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
      : shortNameLines(view.routes, { ...self, lines: own }, networkNames)),
    ...[...(view.names ?? []), ...(view.siteNames ?? [])]
      .filter(({ name }) => name.includes('.') && !name.startsWith('*') && !taken.has(name))
      .map(({ name, address }) => `${address}\t${name}`),
  ];
  return `${lines.join('\n')}\n`;
}

/** Names that Linux distributions reserve for IPv6 addresses. */
const reservedNames = ['ip6-localnet', 'ip6-mcastprefix', 'ip6-allnodes', 'ip6-allrouters'];

/**
 * Builds the lines that map short service names, such as `db`, to service addresses. `own` contains the container's
 * hostname and address, and the file's non-service lines.
 *
 * Names that appear on other lines are skipped, and services in the container's own project take precedence. A name
 * that Docker's DNS resolves gets no line, because the hosts file would override DNS.
 */
function shortNameLines(
  routes: readonly ServiceRoute[],
  own: OwnNames & { readonly lines: readonly string[] },
  networkNames: NonNullable<DesiredInstance['networkNames']>,
): string[] {
  const existing = own.lines.flatMap((line) => line.split(/\s+/).slice(1));
  const taken = new Set([...reservedNames, own.hostname, ...existing]);
  const ofOthers = routes.flatMap(({ service, address }) =>
    address === undefined || Object.hasOwn(networkNames, service)
      ? []
      : [[service, [address]] as const],
  );
  const addressesOf = (target: NameTarget): readonly string[] => {
    if (target === 'self') return own.address === null ? [] : [own.address];
    if (!('peers' in target)) return target;
    const found = target.peers.flatMap((service) => own.peers?.get(service) ?? []);
    return found.length > 0 ? found : [unreachableAddress];
  };
  return [...Object.entries(networkNames), ...ofOthers]
    .filter(([name]) => !taken.has(name))
    .flatMap(([name, target]) => addressesOf(target).map((address) => `${address}\t${name}`))
    .toSorted();
}

interface OwnHosts {
  readonly hostname: string;
  /** The address for the hostname, or null to let the engine's DNS resolve it. */
  readonly address: string | null;
  /** Additional entries as address and name pairs. */
  readonly more: readonly (readonly [string, string])[];
}

/**
 * Returns the instance whose network namespace, and therefore hosts file, this instance uses. Usually that is the
 * instance itself.
 */
export function namesOwner(
  { instance, settings }: Pick<DesiredInstance, 'instance' | 'settings'>,
  { instances }: Pick<DesiredView, 'instances'>,
): string {
  const joined = joinedIn(settings?.networkMode);
  const other = instances.find(({ service }) => service === joined);
  return other?.instance ?? instance;
}

/** Builds an instance's own hosts entries. `gateway` is this host's address on the container bridge. */
async function ownHosts(
  settings: ContainerSettings = {},
  known: { hostname: string; address: string; gateway: string; virtualAddress: string },
): Promise<OwnHosts> {
  const { extraHosts = {}, networkMode } = settings;
  const extra = Object.entries(extraHosts).map(
    ([name, address]) => [address === 'host-gateway' ? known.gateway : address, name] as const,
  );
  if (networkMode === 'host') {
    const text = await readFile('/etc/hosts', 'utf8').catch(() => '');
    const hostname = settings.hostname ?? nameOfHost();
    const more = [...extra, ...linesOfHost(text, known.virtualAddress)];
    return { hostname, address: '127.0.1.1', more };
  }
  const { hostname, address } = known;
  return { hostname, address: hasOwnAddress(settings) ? address : null, more: extra };
}

/**
 * Parses the host's /etc/hosts, skipping loopback entries and service names, which every generated hosts file already
 * has.
 */
function linesOfHost(text: string, virtualAddress: string): (readonly [string, string])[] {
  return text.split('\n').flatMap((line) => {
    const [address = '', ...names] = line.replace(/#.*/, '').trim().split(/\s+/);
    const isOwn = address === virtualAddress || /^(127\.|::1$|f[ef]0[0-9a-f]:)/i.test(address);
    return isOwn || names.length === 0 ? [] : [[address, names.join(' ')] as const];
  });
}
