/** What each vault host publishes about its daily backups, and the status that follows from all of it. */
import { z } from 'zod';
import type { HostId } from '../../crdt/ids.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import { hostWithRepository } from '../backups/service.ts';
import type { BackupStatus, TargetRow } from './answers.ts';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const dayMs = 86_400_000;
const overdueMs = 2 * dayMs;
/** The target that stands for a host's own copies. */
export const ownCopies = 'host';
export const repositoryPrefix = 'repository ';

const time = z.int().min(0).max(8e15);
const attemptSchema = z.object({
  target: z.string().max(100),
  triedMs: time,
  goodMs: time.optional(),
  /** Set if the last attempt failed. */
  failure: z.object({ sinceMs: time, reason: z.string().max(500) }).optional(),
});

export const factSchema = z.object({
  v: z.literal(1),
  attempts: attemptSchema.array().max(100),
  files: z.string().max(4_096).array().max(100),
});

export const clusterBackupTopic = defineFact('cluster-backup', factSchema);

export type BackupFact = FactOf<typeof clusterBackupTopic>;
export type Attempt = BackupFact['attempts'][number];
export type Facts = ReadonlyMap<HostId, BackupFact>;

/** Lists where the daily backup goes apart from the vault hosts. */
export function externalTargets(node: NodeApi): readonly string[] {
  const repositories = node.committedPlan()?.inputs.repositories ?? [];
  return [
    ...(node.envView().backupCommand === undefined ? [] : ['command']),
    ...repositories.flatMap(({ name, hasCluster }) => (hasCluster ? repositoryPrefix + name : [])),
  ];
}

/** Returns the targets that this host delivers to: each falls to the first of `hosts` that does not lack it. */
export function ownTargets(node: NodeApi, hosts: readonly HostView[]): readonly string[] {
  return externalTargets(node).filter((target) => {
    const host = target.startsWith(repositoryPrefix)
      ? hostWithRepository(node, target.slice(repositoryPrefix.length), hosts)
      : hosts[0];
    return host?.id === node.self.host;
  });
}

export function isDaily(node: NodeApi): boolean {
  return node.envView().hasDailyBackup === true || externalTargets(node).length > 0;
}

export function factsOf(node: NodeApi): Facts {
  return new Map(
    envMembers(node).flatMap((host) => {
      const fact = node.fact(clusterBackupTopic, host.node)?.value;
      return fact === undefined ? [] : [[host.id, fact] as const];
    }),
  );
}

/** Returns the latest attempt that any of the hosts made for a target, with the time of the latest success. */
export function latestAttempt(
  facts: Iterable<BackupFact | undefined>,
  target: string,
): Attempt | undefined {
  const all = [...facts].flatMap((fact) => fact?.attempts ?? []).filter((a) => a.target === target);
  const [latest] = all.toSorted((a, b) => b.triedMs - a.triedMs);
  const good = all.flatMap(({ goodMs }) => goodMs ?? []);
  return latest && good.length > 0 ? { ...latest, goodMs: Math.max(...good) } : latest;
}

export function statusOf(node: NodeApi, nowMs: number, facts = factsOf(node)): BackupStatus {
  const daily = isDaily(node);
  const row = (target: string, attempt?: Attempt, files: readonly string[] = []): TargetRow => {
    const { goodMs, failure } = attempt ?? {};
    const isOverdue = daily && goodMs !== undefined && nowMs - goodMs > overdueMs;
    return {
      target,
      state: failure ? 'failed' : isOverdue ? 'overdue' : attempt ? 'ok' : 'pending',
      lastGoodAt: goodMs === undefined ? null : isoTime(goodMs),
      error: failure?.reason ?? null,
      files,
    };
  };
  const hosts = envMembers(node).flatMap((host) => {
    const fact = isOnline(host) ? facts.get(host.id) : undefined;
    const attempt = latestAttempt([fact], ownCopies);
    return attempt === undefined ? [] : row(`host ${host.name}`, attempt, fact?.files);
  });
  const external = externalTargets(node).map((one) => row(one, latestAttempt(facts.values(), one)));
  return { isDaily: daily, targets: [...hosts, ...external] };
}
