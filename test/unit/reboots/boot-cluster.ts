/** Hosts that check each other's boots with real keys and ledgers. They share one configuration, and see all facts at once. */
import { randomBytes, randomUUID } from 'node:crypto';
import { hex, type NodeId } from '../../../crdt/ids.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { AlertWatch } from '../../../daemon/health/alerts/watch.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { hostOperations } from '../../../daemon/operations/hosts/host.ts';
import { alertOperations } from '../../../daemon/operations/overview/alert.ts';
import type { AlertRow } from '../../../daemon/answers/overview.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { Clock, KeyPair, Storage } from '../../../daemon/base/ports.ts';
import plugin from '../../../plugins/reboots/daemon.ts';
import { createProof } from '../../../plugins/reboots/protocol/proof.ts';
import type { Claim } from '../../../plugins/reboots/protocol/records.ts';
import { withheldReason } from '../../../plugins/reboots/service.ts';
import { Witness } from '../../../plugins/reboots/witness.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { HostDetails } from '../../../daemon/answers/host.ts';

export interface TestBoot {
  readonly name: string;
  readonly claim: Claim;
  readonly keys: KeyPair;
  readonly votes: Map<string, Uint8Array>;
}

const tools = {} as HostTools;
const operations = [
  ...plugin.operations!(tools),
  ...hostOperations(tools),
  ...alertOperations,
  ...envOperations,
  ...applyOperations,
];

