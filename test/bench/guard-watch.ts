/** Connects to the guard processes of a testbed alongside their daemons, and records when each notice arrives. */
import { connect, type Socket } from 'node:net';
import type { FromGuard, GuardNotice, ToGuard } from '../../daemon/lease/guard-api.ts';
import { LineSplitter } from '../../daemon/guard/lines.ts';
import { eventually } from '../await.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

export interface ReceivedNotice {
  /** When the notice arrived, by this machine's monotonic clock. */
  readonly atMs: number;
  readonly index: number;
  readonly notice: GuardNotice;
}

const lineBytesMax = 4 << 20;
/** The maximum number of notices to keep. Older ones are dropped. */
const noticesMax = 4_096;

export class GuardWatch {
  readonly #sockets: Socket[] = [];
  #notices: ReceivedNotice[] = [];
  #greeted = 0;

  /** Connects to the guards of these hosts, and resolves when all have responded. */
  static async on(hosts: readonly LocalHost[]): Promise<GuardWatch> {
    const watch = new GuardWatch();
    for (const host of hosts) watch.#listen(host);
    await eventually(() => watch.#greeted === hosts.length, {
      withinMs: 20_000,
      what: 'the guards respond',
    });
    return watch;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Returns the first matching notice since `sinceMs`. */
  find(sinceMs: number, matches: (received: ReceivedNotice) => boolean): ReceivedNotice | null {
    return this.#notices.find((received) => received.atMs >= sinceMs && matches(received)) ?? null;
  }

  #listen(host: LocalHost): void {
    const socket = connect(`${host.rootPath}/run/trellis/guard/guard.sock`);
    const splitter = new LineSplitter(lineBytesMax);
    this.#sockets.push(socket);
    socket.on('connect', () => {
      const hello: ToGuard = { kind: 'hello', v: 1, version: 'bench' };
      socket.write(`${JSON.stringify(hello)}\n`);
    });
    socket.on('data', (bytes: Buffer) => {
      const atMs = monotonicMs();
      for (const text of splitter.push(bytes) ?? []) {
        const line = JSON.parse(text) as FromGuard;
        if (line.kind === 'hello') this.#greeted++;
        if (line.kind !== 'notice') continue;
        this.#notices = [
          ...this.#notices.slice(1 - noticesMax),
          { atMs, index: host.index, ...line },
        ];
      }
    });
    // Ignore errors, which mean that the host lost power or its guard was replaced. Callers that wait for this guard's
    // notices have their own deadline.
    socket.on('error', () => socket.destroy());
  }
}
