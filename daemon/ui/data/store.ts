/**
 * The web UI's copy of the cluster state. Only the live stream writes to it, and views read from it instead of fetching
 * lists.
 */
import { batch } from '@preact/signals';
import type { LiveCluster, LiveMessage, LiveRows, Topic } from '../../answers/live.ts';
import type { Finding } from '../../answers/finding.ts';
import { Table } from './table.ts';

type Tables = { readonly [T in Topic]: Table<LiveRows[T]> };

export const store: Tables = {
  cluster: new Table(),
  findings: new Table(),
  services: new Table(),
  hosts: new Table(),
  leases: new Table(),
  conflicts: new Table(),
  events: new Table(),
  instances: new Table(),
};

const topics = Object.keys(store) as Topic[];

/**
 * Applies a live update to the store. The first message after connecting replaces the whole instance list, because the
 * host does not know which instances the browser already has.
 */
export function applyMessage(message: LiveMessage, isFirst: boolean): void {
  batch(() => {
    for (const topic of topics)
      applyTopic(topic, message, topic === 'instances' ? isFirst : message.isWhole);
  });
}

function applyTopic<T extends Topic>(topic: T, { set, gone }: LiveMessage, isAll: boolean): void {
  const rows = set[topic] as Readonly<Record<string, LiveRows[T]>> | undefined;
  if (rows === undefined && gone[topic] === undefined && !isAll) return;
  store[topic].take(rows ?? {}, gone[topic] ?? [], isAll);
}

/** Clears the instances when the user opens a different service or host. */
export function forgetInstances(): void {
  store.instances.take({}, [], true);
}

/** Returns the cluster summary, or undefined until the first message arrives. */
export function cluster(): LiveCluster | undefined {
  return store.cluster.row('cluster');
}

/** Returns the cluster's problems that no operator has acknowledged yet. */
export function openFindings(): readonly Finding[] {
  return store.findings.all().filter(({ acknowledged }) => acknowledged === null);
}

export function currentRoles(): readonly string[] {
  return [...new Set(store.hosts.all().flatMap((host) => host.roles))].toSorted();
}

export function namesOf(topic: 'hosts' | 'services'): readonly string[] {
  return store[topic].all().map(({ name }) => name);
}
