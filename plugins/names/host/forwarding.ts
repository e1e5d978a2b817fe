/**
 * The iptables part of the names plugin's reconcile: the current forwarding rules, and the copy that is restored at
 * boot without the daemon.
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DesiredView, PluginContext } from '../../api.ts';
import { bridgeNameOf } from '../../shared/bridge.ts';
import { inboundOf } from './balance.ts';
import {
  engineFlushed,
  hasEngineRules,
  hasOwnTables,
  hasForeignRule,
  internalNetworks,
  bridgesWithoutRules,
  hasEngineJump,
} from './engine-rules.ts';
import type { FixedPorts, PortCheck } from './fixed-ports.ts';
import { isOnLoopback, openKey, openPortsOf } from './fixed-rules.ts';
import { bridgesOf, hasAddress, routeLines, type Interface } from './host-network.ts';
import { applyRules, purgeRules, readTables, type Tables } from './iptables.ts';
import { byAddress } from './service-address-rules.ts';
import {
  restoreRoutesName,
  restoreRulesName,
  restoreScript,
  restoreScriptName,
} from './restore-script.ts';
import { refreshNameServers } from './name-servers.ts';
import type { RuleInputs } from './rule-inputs.ts';
import { chainsOf, renderRules, type Chains, restoreText } from './rules.ts';
import {
  isChosen,
  keyOf,
  withVirtualAddress,
  type UsableRoute,
  type OtherPorts,
} from './usable-routes.ts';
import { writeIfChanged } from '../../../daemon/system/atomic-file.ts';
import type { StateFile } from '../../../daemon/system/state.ts';
import type { NamesState } from './state.ts';
import type { RoutePort } from '../../routes-api.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import { readTextOrEmpty } from '../../../daemon/base/system-calls.ts';

export interface Found {
  readonly routes: readonly UsableRoute[];
  readonly otherPorts: readonly OtherPorts[];
  readonly interfaces: readonly Interface[];
  readonly taken: ReadonlySet<string>;
}

export interface Forwarded extends PortCheck {
  readonly changes: readonly string[];
}

/** Returns the bridges of the networks that this host's services share, or null if they are not known yet. */
export type ProjectBridges = () => readonly string[] | null;

const nothing: Forwarded = { changes: [], failures: [], open: [] };

export interface ForwardingParts {
  readonly context: PluginContext;
  readonly iptables: string;
  readonly state: StateFile<NamesState>;
  readonly fixed: FixedPorts;
  readonly projectBridges: ProjectBridges;
}

export class Forwarding {
  readonly #parts: ForwardingParts;
  readonly #chains: Chains;
  #isWatching = false;

  constructor(parts: ForwardingParts) {
    this.#parts = parts;
    this.#chains = chainsOf(parts.context.self.hostId);
  }

