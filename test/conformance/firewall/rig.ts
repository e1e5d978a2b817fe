/**
 * A test setup with three network namespaces: a host with the real firewall plugin, an external network, and containers
 * behind the host's bridge. Rules are loaded only in the host's namespace.
 */
import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { DesiredView, PluginContext, ReconcileOutcome } from '../../../plugins/api.ts';
import type { DesiredFirewall } from '../../../plugins/firewall/schema/desired.ts';
import { tableNameOf } from '../../../plugins/firewall/host/kernel-table.ts';
import type { Machine } from '../../../plugins/firewall/host/machine.ts';
import { firewallPlugin } from '../../../plugins/firewall/host/plugin.ts';
import type { RunningFirewall } from '../../../plugins/firewall/host/plugin.ts';
import type { FirewallPorts } from '../../../plugins/firewall/host/ports.ts';
import { bridgeNameOf } from '../../../plugins/shared/bridge.ts';
import type { Commands, Outcome, Connection } from './agent-main.ts';
import {
  boxes,
  clusterId,
  dbAddress,
  friend,
  host,
  member,
  other,
  selfId,
  outsider,
  virtualAddress,
} from './desired.ts';
import type { DualStackAddress } from './desired.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const self = { clusterId, hostId: selfId, env: 'default' };
export const bridge = bridgeNameOf(self);
export const tableName = tableNameOf(self);

/** Responses on these links take well under a millisecond, so a packet without a response after this time was dropped. */
export const dropTimeoutMs = 400;
export const responseTimeoutMs = 15_000;

const quiet = (): void => undefined;

export class Namespace {
  readonly name: string;
  readonly enter: readonly string[];
  #agent: ReturnType<typeof spawn> | null = null;
  readonly #waiting = new Map<number, (answer: unknown) => void>();
  #asked = 0;

  constructor(word: string) {
    this.name = `fw${process.pid}${word}`;
    this.enter = ['nsenter', `--net=/run/netns/${this.name}`];
    execFileSync('ip', ['netns', 'add', this.name]);
    this.sh('ip link set lo up');
  }

  sh(script: string, input = ''): string {
    const words = [...this.enter.slice(1), 'sh', '-ec', script];
    return execFileSync('nsenter', words, {
      encoding: 'utf8',
      input,
      maxBuffer: 64 << 20,
      stdio: 'pipe',
    });
  }

  ask<Name extends keyof Commands>(
    name: Name,
    ...words: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    this.#agent ??= this.#startAgent();
    const id = this.#asked++;
    this.#agent.stdin?.write(`${JSON.stringify([id, name, ...words])}\n`);
    return new Promise((resolve) => this.#waiting.set(id, resolve as (answer: unknown) => void));
  }

  /** Attempts each connection and returns the results for `toEqual`. Those expected to succeed get a long timeout. */
  async outcomes(
    ways: readonly Connection[],
    expected: Outcome,
  ): Promise<readonly (Connection & { outcome: Outcome })[]> {
    const waitMs = expected === 'silent' ? dropTimeoutMs : responseTimeoutMs;
    return Promise.all(
      ways.map(async (connection) => ({
        ...connection,
        outcome: await this.ask('attempt', connection, waitMs),
      })),
    );
  }

  remove(): void {
    this.#agent?.stdin?.end();
    execFileSync('ip', ['netns', 'del', this.name]);
  }

  #startAgent(): ReturnType<typeof spawn> {
    const main = join(import.meta.dirname, 'agent-main.ts');
    const child = spawn('nsenter', [...this.enter.slice(1), process.execPath, main], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    createInterface({ input: child.stdout }).on('line', (line) => {
      const [id, answer] = JSON.parse(line) as [number, unknown];
      this.#waiting.get(id)?.(answer);
      this.#waiting.delete(id);
    });
    return child;
  }
}

/** Returns connections to a port of the host over IPv4 and IPv6. */
export function both(from: DualStackAddress, port: number): readonly Connection[] {
  return [connection(from.v4, port), connection(from.v6, port)];
}

export function connection(
  from: string,
  port: number,
  to = isIPv6(from) ? host.v6 : host.v4,
): Connection {
  return { from, to, port };
}

export class Rig {
  readonly host = new Namespace('h');
  readonly lan = new Namespace('l');
  readonly box = new Namespace('b');
  readonly dir = mkdtempSync(join(tmpdir(), 'trellis-firewall-'));
  readonly #daemons: Daemon[] = [];

  constructor() {
    this.host.sh(`
      sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
      ip link add eth0 type veth peer name eth0 netns ${this.lan.name}
      ip link add ${bridge} type bridge
      ip link add veth0 type veth peer name eth0 netns ${this.box.name}
      ip link set veth0 master ${bridge} up; bridge link set dev veth0 hairpin on
      ip addr add ${host.v4}/24 dev eth0; ip addr add ${host.v6}/64 dev eth0; ip link set eth0 up
      ip addr add 10.99.0.1/24 dev ${bridge}; ip addr add fd99::1/64 dev ${bridge}; ip link set ${bridge} up
      ip addr add ${virtualAddress}/32 dev lo scope host; ip route add local ${dbAddress} dev lo`);
    const lan = [member, other, friend, outsider].flatMap(({ v4, v6 }) => [
      `${v4}/24`,
      `${v6}/64 nodad`,
    ]);
    this.lan.sh(linkScript(lan, [host.v4, host.v6]));
    const inside = [...Object.values(boxes).map((one) => `${one}/24`), 'fd99::2/64 nodad'];
    this.box.sh(linkScript(inside, ['10.99.0.1', 'fd99::1']));
  }

