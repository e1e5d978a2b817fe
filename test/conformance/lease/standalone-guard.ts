/** Runs a single guard in the test process, on real cgroups and without peers, and provides clients for its socket. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { hex, type ClusterId, type HostId, type NodeId } from '../../../crdt/ids.ts';
import { keyPairFromSeed } from '../../../daemon/base/crypto.ts';
import { certifyLeaseKey } from '../../../daemon/lease/wire/certificate.ts';
import { GuardCore } from '../../../daemon/lease/core.ts';
import type {
  FromGuard,
  GuardDesired,
  GuardStatus,
  LeaseDesired,
  LeaseStatus,
} from '../../../daemon/lease/guard-api.ts';
import { guardRunFiles, guardStateFiles } from '../../../daemon/lease/guard-start.ts';
import { Clocks } from '../../../daemon/guard/clocks.ts';
import type { Gates } from '../../../daemon/guard/gates/gates.ts';
import { Guard } from '../../../daemon/guard/guard.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { desiredOf, leaseOf } from '../../unit/lease/bench-world.ts';
import { quietLog } from './scratch-gates.ts';

const clusterId = 'c'.repeat(32) as ClusterId;
const hostKeys = keyPairFromSeed(randomBytes(32));

export class StandaloneGuard {
  readonly self = hex(randomBytes(16)) as HostId;
  readonly dir = mkdtempSync(join(tmpdir(), 'trellis-alone-'));
  readonly stateDir = join(this.dir, 'state');
  readonly runDir: string;
  readonly #gates: Gates | string;
  readonly #clients: Client[] = [];
  #guard: Guard | null = null;

  constructor(gates: Gates | string, runDir: string | null = null) {
    this.#gates = gates;
    this.runDir = runDir ?? join(this.dir, 'run');
    for (const dir of [this.stateDir, this.runDir]) mkdirSync(dir, { recursive: true });
    const seed = randomBytes(32);
    const leaseKey = keyPairFromSeed(seed).publicKey;
    const certificate = certifyLeaseKey({ clusterId, host: this.self, leaseKey }, hostKeys);
    writeFileSync(join(this.stateDir, guardStateFiles.key), `${hex(seed)}\n`);
    writeFileSync(join(this.stateDir, guardStateFiles.certificate), JSON.stringify(certificate));
  }

  async start(): Promise<void> {
    const clocks = new Clocks();
    this.#guard = new Guard({
      settings: {
        stateDir: this.stateDir,
        runDir: this.runDir,
        listen: { address: '127.0.0.1', port: 0 },
        cgroupRoot: null,
        cgroupDriver: 'cgroupfs',
        watchdogPath: null,
        sysrqPath: null,
        hasTraffic: false,
        isRealtime: false,
      },
      log: quietLog,
      clocks,
      random: systemRandom,
      bootId: 'boot',
      gates: this.#gates,
      makeCore: (start) => new GuardCore(start, systemRandom, clocks.now()),
      exit: () => undefined,
    });
    await this.#guard.start();
  }

  /** Stops the guard as SIGTERM would. */
  async end(): Promise<void> {
    for (const client of this.#clients) client.close();
    await this.#guard?.stop();
    this.#guard = null;
  }

  async stop(): Promise<void> {
    await this.end();
    rmSync(this.dir, { recursive: true, force: true });
  }

  client(): Client {
    const client = new Client(join(this.runDir, guardRunFiles.socket));
    this.#clients.push(client);
    return client;
  }

  /** Connects as a daemon and sends a desired state with these leases. */
  daemon(leases: readonly LeaseDesired[]): Client {
    const client = this.client();
    client.say({ kind: 'hello', v: 1, version: 'test' });
    client.say({ kind: 'desired', desired: this.desired(leases) });
    return client;
  }

  gate(number = 0): string {
    return `trellis-x-cccccccc-${number}-${this.self.slice(0, 6)}`;
  }

  lease(name: string, changes: Partial<LeaseDesired> = {}): LeaseDesired {
    return leaseOf({
      name,
      title: name,
      candidates: [this.self],
      gate: null,
      traffic: [],
      ...changes,
    });
  }

  desired(leases: readonly LeaseDesired[]): GuardDesired {
    const node = hex(hostKeys.publicKey) as NodeId;
    return desiredOf({
      clusterId,
      self: this.self,
      peers: [{ host: this.self, name: 'h1', node, addresses: [] }],
      leases,
      isFounder: true,
    });
  }
}

/** A client connection to the guard's socket. */
export class Client {
  readonly #socket: Socket;
  readonly lines: FromGuard[] = [];
  status: GuardStatus | null = null;
  isOpen = true;

  constructor(path: string) {
    this.#socket = connect(path);
    this.#socket.on('error', () => this.#socket.destroy());
    this.#socket.on('close', () => (this.isOpen = false));
    const reader = createInterface({ input: this.#socket });
    // Ignore errors forwarded from the socket, whose own handler closes it.
    reader.on('error', () => undefined);
    reader.on('line', (text) => {
      const line = JSON.parse(text) as FromGuard;
      this.lines.push(line);
      if (line.kind === 'status') this.status = line.status;
    });
  }

  /** Sends any value as one line of JSON. */
  say(line: unknown): void {
    this.write(`${JSON.stringify(line)}\n`);
  }

  write(text: string): void {
    this.#socket.write(text);
  }

  lease(name: string): LeaseStatus | null {
    return this.status?.leases.find((lease) => lease.name === name) ?? null;
  }

  events(): string[] {
    return this.lines.flatMap((line) =>
      line.kind === 'notice' && line.notice.kind === 'event' ? [line.notice.event] : [],
    );
  }

  /** Returns the error code of the reply to a request, 'ok' on success, or null if there is no reply yet. */
  reply(id: number): string | null {
    const line = this.lines.find((one) => one.kind === 'reply' && one.id === id);
    if (line?.kind !== 'reply') return null;
    return line.reply.isOk ? 'ok' : line.reply.code;
  }

  close(): void {
    this.#socket.destroy();
  }
}
