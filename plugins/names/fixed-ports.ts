/**
 * Fixed ports of this host and the programs that want the same ones.
 *
 * Rules lead a port away from whoever listens there, and nobody would notice. So a port that another program has is left to it;
 * one that leads to a service is held, and no other program can open it. Only while no daemon runs can somebody take a port that
 * leads to a service: the service keeps it, and the program is named.
 */
import { accessSync, constants, readFileSync } from 'node:fs';
import type { FixedPort, ItemFailure, PortForwarding } from '../api.ts';
import { isHere } from '../shared/addresses.ts';
import { addressOf, isOnLoopback, openKey } from './fixed-rules.ts';
import { besideEachOther, HeldPorts, type PortPlace } from './held-ports.ts';
import { contains } from './host-network.ts';
import { ownerOf, type PortOwner } from '../shared/port-owner.ts';
import type { Bridge, OpenPort } from './rule-inputs.ts';
import { runTool } from '../shared/tools.ts';
import { itemOf } from './usable-routes.ts';

export interface Situation {
  readonly hostName: string;
  readonly advertise: string;
  readonly bridges: readonly Bridge[];
  /** Keys of ports that led to services before. */
  readonly served: ReadonlySet<string>;
  /** Where an engine's own rules lead a port, an address; null: nowhere. */
  engineTarget(key: string): string | null;
}

export interface Looked {
  /** Ports that rules may lead away. */
  readonly open: readonly OpenPort[];
  readonly failures: readonly ItemFailure[];
}

interface Rights {
  readonly isAdmin: boolean;
  readonly rules: boolean;
  readonly loopback: boolean;
}

export class FixedPorts implements Pick<PortForwarding, 'canForward' | 'takenBy'> {
  readonly #held = new HeldPorts();
  /** Other programs had them at the last look, by port. */
  readonly #taken = new Map<string, PortPlace>();
  /** Addresses of ports that this host does not have now. */
  #awaited: readonly string[] = [];
  readonly #rights: Rights;

  private constructor(rights: Rights) {
    this.#rights = rights;
  }

  /** `program`: as in the configuration of the plugin. */
  static async create(program: string): Promise<FixedPorts> {
    const isAdmin = (capabilities() & netAdmin) !== 0n;
    // A container may have the right and no table.
    const rules = isAdmin && (await runTool(program, ['-t', 'nat', '-S', 'PREROUTING'])).code === 0;
    return new FixedPorts({ isAdmin, rules, loopback: rules && maySetInterfaces() });
  }

  /** To change anything of the host's network. */
  get hasRight(): boolean {
    return this.#rights.isAdmin;
  }

  get isLoopbackLed(): boolean {
    return this.#rights.loopback;
  }

  canForward(port: FixedPort, advertise: string): boolean {
    return isOnLoopback(port, advertise) ? this.#rights.loopback : this.#rights.rules;
  }

  async takenBy(
    port: FixedPort,
    { protocol, advertise }: { protocol: 'tcp' | 'udp'; advertise: string },
  ): Promise<string | null> {
    const place = placeOf(port, protocol, advertise);
    if (await this.#held.isFree(place)) return null;
    this.#taken.set(openKey(port, protocol), place);
    return (await ownerOf(protocol, port.number)).name;
  }

  async look(ports: readonly OpenPort[], situation: Situation): Promise<Looked> {
    const open: OpenPort[] = [];
    const failures: ItemFailure[] = [];
    const isOurs = ({ container }: PortOwner, key: string): boolean => {
      const address = container ?? situation.engineTarget(key);
      return address !== null && situation.bridges.some(({ subnet }) => contains(subnet, address));
    };
    for (const port of ports) {
      const { route, fixed, key } = port;
      const { protocol } = route.port;
      const place = placeOf(fixed, protocol, situation.advertise);
      const isOpen = await this.#held.isFree(place);
      const owner = isOpen ? null : await ownerOf(protocol, fixed.number);
      // Published by the engine for the very container: of an earlier release, or left behind by an engine that was killed.
      if (owner === null || isOurs(owner, key)) {
        open.push(port);
        continue;
      }
      this.#taken.set(key, place);
      const isServed = situation.served.has(key);
      if (isServed) open.push(port);
      failures.push(taken(port, { owner: owner.name, isServed, host: situation.hostName }));
    }
    return { open, failures };
  }

  /** Has another program let go of one since it was last found to have it, or has an address come to this host? */
  async isAnyFreed(): Promise<boolean> {
    if (this.#awaited.some(isHere)) return true;
    const before = this.#taken.size;
    for (const [key, place] of this.#taken)
      if (await this.#held.isFree(place)) this.#taken.delete(key);
    return this.#taken.size < before;
  }

  /** After the rules are in force: whoever comes before would find somebody who does not answer. */
  async hold(ports: readonly OpenPort[], advertise: string): Promise<void> {
    const places = besideEachOther(
      ports.map(({ route, fixed, ways }) => ({
        place: placeOf(fixed, route.port.protocol, advertise),
        ways,
      })),
    );
    this.#held.keepOnly(places.map(({ place }) => place));
    this.#awaited = places.flatMap(({ place }) =>
      place.isAlone === true && !isHere(place.address) ? [place.address] : [],
    );
    // Another program that was quicker is found at the next look.
    for (const { place, ways } of places) await this.#held.hold(place, ways);
  }

  release(): void {
    this.#held.keepOnly([]);
  }
}

/** Nothing is tried again, and nobody has to wait for it: a port that is free again is noticed. */
function taken(
  { route, fixed, key, ways }: OpenPort,
  { owner, isServed, host }: { owner: string; isServed: boolean; host: string },
): ItemFailure {
  const item = itemOf(route);
  if (!isServed && ways.some(({ isLocal }) => isLocal)) {
    const message = `port ${key} is in use by ${owner}: ${item} is not reached there`;
    const details = { port: fixed.number, host, owner };
    return { item, code: 'PORT_TAKEN', message, details, isTransient: false };
  }
  // The service, which runs elsewhere or is reached, has nothing to complain of.
  const reason = isServed
    ? `port ${key} leads to ${item}; ${owner} listens there too, and nobody reaches it`
    : `port ${key} is in use by ${owner}: ${item} is reached at other hosts, not at this one`;
  const todo = `end that program, or choose another port for one of them`;
  const message = `${reason}; ${todo}`;
  return { item, code: 'CONFLICT', message, details: { reason, todo }, isTransient: false };
}

function placeOf(fixed: FixedPort, protocol: 'tcp' | 'udp', advertise: string): PortPlace {
  const { number: port, isPublic } = fixed;
  const only = addressOf(fixed);
  if (only !== null) return { protocol, port, address: only, isAlone: true };
  return { protocol, port, address: isPublic ? '0.0.0.0' : advertise };
}

/** Of capabilities(7). */
const netAdmin = 1n << 12n;

function capabilities(): bigint {
  try {
    const status = readFileSync('/proc/self/status', 'utf8');
    return BigInt(`0x${/^CapEff:\s*([0-9a-f]+)/m.exec(status)?.[1] ?? '0'}`);
  } catch {
    return 0n; // Not Linux.
  }
}

/** In a container the settings of the kernel are read-only. */
function maySetInterfaces(): boolean {
  try {
    accessSync('/proc/sys/net/ipv4/conf/lo/route_localnet', constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
