/**
 * Connects the storage plugin to the rest of the daemon: streams to other hosts' storage plugins, the status that those
 * hosts publish, and the storage operations that leases need.
 */
import type { HostId, NodeId, ObjectId } from '../../../crdt/ids.ts';
import { copySetsLevel, firstLevel } from '../../../crdt/levels.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';
import { mountProblem } from '../../../daemon/system/container.ts';
import type { StoragePorts, HostStatus } from '../host/ports.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { pauseEveryMs } from '../../../daemon/lease/holder/gate.ts';
import { resolveProfile } from '../../../daemon/lease/profiles.ts';
import { askOtherHosts } from '../../../daemon/operations/data/copy-survey.ts';
import {
  isOfEarlierRun,
  rememberedNumbers,
  storageFactFilter,
  storageLease,
} from '../../../daemon/exclusive/storage-facts.ts';
import { derived, memoized } from '../../../crdt/memoized.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import type { GuardStatus } from '../../../daemon/lease/guard-api.ts';

export function storagePorts(context: HostContext): StoragePorts {
  const { node, network } = context.member;
  const { leases, askFact } = context;
  const hostOf = (owner: NodeId): HostId | undefined =>
    node.hosts().find((host) => host.node === owner)?.id;
  return {
    reserved: [context.store.stateDir, context.runDir],
    askOthers: async () => {
      const statuses = await askOtherHosts({ node, askFact }, { id: node.self.host }, storageTopic);
      return statuses.flatMap(({ value }) => value ?? []);
    },
    pause: pauseBy(leases.link, node.env, context),
    heldAgoMs: (id) => heldAgoMs(context, id),
    ...copySetPorts(context),
    restart: (id) => leases.workload.restart(storageLease(node.env, id)),
    whileStopped: (id, work) => leases.workload.whileStopped(storageLease(node.env, id), work),
    mountProblem: mountProblem(),
    open: async (host, signal) => {
      const found = node.hosts().find(({ id }) => id === host);
      if (found === undefined)
        throw new ClusterError('HOST_UNREACHABLE', {
          host: host.slice(0, 12),
          state: 'unknown',
          ago: 'never',
        });
      return await network.openStream(found.node, { signal, purpose: 'copies' });
    },
    serve: (handle) =>
      network.onStream(async (from, stream) => {
        const host = hostOf(from);
        if (host === undefined) throw new Error('the peer is not a host in this environment');
        await handle(host, stream);
      }, 'copies'),
    usedElsewhere: (storage) => {
      const uses = node
        .facts(storageTopic)
        .filter(({ owner }) => owner !== node.self.node)
        .flatMap(({ value }) => value.storage)
        .filter(({ id }) => id === storage);
      return Math.max(
        rememberedNumbers(node, 'uses').get(storage) ?? 0,
        ...uses.map(({ use = 0 }) => use),
      );
    },
    facts: () => statusOfHosts(context),
    onFacts: (timers, listener) => {
      let seen: readonly unknown[] = [];
      const onChange = timers.listener(() => {
        const others = node.facts(storageTopic).filter(({ owner }) => owner !== node.self.node);
        const isNew = others.some((entry, index) => entry !== seen[index]);
        seen = others;
        if (isNew) listener();
      });
      timers.stopped.addEventListener('abort', node.onChange(onChange));
    },
  };
}

const statusOfHosts = derived(
  ({ member: { node } }: HostContext) => [
    node.hosts(),
    node.facts(storageTopic),
    node.facts(hostTopic),
    node.leaseGrants(),
  ],
  ({ member: { node }, clock }): readonly HostStatus[] => {
    const filter = storageFactFilter(node);
    const hosts = new Map(node.hosts().map((host) => [host.node, host.id]));
    return node.facts(storageTopic).flatMap((entry) => {
      const host = hosts.get(entry.owner);
      if (host === undefined) return [];
      const isCurrent = !isOfEarlierRun(node, entry);
      return {
        host,
        fact: filter(host, entry.value),
        // A host publishes its status only when it changes, so the status is known to be current as of the last contact
        // with that host, unless the daemon that published it is gone.
        get ageMs() {
          const heardMs = isCurrent ? node.membership.lastHeardMs(entry.owner) : null;
          if (isCurrent && host === node.self.host) return 0;
          return Math.min(entry.ageMs, Math.round(clock.monotonicMs() - (heardMs ?? -Infinity)));
        },
      };
    });
  },
);

