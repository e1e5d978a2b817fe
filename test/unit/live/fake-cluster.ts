/** A small fake cluster with every kind of workload. It starts healthy, and has methods for injecting failures. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { ConflictEntry, EventEntry } from '../../../daemon/node-api.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { situationOf } from '../../../daemon/health/situation.ts';
import type { Situation } from '../../../daemon/health/situation.ts';
import { FakeLeases } from '../operations/fake-leases.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

export const hostNames = ['h1', 'h2', 'h3', 'h4', 'h5'];

const file = `apiVersion: trellis/v1
roles: { web: { minHosts: 3 }, db: {} }
services:
  site: { role: web, image: demo/site:1, count: { perRole: 3 } }
  agent: { role: web, image: demo/agent:1, count: { perHost: 1 } }
  db: { role: db, image: demo/db:1, exclusive: true }
  shop: { role: db, image: demo/shop:1, follows: shopdata }
  queue: { role: db, image: demo/queue:1, follows: shopdata }
  wiki: { role: web, image: demo/wiki:1, count: { perRole: 1 }, follows: pages }
storage:
  shopdata: { role: db, driver: sync, exclusive: true, path: /srv/shop }
  vault: { role: db, driver: sync, exclusive: true, path: /srv/vault }
  pages: { role: web, driver: local, path: /srv/pages }
`;

/** A fake node whose clock advances only when a test calls `pass`. */
export class FakeClusterNode extends FakeNode {
  wallMs = 1_000_000_000;
  /** How long each host has been unreachable, keyed by host name. */
  readonly silentForMs = new Map<string, number | null>();
  #view: { readonly heads: string; readonly view: EnvView } | null = null;

  /** Returns the same view object until the document changes, as a real node does. */
  override envView(): EnvView {
    const heads = this.doc.heads().join();
    if (this.#view?.heads !== heads) this.#view = { heads, view: super.envView() };
    return this.#view.view;
  }

  override members(): ReturnType<FakeNode['members']> {
    return super.members().map((one) => {
      const name = this.hostList.find(({ id }) => id === one.host)?.name ?? '';
      const silentForMs = this.silentForMs.get(name);
      if (silentForMs === undefined) return one;
      return { ...one, lastSeenMs: silentForMs, isConnected: false };
    });
  }

  kill(name: string): void {
    this.host(name).liveness = 'dead';
    this.silentForMs.set(name, 14_000);
  }

  /** Advances the clock without changing anything else. */
  pass(ms: number): void {
    this.wallMs += ms;
    for (const [name, forMs] of this.silentForMs)
      if (forMs !== null) this.silentForMs.set(name, forMs + ms);
  }
}

export class FakeCluster {
  readonly node = new FakeClusterNode(hostNames);
  readonly leases = new FakeLeases(this.node, ['h1', 'h2', 'h3']);

  /** Creates a cluster from the given configuration file, or from the default file above. */
  static async make(text = file): Promise<FakeCluster> {
    const world = new FakeCluster();
    const { node } = world;
    // The local host h1 runs no services, so tests can kill any host that does.
    for (const host of node.hostList) host.roles = host.name === 'h1' ? [] : ['db', 'web'];
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    world.settle();
    return world;
  }

  /** Gives every lease to the host that the plan prefers, and marks all instances as running. */
  settle(): void {
    const { node } = this;
    for (const { service, storage } of this.#leases()) {
      const name = service ?? storage ?? '';
      const placed = node.committed?.plan.placements.find(
        ({ serviceName }) => serviceName === name || this.#follows(serviceName) === storage,
      );
      this.hold(name, node.hostList.find(({ id }) => id === placed?.host)?.name ?? 'h1');
    }
    node.runEverything();
  }

  #follows(service: string): string | null {
    return this.node.envView().services.get(service)?.follows ?? null;
  }

