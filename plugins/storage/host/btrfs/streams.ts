/** Keeps the stream of a finished transfer open for the next one, because opening one costs more than a small transfer. */
import type { HostId } from '../../../../crdt/ids.ts';
import type { Timers } from '../../../timers.ts';
import type { StoragePorts, StorageStream } from '../ports.ts';

/** This is short, because a stream to a host that has since died would only time out. */
const idleMs = 3_000;

export class Streams {
  readonly #ports: Pick<StoragePorts, 'open'>;
  readonly #timers: Timers;
  /** Oldest first, each with the function that cancels its expiry. */
  readonly #idle = new Map<StorageStream, { readonly host: HostId; readonly claim: () => void }>();

  constructor(ports: Pick<StoragePorts, 'open'>, timers: Timers) {
    this.#ports = ports;
    this.#timers = timers;
    timers.stopped.addEventListener('abort', () => {
      for (const stream of this.#idle.keys()) this.#close(stream);
    });
  }

  async open(host: HostId, signal: AbortSignal): Promise<StorageStream> {
    const [stream, idle] =
      [...this.#idle].findLast(([one, to]) => to.host === host && !one.ended.aborted) ?? [];
    if (stream === undefined) return await this.#ports.open(host, signal);
    idle?.claim();
    this.#idle.delete(stream);
    return stream;
  }

  keep(host: HostId, stream: StorageStream): void {
    if (this.#timers.stopped.aborted) return this.#close(stream);
    this.#idle.set(stream, { host, claim: this.#timers.after(idleMs, () => this.#close(stream)) });
  }

  #close(stream: StorageStream): void {
    this.#idle.delete(stream);
    stream.abort('no more transfers');
  }
}