/**
 * Returns how long ago another host last renewed a storage's lease, according to the local guard
 * process. A voter sees renewals directly; other hosts learn of them from the holder's notifications.
 */
function heldAgoMs({ leases, member }: HostContext, storage: ObjectId): number | null {
  const { env, self } = member.node;
  const status = leases.link.status();
  const lease = status === null ? undefined : leasesByName(status).get(storageLease(env, storage));
  if (lease === undefined || lease.holder === null || lease.holder.owner.host === self.host)
    return null;
  const { state, remainMs } = lease.holder;
  // A parked lease is held without renewal, and its workload keeps running even if its host is unreachable, so treat
  // it as just renewed.
  if (state === 'parked') return 0;
  return remainMs > 0 ? Math.max(0, resolveProfile(lease.profile).exclusionMs - remainMs) : null;
}

const leasesByName = memoized(
  ({ leases }: GuardStatus) => new Map(leases.map((lease) => [lease.name, lease])),
);

function copySetPorts(context: HostContext): Pick<StoragePorts, 'confirmCopies' | 'hasLastWrite'> {
  const { node } = context.member;
  const guard = context.leases.link;
  const { signal } = new AbortController();
  const leaseOf = (id: ObjectId): string => storageLease(node.env, id);
  const hasSets = (): boolean => (node.envView().needs ?? firstLevel) >= copySetsLevel;
  const logFailure = (error: unknown): null => {
    context.log.debug('guard.not-told', { command: 'confirm-copies', error: String(error) });
    return null;
  };
  return {
    confirmCopies: (id, epoch, copies) => {
      const command = { kind: 'confirm-copies', name: leaseOf(id), epoch, copies } as const;
      if (hasSets()) guard.command(command, signal).catch(logFailure);
    },
    hasLastWrite: async (id) => {
      const status = hasSets() ? await guard.look(signal).catch(logFailure) : null;
      const set = status?.leases.find(({ name }) => name === leaseOf(id))?.copies;
      return set?.isFinal === true && set.hosts.includes(node.self.host);
    },
  };
}

/** Returns a function that has the guard freeze all workloads under a storage's lease, to take a point-in-time copy. */
export function pauseBy(
  guard: Pick<HostContext['leases']['link'], 'command'>,
  env: string,
  { clock, log }: Pick<HostContext, 'clock' | 'log'>,
): StoragePorts['pause'] {
  return async (storage, maxMs) => {
    const name = storageLease(env, storage);
    const { signal } = new AbortController();
    const startedMs = clock.monotonicMs();
    const isDone = async (kind: 'pause' | 'resume'): Promise<boolean> => {
      try {
        const command = kind === 'pause' ? { kind, name, maxMs } : { kind, name };
        const reply = await guard.command(command, signal);
        if (!reply.isOk) log.info('storage.not-paused', { name, kind, ...reply.details });
        // Distrust a reply that took too long, because the workloads may have been thawed and frozen again in the
        // meantime.
        return reply.isOk && clock.monotonicMs() - startedMs < pauseEveryMs(maxMs);
      } catch (error) {
        // The guard process is down. When it restarts, it thaws the workloads of the leases that it still holds.
        log.warn('storage.not-paused', { name, kind, error: String(error) });
        return false;
      }
    };
    return (await isDone('pause')) ? () => isDone('resume') : null;
  };
}
