/**
 * Keeps each service's image and bundled files on two hosts, if two are alive, so that they survive the failure of the
 * host that first stored them. The two hosts are derived from the hash of the data, so all hosts agree without
 * coordination, and the choice adapts as hosts join and leave.
 */
import { createHash } from 'node:crypto';
import { carriedBlobs } from '../../crdt/containers/carried-blobs.ts';
import { blobsOf } from '../../crdt/files/model.ts';
import type { Hash, HostId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { Blobs } from '../../plugins/api.ts';
import { referencedBlobs } from '../../plugins/docker/images/manifest.ts';
import type { NodeApi } from '../node-api.ts';
import { previousVersionsOf } from '../plan/rollout/rollout-records.ts';
import type { Clock, Log } from '../base/ports.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { Timers } from '../../plugins/timers.ts';
import { imageOf } from '../../crdt/stored-images.ts';

export const blobReplicasMin = 2;
/** Hosts with this role, usually at another site, keep a copy of everything for disaster recovery. */
export const recoveryRole = 'dr';
const scanIntervalMs = 15_000;
/**
 * How often to check for a new deployment plan, whose images then need to be replicated. Until that happens, a new
 * image may exist on only one host.
 */
const planPollMs = 1_000;

/**
 * Returns the hashes of the image manifests and service files that a deployment plan needs. Previous versions are
 * included for rollbacks.
 */
export function neededBlobs(
  inputs: Pick<PlanInputs, 'services' | 'images' | 'changes' | 'configFiles'>,
  services: readonly string[] | null = null,
): Hash[] {
  const chosen = inputs.services.filter(({ name }) => services?.includes(name) ?? true);
  const used = new Set(chosen.map((service) => imageOf(service, inputs.images)));
  const images = (inputs.images ?? []).filter((image) => used.has(image));
  const ids = new Set(chosen.map(({ id }) => id));
  const former = (inputs.changes ?? [])
    .filter(({ service }) => ids.has(service))
    .flatMap(previousVersionsOf);
  return [
    ...new Set([
      ...images.map(({ manifest }) => manifest),
      ...chosen.flatMap(carriedBlobs),
      ...former.flatMap(({ formerImage }) => formerImage?.manifest ?? []),
      ...former.flatMap((change) => carriedBlobs(change.former)),
      ...[...chosen, ...former.map((change) => change.former)].flatMap(({ given }) =>
        blobsOf(given?.files ?? []),
      ),
      ...(services === null ? blobsOf(inputs.configFiles ?? []) : []),
    ]),
  ];
}

/** Returns the hosts that must keep a copy of an image or file, even if they do not use it, in order of preference. */
export function replicaHostsOf(
  blob: Hash,
  hosts: readonly (Pick<HostView, 'id' | 'liveness'> & Partial<HostView>)[],
): HostId[] {
  const weight = (host: HostId): string =>
    createHash('sha256').update(`${blob} ${host}`).digest('hex');
  return hosts
    .filter((host) => host.liveness === 'alive' && !isRented(host) && !isWitness(host))
    .map(({ id, roles }) => ({
      id,
      rank: roles?.includes(recoveryRole) ? 1 : 0,
      weight: weight(id),
    }))
    .toSorted((a, b) => a.rank - b.rank || (a.weight < b.weight ? -1 : 1))
    .slice(0, blobReplicasMin)
    .map(({ id }) => id);
}

/**
 * Downloads a blob (data identified by its hash) if this host lacks it. For an image manifest, also downloads
 * everything that it references. Throws the same errors as `fetch`.
 */
export async function ensureBlob(
  blobs: Pick<Blobs, 'fetch' | 'has' | 'path'>,
  blob: Hash,
  signal: AbortSignal,
): Promise<void> {
  if (!blobs.has(blob)) await blobs.fetch(blob, { signal });
  for (const part of referencedBlobs(blobs, [blob]))
    if (!blobs.has(part)) await blobs.fetch(part, { signal });
}

export interface BlobReplicasOptions {
  readonly node: Pick<NodeApi, 'committedPlan' | 'hosts' | 'self'>;
  readonly blobs: Pick<Blobs, 'fetch' | 'has' | 'path'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Fetches missing copies after each new plan and periodically, until the timers stop. */
export function keepBlobReplicas(options: BlobReplicasOptions, timers: Timers): void {
  let scannedMs = Number.NEGATIVE_INFINITY;
  let scannedPlan: string | undefined;
  timers.loop(planPollMs, async (stopped) => {
    const plan = options.node.committedPlan()?.pointerHash;
    const nowMs = options.clock.monotonicMs();
    if (plan === scannedPlan && nowMs - scannedMs < scanIntervalMs) return;
    [scannedPlan, scannedMs] = [plan, nowMs];
    await fetchReplicas(options, stopped);
  });
}

/**
 * Downloads the images and files that this host must keep a copy of but lacks. Never throws; failed downloads are
 * retried on the next pass.
 */
export async function fetchReplicas(
  { node, blobs, log }: BlobReplicasOptions,
  signal: AbortSignal,
): Promise<void> {
  const inputs = node.committedPlan()?.inputs;
  if (inputs === undefined) return;
  const hosts = node.hosts();
  const keepsAll = hosts.find(({ id }) => id === node.self.host)?.roles.includes(recoveryRole);
  for (const blob of neededBlobs(inputs)) {
    if (!keepsAll && !replicaHostsOf(blob, hosts).includes(node.self.host)) continue;
    try {
      await ensureBlob(blobs, blob, signal);
    } catch (error) {
      if (signal.aborted) return;
      log.info('blobs.no-copy-yet', { blob, reason: String(error) });
    }
  }
}