  #leases(): { service?: string; storage?: string }[] {
    const { services, storage } = this.node.envView();
    return [
      ...[...services.values()].flatMap(({ name, isExclusive }) =>
        isExclusive === true ? [{ service: name }] : [],
      ),
      ...[...storage.values()].flatMap(({ name, isExclusive }) =>
        isExclusive ? [{ storage: name }] : [],
      ),
    ];
  }

  leaseOf(name: string): string {
    const { services, storage } = this.node.envView();
    const found = storage.get(name);
    return found === undefined
      ? `service/prod/${services.get(name)?.id ?? ''}`
      : `storage/prod/${found.id}`;
  }

  /** Makes `host` the holder of the lease, or leaves the lease without a holder if `host` is null. */
  hold(name: string, host: string | null): void {
    const lease = this.leaseOf(name);
    for (const one of hostNames) {
      const fact = this.leases.factList.get(this.node.host(one).node);
      const held = (fact?.held ?? []).filter((known) => known.name !== lease);
      this.leases.setFact(one, {
        held: one === host ? [...held, { name: lease, epoch: 4, state: 'active' }] : held,
      });
    }
    if (host === null) this.node.holders.delete(lease);
    else this.node.holders.set(lease, { host: this.node.host(host).id, epoch: 4 });
  }

  /** Changes the status that hosts report for the instances of a service. */
  say(service: string, changes: Partial<InstanceFact>, where?: string): void {
    for (const { name, node } of this.node.hostList) {
      if (where !== undefined && where !== name) continue;
      const fact = this.node.fact('docker' as Topic, node)?.value as {
        instances?: InstanceFact[];
      } | null;
      const instances = (fact?.instances ?? []).map((one) =>
        one.service === service ? { ...one, ...changes } : one,
      );
      if (instances.length > 0) this.node.setInstances(name, instances);
    }
  }

  homeOf(instance: string): string {
    const found = this.node.committed?.plan.placements.find(
      ({ serviceName, slot }) => `${serviceName}-${slot}` === instance,
    );
    return this.node.hostList.find(({ id }) => id === found?.host)?.name ?? '';
  }

  /** Adds an alert that a host raised `sinceMs` ago. */
  alert(kind: string, subject: string, sinceMs = 60_000, host = 'h1'): void {
    const { node } = this.node.host(host);
    const fact = this.node.fact('alerts' as Topic, node)?.value as { alerts?: object[] } | null;
    const alert = {
      id: `${kind}:${subject}`,
      kind,
      subject,
      severity: 'alarm',
      text: `${kind} of ${subject}`,
      todo: 'look at it',
      sinceWallMs: this.node.wallMs - sinceMs,
    };
    this.node.setFact('alerts', host, { v: 1, alerts: [...(fact?.alerts ?? []), alert] });
  }

  event(event: Pick<EventEntry, 'kind' | 'text'> & Partial<EventEntry>, host = 'h1'): void {
    this.node.eventList.push({
      severity: 'alarm',
      host: this.node.host(host).id,
      seq: this.node.eventList.length + 1,
      atWallMs: this.node.wallMs - 1_000,
      ...event,
    });
  }

  conflict(subject: string, pointer: string): void {
    const id = (this.node.conflictList.length + 0x5d41402a).toString(16).padEnd(12, 'b');
    const values = ['anna', 'ben'].map((operator, i) => ({
      value: `x:${i}`,
      operator,
      session: 's' as never,
      hash: `${i}` as never,
      atWallMs: this.node.wallMs - 3_600_000 + i * 1_000,
    }));
    const object = 'settings' as const;
    this.node.conflictList.push({
      id,
      doc: 'env/prod',
      object,
      subject,
      pointer,
      values,
    } satisfies ConflictEntry);
  }

  async stop(service: string): Promise<void> {
    await runOperation(serviceOperations, 'service/stop', { service }, { node: this.node });
  }

  /** Edits the desired state without committing a plan. */
  async edit(text: string): Promise<void> {
    const given = { text, noPlan: true };
    await runOperation(applyOperations, 'desired/apply', given, { node: this.node });
  }

  async freeze(name: string): Promise<void> {
    const { node, leases } = this;
    await runOperation(leaseOperations, 'lease/freeze', { name }, { node, leases });
  }

  /** Adds a service that fits on no host, and makes another service follow a storage that does not exist. */
  async grow(): Promise<void> {
    const { node } = this;
    const text =
      'apiVersion: trellis/v1\nservices: { large: { role: db, image: x, resources: { memory: 100GiB } } }\n';
    await runOperation(applyOperations, 'desired/apply', { text }, { node });
    const id = node.envView().services.get('wiki')?.id;
    if (id === undefined) throw new Error('there is a wiki');
    node.doc.edit('5e'.repeat(16) as never, 'break', [
      { object: id, pointer: '/follows', value: 'gone' },
    ]);
    this.settle();
  }

  /** Saves the cluster state and returns a function that restores it, except for the configuration documents. */
  keep(): () => void {
    const { node, leases } = this;
    const hosts = node.hostList.map((host) => ({ ...host }));
    const facts = new Map(node.factList);
    const leaseFacts = new Map(leases.factList);
    const holders = new Map(node.holders);
    return () => {
      for (const [i, host] of hosts.entries()) Object.assign(node.hostList[i] ?? {}, host);
      refill(node.factList, facts);
      refill(leases.factList, leaseFacts);
      refill(node.holders, holders);
      node.silentForMs.clear();
      node.conflictList.length = node.eventList.length = 0;
      leases.unreachableVoters.clear();
      node.changed();
    };
  }

  look(): Situation {
    return situationOf(this.node, this.node.wallMs, this.leases);
  }
}

function refill<K, V>(map: Map<K, V>, from: ReadonlyMap<K, V>): void {
  map.clear();
  for (const [key, value] of from) map.set(key, value);
}
