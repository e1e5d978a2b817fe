/**
 * Keeps other programs from opening a port that rules lead away: whoever tries hears that it is in use, as people know it from
 * ports that an engine publishes, and does not wait for connections that never come.
 *
 * What still comes to these sockets has been sent to an address of IPv6, or to 127.0.0.1 of a host where the service does not run:
 * rules can lead neither on, so it is passed on here, for as long as this daemon runs.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer, type Socket } from 'node:net';
import type { Target } from './balance.ts';

export interface PortPlace {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** Of this host; '0.0.0.0': all. */
  readonly address: string;
  /** Held at this address or not at all, and beside others of the same number. Absent: no. */
  readonly isAlone?: true;
  /** Another service has ::1. Absent: no. */
  readonly isWithoutIpv6?: true;
  /** Another service has it at some other address of IPv6, so that only ::1 is left. Absent: no. */
  readonly isIpv6Shared?: true;
}

export interface PlaceToHold {
  readonly place: PortPlace;
  readonly ways: readonly Target[];
}

/**
 * Leaves out sockets that would be in each other's way: a port that is held at all addresses is held at each of them. Only ::1, to which
 * no rule leads, is held besides, for the service that has the port on loopback.
 */
export function besideEachOther(all: readonly PlaceToHold[]): readonly PlaceToHold[] {
  const placesOf = ({ protocol, port }: PortPlace): readonly PortPlace[] =>
    all.flatMap(({ place }) => (place.protocol === protocol && place.port === port ? [place] : []));
  return all.flatMap(({ place, ways }): readonly PlaceToHold[] => {
    const others = placesOf(place);
    if (place.isAlone !== true) {
      if (others.some(({ address }) => address === loopback))
        return [{ place: { ...place, isWithoutIpv6: true }, ways }];
      const isShared = others.some(({ address }) => address.includes(':'));
      return [{ place: isShared ? { ...place, isIpv6Shared: true } : place, ways }];
    }
    if (place.address.includes(':') || !others.some(isEverywhere)) return [{ place, ways }];
    const isPassedOn = place.address === loopback && place.protocol === 'tcp';
    return isPassedOn ? [{ place: { ...place, address: '::1' }, ways }] : [];
  });
}

const loopback = '127.0.0.1';

function isEverywhere({ address }: PortPlace): boolean {
  return address === '0.0.0.0';
}

/** Where a port is held besides; null: at no address of IPv6. */
function ipv6Of(place: PortPlace): '::' | '::1' | null {
  if (place.protocol !== 'tcp' || place.isWithoutIpv6 === true) return null;
  if (isEverywhere(place)) return place.isIpv6Shared === true ? '::1' : '::';
  return place.address === loopback ? '::1' : null;
}

type Close = () => void;

interface Held {
  readonly place: PortPlace;
  readonly sockets: Close[];
  ways: readonly Target[];
}

/** Passed on at one time, of all ports; further ones are ended at once. */
const passedOnMax = 256;

export class HeldPorts {
  /** By protocol and port: at whatever address a port is held, it is in nobody else's way. Those of one address by that, too. */
  readonly #held = new Map<string, Held>();
  #passedOn = 0;

