/** Several hosts' secret stores with real files and encryption, which share one configuration and an in-memory network. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { refTo } from '../../../crdt/files/secrets.ts';
import { hex } from '../../../crdt/ids.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { createEntry } from '../../../plugins/secrets/vault/entry.ts';
import { Memory } from '../../../plugins/secrets/vault/memory.ts';
import { SecretStore } from '../../../plugins/secrets/vault/secret-store.ts';
import type { SecretsFact } from '../../../plugins/secrets/vault/status.ts';
import { FakeNode } from '../operations/fake-node.ts';
import { Timers } from '../../../plugins/timers.ts';

export function newKey() {
  const seed = randomBytes(32);
  return { seed, publicKey: systemCrypto.keyPair(seed).publicKey };
}

function streamEnd(input: PassThrough, output: PassThrough) {
  const send = (message: Uint8Array) => Promise.resolve(void output.write(message));
  return { messages: input, send, abort: () => void input.end() };
}

export class VaultRig {
  readonly dir = mkdtempSync('/dev/shm/trellis-vault-');
  readonly recovery = newKey();
  operators = [{ ...newKey(), right: 'admin' }];
  voters = ['h1', 'h2', 'h3'];
  /** The hosts whose boot is not accepted. */
  readonly refused = new Set<string>();
  /** The hosts whose guard does not respond. */
  readonly withoutGuard = new Set<string>();
  /** The hosts against which h1 has published an alarm that they ignore themselves. */
  readonly alarmed = new Set<string>();
  readonly events: string[] = [];
  /** How far the hosts' clocks have been advanced. */
  skippedMs = 0;
  proofsChecked = 0;
  readonly timers = { set: 0, fired: 0 };
  readonly hosts = ['h1', 'h2', 'h3', 'h4'].map((name) => {
    const key = newKey();
    const roles = name === 'h4' ? ['web'] : [];
    return {
      id: name,
      name,
      node: hex(key.publicKey),
      key,
      env: 'prod',
      roles,
      meta: {},
      liveness: 'alive',
    };
  });
  readonly stores = new Map<string, SecretStore>();
  readonly #facts = new Map<string, SecretsFact>();
  readonly #handlers = new Map<string, (from: string, stream: unknown) => Promise<void>>();
  readonly #logins = new Map<string, (seed: Uint8Array) => Promise<void>>();
  readonly #listeners = new Set<() => void>();
  readonly #empty = new FakeNode(['h1']).envView();
  #view = this.#empty;
  #plan: unknown = null;
  #services: object[] = [];

  host(name: string) {
    return this.hosts.find((one) => one.name === name)!;
  }

  fact(name: string): SecretsFact | undefined {
    return this.#facts.get(this.host(name).node);
  }

  /** Stores a value on h1, and gives it to a service of the role. */
  async put(name: string, value: string | Uint8Array, role = 'web', flags = {}) {
    const entry = createEntry(name, Buffer.from(value), randomBytes(32));
    await this.stores.get('h1')!.add([entry], new Set());
    return this.declare(name, entry.id, role, flags);
  }

  declare(name: string, version: string, role = 'web', flags = {}) {
    const secret = { id: name as never, name, source: '', version, ...flags };
    this.#view = { ...this.#empty, secrets: new Map(this.#view.secrets).set(name, secret) };
    const given = { values: [], services: [], files: [], secrets: [refTo(secret)] };
    this.#services = [...this.#services, { id: name, name, role, image: 'demo/app', given }];
    const secrets = [...this.#view.secrets.values()];
    const inputs = { secrets, hosts: this.hosts, services: this.#services, numbers: [], roles: [] };
    this.#plan = { isAccepted: true, inputs };
    for (const listener of this.#listeners) listener();
    return refTo(secret);
  }

  /** Saves a change that makes a secret persistent, without deploying it. */
  saveAsPersistent({ name, version }: { name: string; version: string }): void {
    const secret = { id: name as never, name, source: '', version };
    this.#view = { ...this.#empty, secrets: new Map(this.#view.secrets).set(name, secret) };
  }

  enforceBoots(needs: number): void {
    this.#view = { ...this.#view, needs, release: 'once' };
  }

  async start(...names: string[]): Promise<void> {
    for (const name of names) {
      this.host(name).liveness = 'alive';
      this.stores.set(name, new SecretStore(this.#context(name)));
      await this.stores.get(name)!.start();
    }
  }

  async powerCut(...names: string[]): Promise<void> {
    for (const name of names) {
      const host = this.host(name);
      host.liveness = 'dead';
      this.#handlers.delete(host.node);
      await this.stores.get(name)?.stop();
      await new Memory(join(this.dir, name, 'run'), host.node).purge();
    }
  }

  login(name: string, { seed }: { seed: Uint8Array }): Promise<void> {
    return this.#logins.get(name)!(seed);
  }

  streams(name: string) {
    const self = this.host(name).node;
    return {
      onStream: (handler: never) => void this.#handlers.set(self, handler),
      openStream: (node: string) => {
        const handler = this.#handlers.get(node);
        if (handler === undefined) return Promise.reject(new Error('unreachable'));
        const [there, back] = [0, 1].map(() => new PassThrough({ objectMode: true }));
        void handler(self, streamEnd(there!, back!));
        return Promise.resolve(streamEnd(back!, there!));
      },
    };
  }

  async destroy(): Promise<void> {
    await this.powerCut(...this.hosts.map(({ name }) => name));
    rmSync(this.dir, { recursive: true, force: true });
  }

  #alarmsSeenBy(name: string): readonly object[] {
    const { node: owner } = this.host('h1');
    const boot = { id: 'boot', number: 1, key: owner, isClean: false, networks: [] };
    const alarm = { reason: 'second-key', boot, atMs: 0, ackMs: 0 };
    const others = [...this.alarmed].filter((one) => one !== name);
    const entries = Object.fromEntries(others.map((id) => [id, { boot, reboots: [], alarm }]));
    return [{ owner, value: { v: 1, key: owner, entries } }];
  }

  #node(name: string) {
    const self = this.host(name);
    return {
      env: 'prod',
      homeEnv: 'prod',
      self: { host: name, node: self.node },
      hosts: () => [...this.hosts],
      envView: () => this.#view,
      committedPlan: () => this.#plan,
      conflicts: () => [],
      facts: (topic: string) =>
        topic === 'secrets'
          ? [...this.#facts].map(([owner, value]) => ({ owner, value }))
          : topic === 'boots'
            ? this.#alarmsSeenBy(name)
            : [],
      fact: () => null,
      publishFact: (_topic: string, value: SecretsFact) => this.#facts.set(self.node, value),
      onChange: (listener: () => void) => {
        this.#listeners.add(listener);
        return () => this.#listeners.delete(listener);
      },
      emit: ({ text }: { text: string }) => this.events.push(text),
    };
  }

  #context(name: string): HostContext {
    const self = this.host(name);
    const boots = {
      proofFor: () => Promise.resolve({ proof: Buffer.from(name) }),
      refusalOf: (_asker: string, proof: Uint8Array) =>
        Promise.resolve(
          this.refused.has(Buffer.from(proof).toString()) ? 'its boot is not accepted' : null,
        ),
      isProven: (_asker: string, proof: Uint8Array) => {
        this.proofsChecked++;
        return !this.refused.has(Buffer.from(proof).toString());
      },
      onAccepted: () => () => undefined,
    };
    const roster = {
      authority: () => this.recovery,
      operators: () => this.operators,
      rightsOf: (key: string) =>
        this.operators
          .filter((one) => hex(one.publicKey) === key)
          .map(({ right }) => ({ right, env: null })),
    };
    const onUnlock = (listener: never) => {
      this.#logins.set(name, listener);
      return () => undefined;
    };
    const stateDir = join(this.dir, name, 'state');
    mkdirSync(stateDir, { recursive: true });
    const chosen = () => ({ chosen: { config: { voters: this.voters } } });
    const status = () => (this.withoutGuard.has(name) ? null : chosen());
    const clock = {
      ...systemClock,
      monotonicMs: () => systemClock.monotonicMs() + this.skippedMs,
      // Long timers fire early.
      setTimer: (ms: number, fire: () => void) => {
        this.timers.set++;
        return systemClock.setTimer(Math.min(ms, 100), () => {
          fire();
          // Count it once the work that it started has had its turn.
          setImmediate(() => this.timers.fired++);
        });
      },
    };
    // Requests keep their real timeouts.
    const real = new Timers(systemClock);
    const timers = Object.assign(new Timers(clock), { timeout: real.timeout.bind(real) });
    return {
      member: { node: this.#node(name), roster, network: this.streams(name), logins: { onUnlock } },
      leases: { link: { status, facts: () => [{ fact: chosen() }] } },
      store: { pluginDir: () => stateDir, identity: { nodeId: self.node, seed: self.key.seed } },
      runDir: join(this.dir, name, 'run'),
      clock,
      timers,
      statePlace: () => ({ stateDir, reportDamage: () => undefined }),
      log: silentLog,
      askFact: async ({ node }: { node: string }) =>
        this.#handlers.has(node) ? { value: this.#facts.get(node), isLeaving: false } : null,
      find: () => boots,
      requestReconcile: () => undefined,
      isSynced: () => true,
    } as unknown as HostContext;
  }
}