  /** Forwards a port to the first container over IPv4 and IPv6, as a container engine or the forwarding rules would. */
  publish(port: number, inside: number): void {
    const rule = `-t nat -A PREROUTING -m addrtype --dst-type LOCAL -p tcp --dport ${port} -j DNAT --to`;
    this.host.sh(`iptables ${rule} ${boxes.db}:${inside}; ip6tables ${rule} [fd99::2]:${inside}`);
  }

  /** Installs a mock command that takes precedence over the real one in PATH. */
  tool(name: string, script: string): void {
    mkdirSync(join(this.dir, 'bin'), { recursive: true });
    writeFileSync(join(this.dir, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  get stateDir(): string {
    return join(this.dir, 'state');
  }

  /** Starts a daemon, reusing the previous daemon's state directory. */
  async start(options: DaemonOptions = {}): Promise<Daemon> {
    // Hide the test machine's own firewall and SSH tools.
    const absent = ['ufw', 'firewall-cmd', 'firewall-offline-cmd', 'sshd', 'systemctl'];
    mkdirSync(join(this.dir, 'absent'), { recursive: true });
    for (const name of absent)
      writeFileSync(join(this.dir, 'absent', name), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
    const path = `PATH=${this.dir}/bin:${this.dir}/absent:${process.env['PATH']}`;
    const machine: Machine = {
      enter: [...this.host.enter, 'env', path],
      hasRight: options.hasRight ?? true,
      interfaces: () => this.#interfaces(),
    };
    const daemon = new Daemon();
    await daemon.start(machine, this.stateDir, options);
    this.#daemons.push(daemon);
    return daemon;
  }

  /** Resets the daemons and rules between tests. Listeners keep running. */
  async clear(): Promise<void> {
    for (const daemon of this.#daemons.splice(0)) await daemon.plugin.stop();
    this.host.sh('nft flush ruleset; conntrack -F 2>/dev/null');
    for (const name of ['state', 'bin'])
      rmSync(join(this.dir, name), { recursive: true, force: true });
  }

  async remove(): Promise<void> {
    await this.clear();
    for (const one of [this.host, this.lan, this.box]) one.remove();
    rmSync(this.dir, { recursive: true, force: true });
  }

  #interfaces(): ReturnType<Machine['interfaces']> {
    type Link = { ifname: string; addr_info: { local: string; prefixlen: number }[] };
    return (JSON.parse(this.host.sh('ip -j addr')) as Link[]).map(({ ifname, addr_info: all }) => ({
      name: ifname,
      addresses: all.map(({ local, prefixlen }) => `${local}/${prefixlen}`),
    }));
  }
}

function linkScript(addresses: readonly string[], gateways: readonly string[]): string {
  return [
    'sysctl -qw net.ipv6.conf.eth0.accept_dad=0',
    ...addresses.map((one) => `ip addr add ${one} dev eth0`),
    'ip link set eth0 up',
    ...gateways.map((one) => `ip route add default via ${one}`),
  ].join('\n');
}

interface DaemonOptions {
  readonly trialMs?: number;
  readonly hasRight?: boolean;
  /** Overrides for the plugin's dependencies. The defaults describe a single host without containers. */
  readonly ports?: Partial<FirewallPorts>;
}

/** A minimal daemon for the firewall plugin. It reconciles the latest view whenever the plugin requests it. */
export class Daemon {
  plugin!: RunningFirewall;
  /** The result of the most recent reconciliation. */
  outcome: ReconcileOutcome = { changes: [], failures: [] };
  readonly changes: string[] = [];
  fact: unknown = null;
  #view: DesiredView | null = null;
  #isDue = false;
  #running: Promise<unknown> = Promise.resolve();

  async start(
    machine: Machine,
    stateDir: string,
    { trialMs, ports }: DaemonOptions,
  ): Promise<void> {
    const context = {
      self,
      clock: systemClock,
      timers: new Timers(systemClock),
      reportDamage: quiet,
      log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
      stateDir,
      requestReconcile: () => void (this.#isDue || this.#reconcile()),
      publish: (_topic, value) => void (this.fact = value),
    } satisfies Omit<PluginContext, 'blobs'>;
    const alone: FirewallPorts = {
      peers: () => [],
      said: () => [],
      knock: () => Promise.resolve(false),
      ownPorts: () => [7440, 7441, 8444],
      sharedBridges: () => [],
      containers: () => [],
    };
    const plugin = firewallPlugin({ ...alone, ...ports }, machine, trialMs);
    this.plugin = await plugin.start(context as unknown as PluginContext);
    // The real daemon stops a plugin's timers first.
    const stop = this.plugin.stop.bind(this.plugin);
    this.plugin.stop = () => {
      context.timers.stop();
      return stop();
    };
  }

  want(firewall: DesiredFirewall | undefined, isEarly = false): Promise<ReconcileOutcome> {
    this.#view = { firewall, isEarly } as DesiredView;
    return this.#reconcile();
  }

  #reconcile(): Promise<ReconcileOutcome> {
    this.#isDue = true;
    const done = this.#running.then(async () => {
      this.#isDue = false;
      if (this.#view === null) return this.outcome;
      this.outcome = await this.plugin.reconcile(this.#view);
      this.changes.push(...this.outcome.changes);
      return this.outcome;
    });
    this.#running = done;
    return done;
  }
}