export class BootCluster {
  readonly node: FakeNode;
  readonly leases: FakeLeases;
  /** The addresses from which hosts connect, separated by spaces, if they differ from those that they report. */
  readonly addresses = new Map<string, string>();
  readonly current = new Map<string, TestBoot>();
  voters: readonly string[];
  isDiskFull = false;
  /** A Sunday. */
  nowMs = Date.parse('2030-01-06T12:00:00Z');
  readonly #witnesses = new Map<string, Witness>();
  readonly #watch: AlertWatch;
  readonly #clock: Clock = {
    wallMs: () => this.nowMs,
    monotonicMs: () => this.nowMs,
    setTimer: () => ({ cancel: () => undefined }),
  };

  private constructor(names: readonly string[]) {
    const node = (this.node = new FakeNode(names));
    this.voters = names.slice(0, 3);
    for (const name of names) this.#witnesses.set(name, this.#createWitness(name));
    Object.assign(node.self, { node: node.host('h1').node });
    node.publishFact = (topic?: string, value?: unknown) => node.setFact(topic!, 'h1', value);
    const leases = (this.leases = new FakeLeases(node, this.voters));
    const clock = this.#clock;
    this.#watch = new AlertWatch({ node, leases, clock, version: '0.1.0', faults: () => [] });
  }

  /** Every host except h1 uses the secret. */
  static async create(count: number, secret?: 'volatile' | 'persistent'): Promise<BootCluster> {
    const names = Array.from({ length: count }, (_, index) => `h${index + 1}`);
    const cluster = new BootCluster(names);
    if (secret !== undefined) await cluster.addSecret(secret);
    for (const name of names) await cluster.boot(name);
    return cluster;
  }

  async addSecret(type: 'volatile' | 'persistent'): Promise<void> {
    for (const host of this.node.hostList.slice(1)) host.roles = ['web'];
    const text = `apiVersion: trellis/v1
roles: { web: {} }
secrets: { key: { volatile: ${type === 'volatile'} } }
services: { app: { role: web, image: demo/app:1, secrets: [key] } }`;
    await this.run('desired/apply', { text });
    this.node.runEverything();
  }

  /** Starts a new boot, or presents a new key with the given fields, and asks the host itself and the voters. */
  async boot(name: string, fields: Partial<Claim> = {}): Promise<TestBoot> {
    const keys = systemCrypto.keyPair(randomBytes(32));
    const number = (this.current.get(name)?.claim.number ?? 0) + 1;
    const claim = { id: randomUUID(), number, isClean: false, ...fields, key: hex(keys.publicKey) };
    const boot = { name, claim, keys, votes: new Map() };
    this.current.set(name, boot);
    this.node.setHostFact(name, { bootId: claim.id });
    await this.ask(boot, [name, ...(this.node.envView().secrets.size > 0 ? this.voters : [])]);
    return boot;
  }

  async ask(boot: TestBoot, witnesses = this.voters): Promise<void> {
    const asker = this.node.host(boot.name).node;
    for (const name of witnesses) {
      const vote = await this.#witnesses.get(name)!.vote(asker, this.proof(boot, name));
      if (vote !== null) boot.votes.set(this.node.host(name).node, vote);
    }
  }

  /** Restarts a host's daemon with the given ledger file. */
  restart(name: string, ledger: Uint8Array): void {
    this.#witnesses.set(name, this.#createWitness(name, ledger));
  }

  proof(boot: TestBoot, verifier: string): Uint8Array {
    const asker = { clusterId: this.node.clusterId, node: this.node.host(boot.name).node };
    return createProof(asker, this.node.host(verifier).node, boot, boot.votes);
  }

  /** Returns why a vault host refuses to release secrets to a boot, or null. */
  refusal(boot: TestBoot, vault = 'h1', proof = this.proof(boot, vault)): Promise<string | null> {
    return this.#witnesses.get(vault)!.refusalOf(this.node.host(boot.name).node, proof);
  }

  isProven(boot: TestBoot, verifier: string, proof = this.proof(boot, verifier)): boolean {
    return this.#witnesses.get(verifier)!.isProven(this.node.host(boot.name).node, proof);
  }

  withheld(name: string): string | null {
    return withheldReason(this.node, this.node.host(name).id);
  }

  run<Answer>(name: string, given: unknown = {}): Promise<Answer> {
    const options = { node: this.node, leases: this.leases, clock: this.#clock };
    return runOperation(operations, name, given, options) as Promise<Answer>;
  }

  async notes(host: string): Promise<readonly string[]> {
    const { notes = [] } = await this.run<HostDetails>('host/show', { host });
    return notes.map(({ label }) => label);
  }

  /** Lists the alerts, except the one that reports that the secret has no value. */
  async alerts(): Promise<AlertRow[]> {
    this.#watch.look();
    return (await this.run<AlertRow[]>('alert/ls')).filter(({ kind }) => kind !== 'secret-unset');
  }

  #createWitness(name: string, ledger: Uint8Array | null = null): Witness {
    const { node } = this;
    const keys = systemCrypto.keyPair(Buffer.alloc(32, `${name} `));
    const host = node.host(name);
    host.node = hex(keys.publicKey) as NodeId;
    node.setHostFact(name, {});
    const own: Partial<NodeApi> = {
      self: { node: host.node, host: host.id },
      publishFact: (topic, value) => node.setFact(topic, name, value),
    };
    const storage: Pick<Storage, 'readFile' | 'writeFile'> = {
      readFile: () => ({ bytes: ledger, damage: null }),
      writeFile: (_name, _bytes, synced) =>
        queueMicrotask(() => synced(this.isDiskFull ? new Error('disk full') : undefined)),
    };
    const read = (_: NodeApi, key: keyof NodeApi): unknown => {
      const value = own[key] ?? node[key];
      return typeof value === 'function' ? value.bind(node) : value;
    };
    return new Witness({
      node: new Proxy<NodeApi>(node, { get: read }),
      keys,
      storage,
      clock: this.#clock,
      addressesOf: (peer) => {
        const { name: from, address } = node.hostList.find((one) => one.node === peer)!;
        return (this.addresses.get(from) ?? address!).split(' ');
      },
      voters: () => this.voters.map((voter) => node.host(voter).node),
      ownKey: () => this.current.get(name)?.claim.key ?? '',
    });
  }
}
