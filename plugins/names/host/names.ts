/**
 * The names plugin, which makes service names and port numbers work on this host, even while the daemon is down. It
 * manages a virtual address on lo, iptables chains, a block in /etc/hosts, and a script that restores them at boot. See
 * ADR 5.
 *
 * The steps are independent: a host without iptables still gets its names, and one with a full /etc still gets its
 * rules.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { isServiceNumber } from '../../../crdt/addresses/numbers.ts';
import { PluginError, portForwarder } from '../../api.ts';
import type {
  DesiredView,
  ItemFailure,
  Plugin,
  ReconcileOutcome,
  RunningPlugin,
} from '../../api.ts';
import {
  closeConnections,
  closeUntracked,
  forgetClosed,
  forgetUnanswered,
  flushUdp,
  type Destination,
} from './connections.ts';
import { readShared, replaceShared, renderHostsBlock, replaceHostsBlock } from './hosts-block.ts';
import { FixedPorts } from './fixed-ports.ts';
import {
  Forwarding,
  localAddresses,
  type ProjectBridges,
  type ForwardingParts,
  type Found,
} from './forwarding.ts';
import {
  addVirtualAddress,
  bridgesOf,
  hasAddress,
  isBehindBridge,
  listeners,
  readInterfaces,
  syncServiceAddresses,
  removeVirtualAddress,
  setHairpin,
  addressesIn,
} from './host-network.ts';
import { Ipv6Ports } from './ipv6-ports.ts';
import { purgeRules, readTables } from './iptables.ts';
import { byAddress } from './service-address-rules.ts';
import { chainsOf } from './rules.ts';
import {
  isChosen,
  itemOf,
  keyOf,
  usableRoutes,
  type UsableRoute,
  otherPortsOf,
} from './usable-routes.ts';
import { entryPointsOf, type EntryPoint } from './entry-points.ts';
import { namesState, type NamesState } from './state.ts';
import { leadsOf } from './balance.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { StateFile } from '../../../daemon/system/state.ts';
import { namesTopic } from '../../../crdt/facts/names-fact.ts';
import type { PortForwarding } from '../../routes-api.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

export interface NamesConfig {
  /** The iptables command. Use 'iptables-nft' or 'iptables-legacy' if it must match the engine's backend. */
  readonly iptables: string;
  /** The host's hosts file, or null to resolve service names only inside containers. */
  readonly hostsFile: string | null;
  /** The run directory of the IPv6 proxies, or null to start none. */
  readonly proxyRunDir: string | null;
}

export function namesPlugin(
  settings: Partial<NamesConfig> = {},
  projectBridges: ProjectBridges = () => [],
): Plugin<RunningNames> {
  const config = { iptables: 'iptables', hostsFile: '/etc/hosts', proxyRunDir: null, ...settings };
  return {
    name: portForwarder,
    async start(context) {
      const state = new StateFile<NamesState>(namesState, context);
      const ipv6 = new Ipv6Ports(context, config.proxyRunDir);
      const fixed = await FixedPorts.create(config.iptables, ipv6);
      return new RunningNames({ ...config, context, state, fixed, projectBridges });
    },
  };
}

/** A larger hosts file is left alone. It is probably damaged, and every reconcile would have to read all of it. */
const hostsFileCharsMax = 8 << 20;

const failuresMax = 50;
/** If more ports than this are open, the list of open ports is left out of the published status. */
const openMax = 500;

type Parts = ForwardingParts & NamesConfig;

