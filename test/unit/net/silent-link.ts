/** A TCP proxy that can drop traffic silently, without a reset or close, as if a cable had been unplugged. */
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';

export class SilentLink {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isCut = false;
  #generation = 0;

  private constructor(server: Server) {
    this.#server = server;
  }

  static async to(port: number): Promise<SilentLink> {
    const server = createServer();
    const link = new SilentLink(server);
    server.on('connection', (socket) => link.#forward(socket, connect(port, '127.0.0.1')));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return link;
  }

  get address(): string {
    return `/ip4/127.0.0.1/tcp/${(this.#server.address() as AddressInfo).port}`;
  }

  cut(): void {
    this.#isCut = true;
  }

  /** Restores the link for new connections. Existing connections stay broken. */
  heal(): void {
    this.#isCut = false;
  }

  /** Breaks all existing connections, including idle ones, as a NAT router does when it restarts. */
  forgetConnections(): void {
    this.#generation++;
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #forward(near: Socket, far: Socket): void {
    let isLost = this.#isCut;
    const generation = this.#generation;
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from);
      from.on('data', (bytes) => {
        isLost ||= this.#isCut || generation !== this.#generation;
        if (!isLost) to.write(bytes);
      });
      from.on('close', () => {
        isLost ||= this.#isCut || generation !== this.#generation;
        if (!isLost) to.destroy();
      });
      // The close handler passes a reset on to the other side, unless the link is cut.
      from.on('error', () => from.destroy());
    }
  }
}
