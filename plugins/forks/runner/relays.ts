/** Passes the connections of load balancers to a fork, whose network only its own host can reach. */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { numberMax, numberMin } from '../../../crdt/addresses/numbers.ts';

interface Relay {
  readonly number: number;
  readonly server: Server;
  readonly sockets: Set<Socket>;
}

export interface RelayTarget {
  /** Returns the container's address, or null while it has none. */
  address(): string | null;
  readonly port: number;
}

const attemptsMax = 20;

export class Relays {
  readonly #isMember: (address: string) => boolean;
  readonly #open = new Map<string, Relay>();

  constructor(isMember: (address: string) => boolean) {
    this.#isMember = isMember;
  }

  get numbers(): Record<string, number> {
    return Object.fromEntries([...this.#open].map(([key, { number }]) => [key, number]));
  }

  /** Uses cluster ports that no service has, because firewalls between the hosts already allow those. */
  async keep(wanted: ReadonlyMap<string, RelayTarget>, taken: ReadonlySet<number>): Promise<void> {
    for (const [key, { number, server, sockets }] of this.#open) {
      if (wanted.has(key) && !taken.has(number)) continue;
      this.#open.delete(key);
      server.close();
      for (const socket of sockets) socket.destroy();
    }
    for (const [key, target] of wanted)
      if (!this.#open.has(key)) this.#open.set(key, await this.#listen(target, taken));
  }

  async #listen(target: RelayTarget, taken: ReadonlySet<number>): Promise<Relay> {
    const sockets = new Set<Socket>();
    const options = { allowHalfOpen: true, noDelay: true };
    const server = createServer(options, (client) => {
      const host = target.address();
      if (host === null || !this.#isMember((client.remoteAddress ?? '').replace(/^::ffff:/, '')))
        return void client.destroy();
      const backend = connect({ ...options, host, port: target.port });
      sockets.add(client.once('close', () => sockets.delete(client) && backend.destroy()));
      client.on('error', () => backend.destroy());
      backend.on('error', () => client.destroy());
      client.pipe(backend).pipe(client);
    });
    for (let attempt = 1; ; attempt++) {
      const number = numberMin + Math.floor(Math.random() * (numberMax - numberMin + 1));
      if (taken.has(number)) continue;
      try {
        await once(server.listen(number), 'listening');
        return { number, server, sockets };
      } catch (error) {
        if (attempt >= attemptsMax) throw error;
      }
    }
  }
}