export class RunningNames implements RunningPlugin {
  /** Updating the rules slows down container starts, because Docker needs the same iptables lock for each of them. */
  readonly isHeavy = true;
  readonly #parts: Parts;
  readonly #rules: Forwarding;
  /** The previous host IDs of this machine, whose iptables rules and /etc/hosts entries may still exist. */
  readonly #previousHosts = new Set<HostId>();
  /**
   * The container addresses that the active rules forward to, or null until the daemon has applied its rules after a
   * restart.
   */
  #forwardedTo: ReadonlySet<string> | null = null;
  #leads: ReturnType<typeof leadsOf> = {};
  /** The other hosts to which each port was forwarded after the last reconcile. */
  #remote: ReadonlyMap<string, readonly string[]> = new Map();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#rules = new Forwarding(parts);
  }

  get forwarding(): PortForwarding {
    const { fixed } = this.#parts;
    return {
      hasRules: fixed.hasRules,
      canForward: (port, advertise) => fixed.canForward(port, advertise),
      takenBy: (port, place) => fixed.takenBy(port, place),
      leadsTo: (address) => this.#forwardedTo?.has(address) !== false,
      forgetClosed,
    };
  }

  forget({ hostId: host }: { readonly hostId: HostId }): void {
    this.#previousHosts.add(host);
    this.#parts.context.requestReconcile(
      "found forwarding rules from this host's previous cluster membership",
    );
  }

  async reconcile(view: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome> {
    // A desired state that was computed before all hosts had reported would close ports that lead to running services.
    if (view.isEarly === true) {
      const pending = ['waiting for other hosts to report their instances'];
      return { changes: [], failures: [], pending };
    }
    const { routes, failures: unusable } = usableRoutes(view);
    const otherPorts = otherPortsOf(view);
    const containers = localAddresses(routes, otherPorts);
    const run = new Run(unusable, this.#parts.fixed.hasRight);
    await run.step('former-rules', () => this.#removePreviousHosts(run, signal));
    const interfaces = (await run.step('address', () => readInterfaces(signal))) ?? [];
    const listening = (await run.step('listeners', () => listeners(view.advertise))) ?? [];
    // A listener on a port that a service publishes is not a conflict here: it is the daemon's own reservation, or a
    // container on the host network.
    const chosen = new Set(routes.filter(isChosen).map(keyOf));
    const taken = new Set([...listening].filter((key) => !chosen.has(key)));
    const blocked = routes.filter((route) => taken.has(keyOf(route)));
    for (const route of blocked)
      if (route.port.local.length > 0) run.failures.push(takenFailure(view, route));
    const found = { routes, otherPorts, interfaces, taken };
    await run.step('address', () => this.#keepAddresses(run, view, found, signal));
    const kept = await run.step('rules', () => this.#rules.keep(view, found, signal));
    if (kept !== null) this.#forwardedTo = new Set(containers);
    if (kept !== null) this.#leads = leadsOf(view);
    run.changes.push(...(kept?.changes ?? []));
    run.failures.push(...(kept?.failures ?? []));
    if (kept !== null)
      await run.step('ipv6', async () => {
        const { fixed } = this.#parts;
        const open = kept.open.filter((port) => !fixed.isLeftToOther(port, view.advertise));
        run.failures.push(...(await fixed.ipv6.keep(view, { routes, open }, signal)));
      });
    await run.step('hairpin', async () => {
      const changed = await setHairpin(bridgesOf(interfaces, containers), signal);
      if (changed.length > 0) run.changes.push(`enabled hairpin mode for ${changed.join(', ')}`);
    });
    await run.step('hosts-file', () => this.#keepHostsBlock(run, renderHostsBlock(view)));
    // Clear connections only if the new rules are active. Otherwise the next packet would reach the old target again.
    if (kept !== null) {
      const own = addressesIn(interfaces);
      const entryPoints = entryPointsOf(view, { routes, own, open: kept.open });
      await run.step('udp-flows', () => this.#forgetFlows(entryPoints, view, found, signal));
      await run.step('connections', () =>
        this.#closeStaleConnections(entryPoints, view, found, signal),
      );
      await run.step('connections', () => this.#forgetOtherPorts(view, found, signal));
      await run.step('connections', () => this.#redirectAttempts(found, signal));
    }
    this.#parts.context.publish(namesTopic, {
      virtualAddress: view.virtualAddress,
      ports: routes.length,
      ...(Object.keys(this.#leads).length > 0 && { leads: this.#leads }),
      taken: blocked.map(keyOf).toSorted(),
      listening: fixedListeners(listening),
      faults: run.failures.slice(0, failuresMax).map(publishedFault),
      // Commands that wait for a service to be reachable everywhere use this list to see that the host has opened its
      // ports.
      ...(kept === null || kept.open.length > openMax
        ? {}
        : { open: kept.open.map(({ key }) => key).toSorted() }),
    });
    return { changes: run.changes, failures: run.failures };
  }

  /**
   * Stops the plugin. Names and forwarding keep working, but ports are no longer reserved; the next daemon reports any
   * program that takes one.
   */
  async stop(): Promise<void> {
    this.#parts.fixed.reserved.keepOnly([]);
    this.#parts.fixed.ipv6.stop();
  }

  async purge(signal: AbortSignal): Promise<void> {
    const run = new Run([], this.#parts.fixed.hasRight);
    await this.stop();
    await run.step('ipv6', () => this.#parts.fixed.ipv6.purge());
    await run.step('rules', () => this.#rules.purge(signal));
    await run.step('address', () => this.#dropAddress(signal));
    await run.step('hosts-file', () => this.#keepHostsBlock(run, ''));
    await this.#parts.state.remove();
    // A missing tool is not an error, because there are no Trellis rules without iptables.
    const failure = run.failures.find((item) => item.code !== 'TOOL_MISSING');
    if (failure) throw new PluginError(failure.code, failure.details ?? {}, failure.message);
  }

  async #keepAddresses(
    run: Run,
    view: DesiredView,
    { interfaces, routes, otherPorts }: Found,
    signal: AbortSignal,
  ): Promise<void> {
    const old = this.#parts.state.now.virtualAddress;
    if (old !== null && old !== view.virtualAddress && hasAddress(interfaces, old)) {
      await removeVirtualAddress(old, signal);
      run.changes.push(`address ${old} removed from lo`);
    }
    // Record the addresses before adding them, because an unrecorded address would never be removed.
    const wanted = [...byAddress(routes, otherPorts).keys()];
    const former = this.#parts.state.now.ownAddresses;
    const all = [...new Set([...former, ...wanted])];
    await this.#parts.state.save({ virtualAddress: view.virtualAddress, ownAddresses: all });
    if (!hasAddress(interfaces, view.virtualAddress)) {
      await addVirtualAddress(view.virtualAddress, signal);
      run.changes.push(`address ${view.virtualAddress} added to lo`);
    }
    const source = view.virtualAddress;
    if (await syncServiceAddresses(wanted, { former, source }, signal))
      run.changes.push(`configured ${wanted.length} service addresses`);
    await this.#parts.state.save({ ownAddresses: wanted });
  }

  /**
   * Removes the iptables rules and /etc/hosts entries that this machine created under previous host IDs. They would
   * keep pointing to containers that no longer exist.
   */
  async #removePreviousHosts(run: Run, signal: AbortSignal): Promise<void> {
    for (const host of this.#previousHosts) {
      if (await purgeRules(this.#parts.iptables, chainsOf(host), signal))
        run.changes.push("removed the forwarding rules of this host's previous cluster membership");
      await this.#keepHostsBlock(run, '', host);
      this.#previousHosts.delete(host);
    }
  }

  async #keepHostsBlock(
    run: Run,
    block: string,
    host: HostId = this.#parts.context.self.hostId,
  ): Promise<void> {
    const path = this.#parts.hostsFile;
    if (path === null) return;
    const text = (await readShared(path)) ?? '';
    if (text.length > hostsFileCharsMax) {
      const details = { command: path, reason: 'the file is too large' };
      throw new PluginError('COMMAND_FAILED', details, `${path} is too large to update`);
    }
    const wanted = replaceHostsBlock(text, host, block);
    if (wanted === text) return;
    await replaceShared(path, wanted);
    run.changes.push(`updated the names in ${path}`);
  }

  /**
   * Deletes the UDP flows of changed ports. The new targets are saved afterward, so that an interruption cannot leave
   * stale flows forever.
   */
  async #forgetFlows(
    entryPoints: readonly EntryPoint[],
    view: DesiredView,
    { routes, interfaces }: Found,
    signal: AbortSignal,
  ): Promise<void> {
    const before = this.#parts.state.now.udp;
    const udp: Record<string, readonly string[]> = {};
    for (const { protocol, key, targets } of entryPoints)
      if (protocol === 'udp') udp[key] = targets;
    const all = [...new Set([...Object.keys(udp), ...Object.keys(before)])].filter(
      (key) => String(udp[key] ?? []) !== String(before[key] ?? []),
    );
    if (all.length === 0) return;
    const changed = all.filter((key) => !key.includes(':'));
    const ports = changed.map(Number);
    const numbers = ports.filter(isServiceNumber);
    // Cluster-wide port numbers that are also published as host ports are open on all addresses.
    const chosen = new Set(routes.filter(isChosen).map(({ port }) => port.number));
    const others = ports.filter((port) => !isServiceNumber(port) || chosen.has(port));
    const stable = [view.virtualAddress, view.advertise, view.tunnel?.address ?? []].flat();
    let isDone =
      (await flushUdp(stable, numbers, signal)) &&
      (await flushUdp(addressesIn(interfaces), others, signal));
    for (const key of all.filter((one) => one.includes(':'))) {
      const [address = '', port] = key.split(':');
      isDone &&= await flushUdp([address], [Number(port)], signal);
    }
    if (!isDone) this.#parts.context.log.info('names.conntrack-missing', { ports: all.length });
    await this.#parts.state.save({ udp });
  }

  /**
   * Closes connections to an exclusive service's previous host. If that host lost power, clients would otherwise wait
   * until their own timeout.
   */
  async #closeStaleConnections(
    entryPoints: readonly EntryPoint[],
    { tunnel }: DesiredView,
    { interfaces }: Found,
    signal: AbortSignal,
  ): Promise<void> {
    const plain = (target: string): string =>
      target.replace(/^[\d.]+/, (one) => tunnel?.advertised[one] ?? one);
    const exclusive: Record<string, readonly string[]> = {};
    const wereLocal: Destination[] = [];
    for (const { key, protocol, port, addresses, targets, isExclusive } of entryPoints) {
      if (protocol !== 'tcp' || !isExclusive) continue;
      const before = this.#parts.state.now.exclusive[key] ?? [];
      // While the service has no instance, keep remembering its previous targets and leave their connections open,
      // because the same instance may come back.
      // When encryption is switched, the same instance is reached at another address.
      const same = before.filter((old) =>
        targets.some((now) => plain(now) === old || now === plain(old)),
      );
      const current = [...new Set([...targets, ...same])];
      exclusive[key] = targets.length === 0 ? before : current;
      if (targets.length === 0) continue;
      for (const gone of before.filter((target) => !current.includes(target))) {
        this.#parts.fixed.reserved.resetProxied(gone);
        const isDone = await closeConnections(addresses, String(port), gone, signal);
        if (!isDone) this.#parts.context.log.info('names.conntrack-missing', { ports: 1 });
        if (isBehindBridge(interfaces, gone.split(':')[0]!))
          wereLocal.push(...addresses.map((address) => ({ address, port })));
      }
    }
    await closeUntracked(wereLocal, signal);
    // After an abort, keep the previous targets on record so that the next reconcile closes their connections.
    signal.throwIfAborted();
    await this.#parts.state.save({ exclusive });
  }

  /** Lets clients that are still connecting to a service's previous hosts reach its current ones. */
  async #redirectAttempts({ routes, otherPorts }: Found, signal: AbortSignal): Promise<void> {
    const remote = new Map<string, readonly string[]>([
      ...routes.map((route) => [keyOf(route), route.port.remote] as const),
      ...otherPorts.map((one) => [one.address, one.remote] as const),
    ]);
    const gone = [...this.#remote].flatMap(([key, before]) =>
      before.filter((address) => remote.get(key)?.includes(address) === false),
    );
    this.#remote = remote;
    for (const address of new Set(gone)) await forgetUnanswered(address, signal);
  }

  /** Deletes stale UDP flows and closes stale connections on undeclared ports. */
  async #forgetOtherPorts(
    view: DesiredView,
    { otherPorts: all, interfaces }: Found,
    signal: AbortSignal,
  ): Promise<void> {
    const otherPorts: Record<string, readonly string[]> = {};
    const stale: string[] = [];
    const wereLocal: Destination[] = [];
    for (const { address, local, remote, isExclusive } of all) {
      const targets = [...local, ...remote];
      const before = this.#parts.state.now.otherPorts[address] ?? [];
      // Without a target, flows lead to a closed port on the virtual address.
      otherPorts[address] =
        targets.length > 0 ? targets : [...new Set([...before, view.virtualAddress])];
      for (const gone of before.filter((target) => !otherPorts[address]!.includes(target))) {
        stale.push(gone);
        if (!isExclusive || gone === view.virtualAddress) continue;
        await closeConnections([address], null, gone, signal);
        if (isBehindBridge(interfaces, gone)) wereLocal.push({ address, port: null });
      }
    }
    await closeUntracked(wereLocal, signal);
    for (const target of new Set(stale))
      await runTool('conntrack', ['-D', '-p', 'udp', '--reply-src', target], { signal });
    signal.throwIfAborted();
    await this.#parts.state.save({ otherPorts });
  }

  async #dropAddress(signal: AbortSignal): Promise<void> {
    const { virtualAddress: address, ownAddresses } = this.#parts.state.now;
    if (address === null || !hasAddress(await readInterfaces(signal), address)) return;
    // Another daemon of this cluster on the same machine may still use the address.
    const rules = await readTables(this.#parts.iptables, signal).then(
      ({ nat }) => nat.rules,
      () => [],
    );
    const isShared = (one: string): boolean => rules.some((rule) => rule.includes(` ${one}/32 `));
    const former = ownAddresses.filter((one) => !isShared(one));
    await syncServiceAddresses([], { former, source: address }, signal);
    if (!isShared(address)) await removeVirtualAddress(address, signal);
  }
}

class Run {
  readonly changes: string[] = [];
  readonly failures: ItemFailure[];

  readonly #hasRight: boolean;

  /**
   * `hasRight` says whether this process may change the network. If not, failures are permanent and do not count as
   * pending work.
   */
  constructor(failures: readonly ItemFailure[], hasRight: boolean) {
    this.failures = [...failures];
    this.#hasRight = hasRight;
  }

  /** Runs one step. If it fails, records the failure and returns null, so that later steps still run. */
  async step<T>(item: string, work: () => Promise<T>): Promise<T | null> {
    try {
      return await work();
    } catch (error) {
      const isCoded = error instanceof PluginError;
      const message = reasonOf(error);
      const code = isCoded ? error.code : 'COMMAND_FAILED';
      const details = isCoded ? error.details : { command: item, reason: message };
      // Reading and adding the address are reported as one item, so skip duplicates.
      if (!this.failures.some((known) => known.item === item && known.message === message)) {
        this.failures.push({ item, code, message, details, isTransient: this.#hasRight });
      }
      return null;
    }
  }
}

function publishedFault({ item, code, message, details }: ItemFailure) {
  return { item, code, message, isDisputed: details?.['isDisputed'] === true };
}

function takenFailure(view: DesiredView, route: UsableRoute): ItemFailure {
  const { protocol, number } = route.port;
  const details = { port: number, host: view.hostName, owner: 'another program' };
  const message = `port ${number}/${protocol} is in use by another program: other hosts cannot reach ${itemOf(route)} on this host`;
  return { item: itemOf(route), code: 'PORT_TAKEN', message, details, isTransient: true };
}

/** Returns the TCP ports that the planner should avoid. Ephemeral ports are left out, because they change often. */
function fixedListeners(listening: Iterable<string>): readonly number[] {
  return [...listening]
    .flatMap((key) => (key.startsWith('tcp/') ? Number(key.slice(4)) : []))
    .filter((port) => port < 32_768)
    .toSorted((a, b) => a - b)
    .slice(0, openMax);
}