  has(place: PortPlace): boolean {
    if (this.#held.has(keyOf(place))) return true;
    const all = this.#held.get(keyOf({ ...place, isAlone: undefined }))?.place;
    if (all === undefined || !isEverywhere(all)) return false;
    return !place.address.includes(':') || ipv6Of(all) === '::';
  }

  /** Whether no other program has it. Own sockets at single addresses are out of the way for that moment. */
  async isFree(place: PortPlace): Promise<boolean> {
    if (this.has(place)) return true;
    const own = [...this.#held.values()].filter(
      (held) =>
        isEverywhere(place) &&
        held.place.protocol === place.protocol &&
        held.place.port === place.port,
    );
    for (const held of own) this.#drop(held);
    const isOpen = await isFree(place);
    for (const held of own) await this.hold(held.place, held.ways);
    return isOpen;
  }

  /** Resolves to false when another program has it. What is held at another address is let go of first: see `keepOnly`. */
  async hold(place: PortPlace, ways: readonly Target[]): Promise<boolean> {
    const key = keyOf(place);
    const known = this.#held.get(key);
    if (known !== undefined) {
      known.ways = ways;
      return true;
    }
    const held: Held = { place, sockets: [], ways };
    const pass = (client: Socket): void => this.#pass(client, held.ways);
    const address = ipv6Of(place);
    const others = address === null ? [] : [{ ...place, address }];
    for (const one of [place, ...others]) {
      const first = await open(one, pass);
      // Another program may have the port at a single address of IPv6, which leaves loopback free.
      const isCrowded = first === 'EADDRINUSE' && one !== place && one.address === '::';
      const opened = isCrowded ? await open({ ...one, address: '::1' }, pass) : first;
      if (typeof opened === 'function') held.sockets.push(opened);
      else if (one === place) return opened !== 'EADDRINUSE';
    }
    this.#held.set(key, held);
    return true;
  }

  /** Lets go of all but these. */
  keepOnly(places: readonly PortPlace[]): void {
    const wanted = new Map(places.map((place) => [keyOf(place), place]));
    for (const held of this.#held.values()) {
      const place = wanted.get(keyOf(held.place));
      const isSame = place?.address === held.place.address && ipv6Of(place) === ipv6Of(held.place);
      if (!isSame) this.#drop(held);
    }
  }

  #drop({ place, sockets }: Held): void {
    this.#held.delete(keyOf(place));
    for (const close of sockets) close();
  }

  #pass(client: Socket, [way]: readonly Target[]): void {
    // The other socket ends with this one, and tells of it.
    client.on('error', () => client.destroy());
    if (way === undefined || this.#passedOn >= passedOnMax) {
      client.resetAndDestroy();
      return;
    }
    this.#passedOn++;
    const [host = '', port = ''] = way.to.split(':');
    const service = connect({ host, port: Number(port), allowHalfOpen: true });
    service.on('error', () => client.resetAndDestroy());
    service.on('close', () => client.destroy());
    client.on('close', () => {
      this.#passedOn--;
      service.destroy();
    });
    client.pipe(service).pipe(client);
  }
}

/** Whether nobody else listens there. */
export async function isFree(place: PortPlace): Promise<boolean> {
  const opened = await open(place, (client) => client.resetAndDestroy());
  if (typeof opened === 'string') return opened !== 'EADDRINUSE';
  opened();
  return true;
}

/** The function that closes it, or the code of what is in the way. */
async function open(place: PortPlace, onClient: (client: Socket) => void): Promise<Close | string> {
  const opened = await (place.protocol === 'tcp' ? openTcp(place, onClient) : openUdp(place));
  // Behind a one-to-one translation the advertised address is none of this host's: what arrives has any of them.
  const isElsewhere =
    opened === 'EADDRNOTAVAIL' && !place.address.startsWith('::') && place.isAlone !== true;
  return isElsewhere ? await open({ ...place, address: '0.0.0.0' }, onClient) : opened;
}

function openTcp(
  { port, address }: PortPlace,
  onClient: (client: Socket) => void,
): Promise<Close | string> {
  return new Promise((resolve) => {
    const server = createServer(
      { allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: 60_000 },
      onClient,
    );
    server.unref();
    server.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    // Connections that are passed on go on when it closes.
    server.listen({ port, host: address, exclusive: true, ipv6Only: address === '::' }, () =>
      resolve(() => void server.close()),
    );
  });
}

function openUdp({ port, address }: PortPlace): Promise<Close | string> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    socket.unref();
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    socket.bind({ port, address, exclusive: true }, () => resolve(() => void socket.close()));
  });
}

function keyOf({
  protocol,
  port,
  address,
  isAlone,
}: Omit<PortPlace, 'isAlone'> & { readonly isAlone?: true | undefined }): string {
  return `${protocol}/${port}${isAlone === true ? ` ${address}` : ''}`;
}
