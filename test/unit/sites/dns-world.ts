/** A fake cluster of three load balancers, whose first host runs the manager of DNS records on a manual clock. */
import { onTestFinished } from 'vitest';
import { systemClock } from '../../../daemon/base/clock.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { WithLease } from '../../../daemon/exclusive/hold.ts';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import { DnsManager } from '../../../plugins/sites/dns/manager.ts';
import type { ManagedName } from '../../../plugins/sites/operations/site-answers.ts';
import { balancerTopic } from '../../../plugins/sites/schema/balancer-fact.ts';
import { Timers } from '../../../plugins/timers.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';

export const addresses = ['192.0.2.1', '192.0.2.2', '192.0.2.3'] as const;

export class DnsWorld {
  readonly node = new FakeNode(['h1', 'h2', 'h3']);
  readonly manager: DnsManager;
  nowMs = 0;
  hasQuorum = true;
  /** Whether the lease has expired, although its signal has not been aborted yet. */
  isExpired = false;
  /** The value of the secret on the first host. */
  secret: string | null;
  readonly #operations;

  constructor(secret: string, url = 'http://127.0.0.1:1') {
    const { node } = this;
    this.secret = secret;
    for (const [at, host] of node.hostList.entries()) {
      Object.assign(host, { roles: ['web'], meta: { 'public-address': addresses[at] } });
      node.setFact(balancerTopic, host.name, { state: 'running' });
    }
    Object.assign(node, {
      publishFact: (topic: string, value: unknown) => node.setFact(topic, 'h1', value),
    });
    const clock = { monotonicMs: () => this.nowMs };
    this.manager = new DnsManager({
      node,
      clock,
      url,
      timers: new Timers(systemClock),
      withLease: this.#withLease,
      secrets: {
        credential: (name) => ({ name, version: '1', text: this.secret, isNeeded: true }),
      },
      hasQuorum: () => this.hasQuorum,
      isSynced: () => true,
    });
    const tools = { plugin: () => this.manager, audit: () => undefined };
    this.#operations = allOperations({ clock, tools } as unknown as OperationsDeps);
    onTestFinished(() => this.manager.stop());
  }

  readonly #withLease: WithLease = (name, { signal }, work) => {
    const assertHeld = (): void => {
      if (this.isExpired) throw new ClusterError('LEASE_LOST', { name, reason: 'it has expired' });
    };
    return work({ name, epoch: 1, signal: signal!, assertHeld });
  };

  run<Answer>(name: string, params: object = {}): Promise<Answer> {
    const look = { host: 'h1', isInstalled: true, taken: [], counts: [] };
    const isRemote = name === 'secret/put' || name === 'site/add';
    const remote = () => Promise.resolve(name === 'site/add' ? look : []);
    const options = { node: this.node, ...(isRemote && { remote }) };
    return runOperation(this.#operations, name, params, options) as Promise<Answer>;
  }

  set(key: string, value: string): Promise<{ readonly warnings: readonly string[] }> {
    return this.run('env/set', { key, value });
  }

  /** Creates the sites, and turns `dns.records` on. */
  async publish(...names: string[]): Promise<this> {
    const sites = Object.fromEntries(names.map((name) => [name, { service: 'shop', tls: 'off' }]));
    const services = { shop: { role: 'web', image: 'shop:1', ports: [8080] } };
    const text = JSON.stringify({ apiVersion: 'trellis/v1', services, sites });
    await this.run('desired/apply', { text, source: 'shop.yaml' });
    await this.run('secret/put', { name: 'dns', secretValue: this.secret });
    await this.set('dns.secret', 'dns');
    await this.set('dns.records', 'on');
    return this;
  }

  /** Advances the clock, and lets the manager acquire the lease, make the changes that are due, and report. */
  async advance(ms = 0): Promise<void> {
    this.nowMs += ms;
    for (const _ of [1, 2, 3]) {
      this.manager.check();
      await new Promise(setImmediate);
      await this.manager.idle();
    }
  }

  /** Declares hosts dead, and gives the manager time to react. */
  async lose(...names: string[]): Promise<void> {
    for (const name of names) this.node.host(name).liveness = 'dead';
    await this.advance();
    await this.advance(2_000);
  }

  async states(): Promise<Record<string, string>> {
    const rows = await this.run<ManagedName[]>('site/dns');
    return Object.fromEntries(rows.map(({ name, state }) => [name, state]));
  }
}
