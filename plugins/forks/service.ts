/** Reads the state of forks on any host, for this plugin and for sites, backups and permissions. */
import { clusterName } from '../../crdt/compose/project-name.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { VerificationRow } from './answers.ts';
import { forksTopic, type ForkInfo, type ForkReport, type Verification } from './fact.ts';
import { type InstanceFact } from '../../crdt/facts/instances-fact.ts';
import { serviceKey } from '../../crdt/projects/ownership.ts';

export type { VerificationRow } from './answers.ts';

export { forksTopic };

export type HostedFork = ForkReport & { readonly host: HostView };

/** Lists the forks of online hosts, oldest first, including those that a host has recently had to remove. */
export function forksOf(node: NodeApi): readonly HostedFork[] {
  return node
    .hosts()
    .filter(isOnline)
    .flatMap((host) =>
      (node.fact(forksTopic, host.node)?.value.forks ?? []).map((fork) => ({ ...fork, host })),
    )
    .toSorted((a, b) => a.createdMs - b.createdMs);
}

export function liveForks(node: NodeApi): readonly HostedFork[] {
  return forksOf(node).filter(({ state }) => state !== 'removed');
}

/** Returns the name by which commands reach a service's copy. */
export function copyName({ name, source }: ForkInfo, service: string): string {
  return clusterName(name, serviceKey(source, service));
}

/** Lists the containers of a host's forks, under the names by which commands reach them. A real service keeps its name. */
export function instancesOfForks(
  node: NodeApi,
  host: HostView,
): readonly (InstanceFact & { readonly project: string })[] {
  return (node.fact(forksTopic, host.node)?.value.forks ?? []).flatMap((fork) =>
    fork.instances.flatMap((one) => {
      const service = copyName(fork, one.service);
      if (node.envView().services.has(service)) return [];
      return { ...one, service, instance: `${service}-0`, project: fork.project };
    }),
  );
}

/** `service` is the name in production. */
export function relayKey(service: string, port: number): string {
  return `${service}:${port}`;
}

export function maySiteServe(
  site: { readonly basicAuth?: unknown; readonly forwardAuth?: unknown },
  { isPublic, purpose }: ForkInfo,
): boolean {
  const hasLogin = (site.basicAuth ?? site.forwardAuth) !== undefined;
  return (purpose === 'manual' || purpose === 'preview') && (isPublic || hasLogin);
}

/** Returns the latest attempt to verify a storage's backup on any host, with the time of the latest success. */
export function verificationOf(node: NodeApi, { id }: Storage): Verification | undefined {
  const all = node
    .facts(forksTopic)
    .flatMap(({ value }) => value.verifications[id] ?? [])
    .toSorted((a, b) => b.atMs - a.atMs);
  const goodMs = Math.max(0, ...all.map((one) => one.goodMs ?? 0)) || null;
  return all[0] && { ...all[0], goodMs };
}

export function verificationRow(node: NodeApi, storage: Storage): VerificationRow {
  const last = verificationOf(node, storage);
  return {
    project: storage.name,
    everyMs: node.envView().forkSettings?.get(storage.name)?.verifyEveryMs ?? null,
    verifiedAt: last?.goodMs == null ? null : isoTime(last.goodMs),
    backup: last?.backup ?? null,
    error: last?.error ?? null,
  };
}

export function verificationName(project: string): string {
  return `${project}-verification`;
}
