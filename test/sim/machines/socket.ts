/**
 * Connections between simulated processes. As with TCP, messages arrive in order, wait while the other machine is
 * unreachable, and reset the connection if the other process is gone. A message can be any value.
 */
import { EventEmitter } from 'node:events';
import { current, systemError, type SimProcess } from './kernel.ts';

export type Address = string | { readonly host?: string; readonly port: number };

const localLatencyMs = 0.05;
const latencyMsMin = 0.2;
const latencyMsMax = 0.6;
const firstFreePort = 30_000;

function keyOf(address: Address): string {
  return typeof address === 'string' ? address : String(address.port);
}

export class SimSocket extends EventEmitter {
  /** Writes cost nothing here, so they are not batched. */
  readonly writableCorked = 0;
  readonly cork = (): void => undefined;
  readonly uncork = (): void => undefined;
  readonly process: SimProcess;
  readonly writableLength = 0;
  remoteAddress = '';
  destroyed = false;
  #peer: SimSocket | null = null;
  #target: SimProcess['machine'] | undefined;
  #latencyMs = localLatencyMs;
  /** What has been sent but has not reached the other machine. */
  readonly #inFlight: (() => void)[] = [];
  readonly #onExit = (): void => void this.destroy();

  constructor(process: SimProcess) {
    super();
    this.process = process;
    process.onExit.add(this.#onExit);
  }

  static connect(address: Address): SimSocket {
    const socket = new SimSocket(current());
    const { machine, kernel } = socket.process;
    const host = typeof address === 'string' ? machine.address : address.host;
    const target = kernel.machines.find((one) => one.address === host);
    socket.#target = target;
    socket.remoteAddress = host ?? '';
    if (target !== machine) socket.#latencyMs = kernel.random.between(latencyMsMin, latencyMsMax);
    socket.#send(() => socket.#arrive(target?.listeners.get(keyOf(address))));
    return socket;
  }

  write(message: unknown): boolean {
    if (this.destroyed) return false;
    const data = typeof message === 'string' ? Buffer.from(message) : message;
    this.#send(() => {
      const peer = this.#peer;
      if (peer === null) return;
      if (peer.destroyed) this.#fail('ECONNRESET');
      else peer.process.after(0, () => peer.destroyed || peer.emit('data', data));
    });
    return true;
  }

  destroy(): this {
    if (this.destroyed) return this;
    this.destroyed = true;
    this.process.onExit.delete(this.#onExit);
    this.process.after(0, () => this.emit('close'));
    if (this.process.machine.isOn)
      this.#send(() => this.#peer?.process.after(0, () => this.#peer?.destroy()));
    else this.#inFlight.length = 0;
    return this;
  }

  end(): this {
    return this.destroy();
  }

  setTimeout(delayMs: number, fire: () => void): void {
    this.process.after(delayMs, () => this.destroyed || fire());
  }

  /** Flow control is not simulated. */
  pause(): this {
    return this;
  }

  resume(): this {
    return this;
  }

  #arrive(server: SimServer | undefined): void {
    if (this.destroyed) return;
    if (server === undefined) return this.#fail('ECONNREFUSED');
    const peer = new SimSocket(server.process);
    [peer.#peer, peer.#target, peer.#latencyMs] = [this, this.process.machine, this.#latencyMs];
    peer.remoteAddress = this.process.machine.address;
    this.#peer = peer;
    server.process.after(0, () => server.emit('connection', peer));
    peer.#send(() => this.process.after(0, () => this.destroyed || this.emit('connect')));
  }

  #fail(code: string): void {
    this.process.after(this.#latencyMs, () => {
      if (this.destroyed) return;
      if (this.listenerCount('error') > 0) this.emit('error', systemError(code, 'socket'));
      this.destroy();
    });
  }

  #send(arrive: () => void): void {
    this.#inFlight.push(arrive);
    if (this.#inFlight.length === 1) this.#transmit();
  }

  #transmit(): void {
    const { kernel, machine } = this.process;
    kernel.scheduler.after(this.#latencyMs, () => {
      if (this.#target === undefined || !machine.isOn) return;
      if (!kernel.canReach(machine, this.#target))
        kernel.onConnectivity.add(() => this.#transmit());
      else for (const arrive of this.#inFlight.splice(0)) arrive();
    });
  }
}

export class SimServer extends EventEmitter {
  readonly process = current();
  listening = false;
  #key = '';

  constructor(accept?: (socket: SimSocket) => void) {
    super();
    if (accept !== undefined) this.on('connection', accept);
    this.process.onExit.add(() => this.close());
  }

  listen(address: Address | number, ...rest: unknown[]): this {
    const { listeners, files } = this.process.machine;
    const key = keyOf(typeof address === 'number' ? { port: address } : address);
    const done = rest.at(-1);
    if (typeof done === 'function') this.once('listening', done as () => void);
    if (listeners.has(key)) {
      this.process.after(0, () => this.emit('error', systemError('EADDRINUSE', key)));
      return this;
    }
    this.#key = key === '0' ? String(firstFreePort + this.process.pid) : key;
    if (typeof address === 'string') files.put(address, '');
    listeners.set(this.#key, this);
    this.listening = true;
    this.process.after(0, () => this.emit('listening'));
    return this;
  }

  address(): { readonly port: number } {
    return { port: Number(this.#key) };
  }

  close(done?: () => void): this {
    if (this.listening) this.process.machine.listeners.delete(this.#key);
    this.listening = false;
    if (done !== undefined) this.process.after(0, done);
    return this;
  }

  closeAllConnections(): void {
    // Connections close when their process exits.
  }

  unref(): this {
    return this;
  }
}
