/** Lets a primary make sure that a standby gets its last writes before it releases its lease without a successor. */
import type { HostId } from '../../../crdt/ids.ts';
import type { HostStatus } from './ports.ts';
import type { StorageParts } from './replicator.ts';
import { lagMsMax } from './version-tracker.ts';

const waitMsMax = 30_000;
const pollMs = 100;

type Parts = Pick<StorageParts, 'context' | 'ports' | 'status' | 'stopped'>;

/** Whether the storage has standbys, but all of them are offline, failing or in the middle of a long copy. */
export function lacksCurrentStandby(parts: Parts): boolean {
  const { id } = parts.status.desired;
  const isAnyReady = onlineFacts(parts)
    .flatMap(({ fact }) => fact.storage)
    .some((row) => row.id === id && row.state === 'replica' && row.progress === undefined);
  return !isAnyReady && hasStandbys(parts);
}

/**
 * Waits up to `waitMsMax` for every replica on an online host to get the current version, and returns the standbys that
 * have it. Rejects if the storage has standbys and none of them does.
 */
export async function waitForReplicas(parts: Parts): Promise<readonly HostId[]> {
  const { context, ports, status, stopped } = parts;
  const { epoch, version } = status.state;
  const hasAll = (one: { epoch: number; version: number }): boolean =>
    one.epoch === epoch && one.version >= version;
  const deadlineMs = context.clock.monotonicMs() + waitMsMax;
  const isAnyBehind = (): boolean => !status.standbyVersions(onlineFacts(parts)).every(hasAll);
  while (isAnyBehind() && context.clock.monotonicMs() < deadlineMs) {
    await context.timers.pause(pollMs);
    // The storage was removed in the meantime, so no standby will ask for more.
    if (stopped.aborted) return [];
  }
  const confirmed = status.standbyVersions(ports.facts()).filter(hasAll);
  if (confirmed.length === 0 && hasStandbys(parts))
    throw new Error('no standby received the last writes');
  return confirmed.map(({ host }) => host);
}

function onlineFacts({ ports }: Parts): readonly HostStatus[] {
  return ports.facts().filter(({ ageMs }) => ageMs < lagMsMax);
}

/** Whether another host of the storage's role reports on the storage, or may have a replica without having reported. */
function hasStandbys({ context, ports, status }: Parts): boolean {
  const { id, hosts = [] } = status.desired;
  const facts = new Map(ports.facts().map(({ host, fact }) => [host, fact]));
  return hosts.some(
    (host) =>
      host !== context.self.hostId &&
      (facts.get(host)?.storage.some((row) => row.id === id) ?? true),
  );
}
