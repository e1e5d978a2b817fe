/**
 * Reserves forwarded ports by listening on them. Another program that tries to bind one gets "address in use", as with
 * Docker's published ports, instead of waiting for connections that never arrive.
 *
 * Connections only reach these sockets through 127.0.0.1 on a host where the service does not run, or over IPv6 on a host
 * without docker-proxy. The rules can forward neither, so the daemon proxies TCP while it runs.
 */
import { createSocket } from 'node:dgram';
import { connect, createServer, type Socket } from 'node:net';

/** A destination as 'address:port'. */
type Target = { readonly to: string };

export interface PortBinding {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** An address of this host, or '0.0.0.0' for all of them. */
  readonly address: string;
  /** Set if the port is reserved only on this address, alongside other addresses with the same port number. */
  readonly isAlone?: true | undefined;
}

export interface ReservationRequest {
  readonly place: PortBinding;
  readonly targets: readonly Target[];
}

/** Removes port reservations that would conflict: a socket on 0.0.0.0 cannot coexist with one on a specific address. */
export function withoutConflicts(
  all: readonly ReservationRequest[],
): readonly ReservationRequest[] {
  const wide = new Set(all.flatMap(({ place }) => (isEverywhere(place) ? keyOf(place) : [])));
  return all.filter(
    ({ place }) => place.isAlone !== true || !wide.has(keyOf({ ...place, isAlone: undefined })),
  );
}

function isEverywhere({ address }: PortBinding): boolean {
  return address === '0.0.0.0';
}

type Close = () => void;

interface Reservation {
  readonly place: PortBinding;
  readonly close: Close;
  targets: readonly Target[];
}

/** The maximum number of proxied connections across all ports. Further connections are reset. */
const proxiedMax = 2_048;

export class ReservedPorts {
  /** The reserved ports by protocol and port number, and also by address for those on a specific address. */
  readonly #held = new Map<string, Reservation>();
  /** The clients of proxied connections, each with its target ('address:port'). */
  readonly #proxied = new Map<Socket, string>();

  get places(): readonly PortBinding[] {
    return [...this.#held.values()].map(({ place }) => place);
  }

  has(place: PortBinding): boolean {
    if (this.#held.has(keyOf(place))) return true;
    const all = this.#held.get(keyOf({ ...place, isAlone: undefined }))?.place;
    return all !== undefined && isEverywhere(all) && !place.address.includes(':');
  }

  /** Whether no other program uses the port. Trellis's own single-address sockets are closed briefly for the test. */
  async isFree(place: PortBinding): Promise<boolean> {
    if (this.has(place)) return true;
    const own = [...this.#held.values()].filter(
      (held) =>
        isEverywhere(place) &&
        held.place.protocol === place.protocol &&
        held.place.port === place.port,
    );
    for (const held of own) this.#drop(held);
    const isOpen = await isFree(place);
    for (const held of own) await this.hold(held.place, held.targets);
    return isOpen;
  }

  /**
   * Reserves a port by listening on it, and resolves to false if another program uses it. To move a reservation to
   * another address, release it with `keepOnly` first.
   */
  async hold(place: PortBinding, targets: readonly Target[]): Promise<boolean> {
    const key = keyOf(place);
    const known = this.#held.get(key);
    if (known !== undefined) {
      known.targets = targets;
      return true;
    }
    const close = await open(place, (client) =>
      this.#proxy(client, this.#held.get(key)?.targets ?? []),
    );
    if (typeof close === 'string') return close !== 'EADDRINUSE';
    this.#held.set(key, { place, close, targets });
    return true;
  }

  keepOnly(places: readonly PortBinding[]): void {
    const wanted = new Map(places.map((place) => [keyOf(place), place]));
    for (const held of this.#held.values()) {
      if (wanted.get(keyOf(held.place))?.address !== held.place.address) this.#drop(held);
    }
  }

  /** Resets the proxied connections to a target ('address:port'), including those that it has not accepted yet. */
  resetProxied(target: string): void {
    for (const [client, to] of this.#proxied)
      if (to === target && !client.destroyed) client.resetAndDestroy();
  }

  #drop({ place, close }: Reservation): void {
    this.#held.delete(keyOf(place));
    close();
  }

  #proxy(client: Socket, [target]: readonly Target[]): void {
    // Destroying the client also closes the upstream socket.
    client.on('error', () => client.destroy());
    if (target === undefined || this.#proxied.size >= proxiedMax) {
      client.resetAndDestroy();
      return;
    }
    this.#proxied.set(client, target.to);
    const [host = '', port = ''] = target.to.split(':');
    const service = connect({ host, port: Number(port), allowHalfOpen: true });
    service.on('error', () => client.resetAndDestroy());
    service.on('close', () => client.destroySoon());
    client.on('close', () => {
      this.#proxied.delete(client);
      service.destroy();
    });
    client.pipe(service).pipe(client);
  }
}

export async function isFree(place: PortBinding): Promise<boolean> {
  const opened = await open(place, (client) => client.resetAndDestroy());
  if (typeof opened === 'string') return opened !== 'EADDRINUSE';
  opened();
  return true;
}

/** Opens a socket. Returns a function that closes it, or the error code on failure. */
async function open(
  place: PortBinding,
  onClient: (client: Socket) => void,
): Promise<Close | string> {
  const opened = await bind(place, onClient);
  // Behind 1:1 NAT the advertised address is not a local one, and traffic may arrive on any address.
  const isElsewhere =
    opened === 'EADDRNOTAVAIL' && !place.address.startsWith('::') && place.isAlone !== true;
  return isElsewhere ? await open({ ...place, address: '0.0.0.0' }, onClient) : opened;
}

function bind(place: PortBinding, onClient: (client: Socket) => void): Promise<Close | string> {
  const { protocol, port, address } = place;
  const options = { allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
  const ipv6Only = address === '::';
  return new Promise((resolve) => {
    const type = address.includes(':') ? 'udp6' : 'udp4';
    const socket =
      protocol === 'tcp' ? createServer(options, onClient) : createSocket({ type, ipv6Only });
    socket.unref();
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    // Closing the listener does not interrupt proxied connections.
    const done = (): void => resolve(() => void socket.close());
    if ('bind' in socket) socket.bind({ port, address, exclusive: true }, done);
    else socket.listen({ port, host: address, exclusive: true, ipv6Only }, done);
  });
}

function keyOf({ protocol, port, address, isAlone }: PortBinding): string {
  return `${protocol}/${port}${isAlone === true ? ` ${address}` : ''}`;
}
