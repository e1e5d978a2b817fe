/** Lets a primary wait for its replicas before it releases its lease without a successor. */
import { setTimeout as delay } from 'node:timers/promises';
import type { StorageParts } from './replicator.ts';
import { lagMsMax } from './version-tracker.ts';

const waitMsMax = 30_000;
const pollMs = 100;

/** Resolves once every complete replica on an online host has the current version. Rejects after `waitMsMax`. */
export async function waitForReplicas({
  context,
  ports,
  status,
  stopped,
}: StorageParts): Promise<void> {
  const { id, epoch, version } = status.state;
  const isAnyBehind = (): boolean =>
    ports
      .facts()
      .flatMap(({ ageMs, fact }) => (ageMs < lagMsMax ? fact.storage : []))
      .filter((row) => row.id === id && row.state !== 'active' && row.epoch > 0)
      .some((row) => row.epoch < epoch || row.version < version);
  const deadlineMs = context.clock.monotonicMs() + waitMsMax;
  while (isAnyBehind()) {
    if (context.clock.monotonicMs() > deadlineMs)
      throw new Error(`a replica did not get the last writes within ${waitMsMax / 1_000} s`);
    await delay(pollMs, null, { signal: stopped });
  }
}