  /** Applies the forwarding rules. If it rejects, the old rules may still be active. */
  async keep(view: DesiredView, found: Found, signal: AbortSignal): Promise<Forwarded> {
    const { context, iptables, state, fixed, projectBridges } = this.#parts;
    const { interfaces, taken, otherPorts } = found;
    const isAdvertiseLocal = hasAddress(interfaces, view.advertise);
    const routes = isAdvertiseLocal ? found.routes : withVirtualAddress(found.routes, view);
    const own = bridgeNameOf(context.self);
    const near = bridgesOf(interfaces, localAddresses(routes, otherPorts), own);
    // A host without services does not need iptables.
    if (routes.length + otherPorts.length + near.length === 0 && state.now.rules === null)
      return nothing;
    const tables = await readTables(iptables, signal);
    const bridges = near.map((one) => ({
      ...one,
      isLetOut: hasForeignRule(one.name, tables.filter.rules),
    }));
    const nameServers = await refreshNameServers(state.now.nameServers);
    const checked = await fixed.look(openPortsOf(routes), {
      hostName: view.hostName,
      advertise: view.advertise,
      bridges,
      served: new Set(state.now.fixed),
      engineTarget: (key) => engineTarget(key, tables),
    });
    const isOpen = new Set(checked.open.map(({ key }) => key));
    const others = routes
      .filter(isChosen)
      .filter(({ port }) => !isOpen.has(openKey(port.fixed!, port.protocol)));
    const inputs: RuleInputs = {
      hostId: view.hostId,
      virtualAddress: view.virtualAddress,
      advertise: view.advertise,
      isAdvertiseLocal,
      routes,
      otherPorts,
      tunnel: view.tunnel?.address,
      bridges,
      closed: internalNetworks(tables.filter.rules),
      projectBridges: bridgesWithoutRules(projectBridges(), {
        rules: tables.filter.rules,
        chain: this.#chains.forward,
      }),
      taken: new Set([...taken, ...others.map(keyOf)]),
      isLoopbackLed: fixed.isLoopbackLed,
      open: checked.open,
      nameServers,
    };
    await this.#keepRestore(inputs);
    const rules = renderRules(inputs);
    const { rules: last, hasEngineRules: hadEngineRules } = state.now;
    const { applied, hasChanged } = await applyRules(iptables, rules, { last, tables }, signal);
    // Enable `route_localnet` only after the rules are in place that keep containers from reaching the host's
    // loopback-only listeners.
    for (const name of loopbackBridges(inputs)) await enableRouteLocalnet(name);
    await fixed.hold(checked.open, view.advertise);
    const isMissing = hadEngineRules && !hasEngineRules(tables);
    const isEngineFlushed = isMissing && !(await hasOwnTables(signal));
    await state.save({
      rules: applied,
      fixed: checked.open.map(({ key }) => key).toSorted(),
      nameServers,
      hasEngineRules: isMissing ? isEngineFlushed : hadEngineRules || hasEngineRules(tables),
    });
    if (!this.#isWatching) watchHost(context, iptables, fixed);
    this.#isWatching = true;
    return {
      changes: hasChanged ? [`updated forwarding rules for ${routes.length} ports`] : [],
      failures: [...checked.failures, ...(isEngineFlushed ? [engineFlushed] : [])],
      open: checked.open,
    };
  }

  /** Removes the rules and the boot files. Throws a PluginError on failure. */
  async purge(signal: AbortSignal): Promise<void> {
    for (const name of [restoreScriptName, restoreRulesName, restoreRoutesName])
      await rm(join(this.#parts.context.stateDir, name), { force: true });
    await purgeRules(this.#parts.iptables, this.#chains, signal);
  }

  /**
   * Saves the rules that are restored at boot. This runs before the rules are applied, so that a power failure in
   * between cannot bring back older rules.
   */
  async #keepRestore(inputs: RuleInputs): Promise<void> {
    const keys = new Set(inputs.open.map(({ key }) => key));
    const routes = inputs.routes.map((route) => ({ ...route, port: preferLocal(route.port) }));
    const otherPorts = (inputs.otherPorts ?? []).map(preferLocal);
    const open = openPortsOf(routes).filter(({ key }) => keys.has(key));
    // The boot rules need not allow outgoing container traffic, because Docker creates its own rules again after a
    // boot.
    const bridges = inputs.bridges.map((bridge) => ({ ...bridge, isLetOut: true }));
    const nameServers = { ...inputs.nameServers, former: [] };
    const atBoot = { ...inputs, routes, otherPorts, open, bridges, nameServers };
    const rules = renderRules({ ...atBoot, projectBridges: [] });
    const script = restoreScript({
      rules,
      program: this.#parts.iptables,
      virtualAddress: inputs.virtualAddress,
      loopbackBridges: loopbackBridges(atBoot),
    });
    const { stateDir } = this.#parts.context;
    const addresses = routeLines([...byAddress(routes, otherPorts).keys()], inputs.virtualAddress);
    // Jumps into the chains are left out; the script adds each one only if it is missing.
    const chains = restoreText(rules, { nat: [], filter: [] });
    await writeIfChanged(join(stateDir, restoreRoutesName), addresses, 0o600);
    await writeIfChanged(join(stateDir, restoreRulesName), chains, 0o600);
    await writeIfChanged(join(stateDir, restoreScriptName), script, 0o755);
  }
}

export function localAddresses(
  routes: readonly UsableRoute[],
  otherPorts: readonly OtherPorts[],
): string[] {
  const ports = [...routes.map(({ port }) => port), ...otherPorts];
  // An external server is no container, and its network must not be treated as a bridge.
  const external = new Set(routes.flatMap(({ port }) => port.external ?? []));
  return [
    ...new Set(ports.flatMap((port) => [...port.local, ...inboundOf(port)])).difference(external),
  ];
}

/**
 * Prefers local instances for the boot rules. A host that boots without its daemon may be isolated, so only its own
 * instances are sure to be reachable.
 */
function preferLocal<Port extends RoutePort | OtherPorts>(port: Port): Port {
  const own = inboundOf(port);
  return own.length === 0 ? port : { ...port, local: own, remote: [] };
}

/** Returns the address that the engine forwards a published port to. `key` comes from `openKey`. */
function engineTarget(key: string, { nat }: Tables): string | null {
  const [protocol, port] = key.split(/[/ ]/);
  const rule = nat.rules.find(
    (one) =>
      !one.startsWith('-A TRELLIS-') &&
      one.includes(` -p ${protocol} `) &&
      one.includes(` --dport ${port} `),
  );
  return /--to-destination ([\d.]+)/.exec(rule ?? '')?.[1] ?? null;
}

/** Returns the bridges over which a port on 127.0.0.1 is forwarded to a container. */
function loopbackBridges(inputs: RuleInputs): readonly string[] {
  const { open, bridges, advertise, isLoopbackLed } = inputs;
  const local = open.filter(({ targets }) => targets.some(({ isLocal }) => isLocal));
  const isNeeded = isLoopbackLed && local.some(({ fixed }) => isOnLoopback(fixed, advertise));
  return isNeeded ? bridges.map(({ name }) => name) : [];
}

async function enableRouteLocalnet(bridge: string): Promise<void> {
  const path = `/proc/sys/net/ipv4/conf/${bridge}/route_localnet`;
  if ((await readFile(path, 'utf8')).trim() !== '1') await writeFile(path, '1');
}

const pollMs = 3_000;
/**
 * The longest poll interval. A host without its rules is unreachable, so this must stay short even on a busy host where
 * polls are slow.
 */
const pollMsMax = 10_000;
/** Ports are polled more often, because a user may be waiting for one and the check is very cheap. */
const portsEveryMs = 1_000;
/** Limits polling to 1% of the time, even if the tables are long. */
const shareMax = 0.01;

/**
 * Polls until the plugin stops for changes that produce no event: a firewall reload that removed Trellis or Docker
 * rules, Docker restoring its rules, a port being released, or the host's DNS servers or IPv6 addresses changing.
 * Call it once, after the first rules are applied.
 */
function watchHost(context: PluginContext, iptables: string, fixed: FixedPorts): void {
  const { clock, timers } = context;
  const chains = chainsOf(context.self.hostId);
  /** Whether each table had a jump to a Docker chain at the last poll. */
  const hadJump = new Map<string, boolean>();
  let lastResolver: string | null = null;

  /** Checks one table per poll, since a flush normally clears both. */
  async function poll(table: 'nat' | 'filter'): Promise<void> {
    const startMs = clock.monotonicMs();
    const [from, to] = table === 'nat' ? ['PREROUTING', chains.nat] : ['FORWARD', chains.forward];
    const { code, stdout } = await runTool(iptables, ['-w', '5', '-t', table, '-S', from]);
    if (code === 0) {
      if (!stdout.includes(` -j ${to}\n`))
        context.requestReconcile('the Trellis forwarding rules were removed');
      const hasJump = hasEngineJump(stdout);
      if ((hadJump.get(table) ?? hasJump) !== hasJump)
        context.requestReconcile(
          `the container engine has ${hasJump ? 'restored' : 'lost'} its rules`,
        );
      hadJump.set(table, hasJump);
    }
    const resolver = readTextOrEmpty('/etc/resolv.conf');
    if (lastResolver !== null && lastResolver !== resolver)
      context.requestReconcile("the host's DNS servers changed");
    lastResolver = resolver;
    if (fixed.ipv6.isOutdated()) context.requestReconcile('an IPv6 address or proxy changed');
    const restMs = Math.max(pollMs, (clock.monotonicMs() - startMs) / shareMax);
    const delayMs = timers.aligned(Math.min(pollMsMax, restMs));
    timers.after(delayMs, () => poll(table === 'nat' ? 'filter' : 'nat'));
  }

  timers.after(pollMs, () => poll('nat'));
  timers.loop(portsEveryMs, async () => {
    if (await fixed.isAnyFreed()) context.requestReconcile('a port became free');
  });
}
