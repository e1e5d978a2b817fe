/** Carries out this host's part of an update. Every step is saved, and is safe to repeat after a power cut. */
import { z } from 'zod';
import { asClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { Partitions } from './partitions.ts';
import type { Readiness } from './readiness.ts';
import { type SystemUpdate, type UpdateStep, metalShape } from '../records.ts';
import { activeUpdate, hostAhead, isUpdating, hasFailed, systemStatus } from './status.ts';
import { slotFiles } from '../constants.ts';
import { baselineShape } from '../../upgrade/service.ts';
import { type StateFile, defineState } from '../../../daemon/system/state.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';

/** The partition on trial, the boot that started the trial, and the host's condition at that time. */
const trialShape = z.object({
  slot: z.enum(['a', 'b']),
  fromBoot: z.string(),
  baseline: baselineShape.extend({ failedChecks: z.string().array() }),
});

/** Starting over during a trial would commit an untested system, and overwrite the one that works. */
export const updateState = defineState({
  name: 'update.json',
  shape: z
    .object({ step: metalShape('step').nullable(), trial: trialShape.optional() })
    .refine(({ step, trial }) => step?.state !== 'trial' || trial !== undefined),
  empty: { step: null },
  ifDamaged: { refuse: 'reboot the host to end any trial of a new system, then delete the file' },
});
export type UpdateProgress = typeof updateState.empty;

export interface UpdaterParts {
  readonly node: NodeApi;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly partitions: Pick<
    Partitions,
    'booted' | 'other' | 'bootId' | 'trialLeftMs' | 'write' | 'reboot' | 'commit' | 'wouldDrop'
  >;
  readonly readiness: Pick<Readiness, keyof Readiness>;
  readonly state: Pick<StateFile<UpdateProgress>, 'now' | 'save'>;
  readonly fetch: (hash: Hash) => Promise<string>;
  /** Publishes the step, and drains the host while the step requires it. */
  readonly report: (step: UpdateStep | null) => void;
}

const healthyMs = 60_000;
/** An unhealthy host shuts down cleanly this long before the watchdog would reset it. */
const shutdownMs = 30_000;
/** Lets the other hosts see a drain, and this host see theirs, before it reboots. */
const settleMs = 5_000;
const retryMs = 15_000;
const rebooting = 'rebooting';

export class Updater {
  readonly #parts: UpdaterParts;
  /** When the current step began or was last attempted or, during a trial, when the host was last unhealthy. */
  #sinceMs: number;
  #isRebooting = false;
  #failedTest: string | undefined;

  constructor(parts: UpdaterParts) {
    this.#parts = parts;
    this.#sinceMs = parts.clock.monotonicMs();
    parts.report(parts.state.now.step);
  }

  /** `isSynced` is false until a daemon that has just started has heard from the other hosts. */
  async step(isSynced: boolean): Promise<void> {
    const { node, state } = this.#parts;
    const { step } = state.now;
    if (this.#isRebooting) return;
    if (step?.state === 'trial') return await this.#followTrial(step);
    if (!isSynced) return;
    const update = activeUpdate(node);
    const own = step?.updateMs === update?.atMs ? step : null;
    if (own && (own.state === 'current' || hasFailed(own))) return;
    const isIncluded = update?.hosts.some(({ id }) => id === node.self.host);
    if (!update || !isIncluded || systemStatus(node).state !== 'running') {
      if (step && isUpdating(step)) await this.#set(step.updateMs, 'waiting');
      return;
    }
    await this.#advance(update, own?.state).catch((error: unknown) =>
      this.#set(update.atMs, 'failed', reasonOf(error)),
    );
  }

  async #advance(update: SystemUpdate, current: UpdateStep['state'] = 'fetching'): Promise<void> {
    const { node, partitions, readiness, fetch, clock, state } = this.#parts;
    const { atMs, version } = update;
    const lost = readiness.dataPaths().find((path) => partitions.wouldDrop(path, version.keep));
    if (lost !== undefined)
      throw new Error(
        `the update would drop ${lost}, which a service uses; add it to the system's \`keep\`, and build again`,
      );
    if (current === 'fetching') return await this.#fetch(update);
    const reason = hostAhead(node, update) ? '' : await readiness.blocker(update).catch(reasonOf);
    if (reason !== null) return await this.#set(atMs, 'waiting', reason);
    if (current !== 'draining') {
      await this.#set(atMs, 'writing');
      await partitions.write(version, fetch);
      return await this.#set(atMs, 'draining');
    }
    const remaining = readiness.remaining(update);
    if (remaining !== null) this.#sinceMs = clock.monotonicMs();
    if (clock.monotonicMs() - this.#sinceMs < settleMs)
      return await this.#set(atMs, 'draining', remaining ?? '');
    const baseline = await readiness.baseline();
    await state.save({ trial: { slot: partitions.other, fromBoot: partitions.bootId, baseline } });
    await this.#set(atMs, 'trial', rebooting);
    await partitions.reboot(update.trialMs);
    this.#isRebooting = true;
  }

  /** A source that is away for a moment must not stop the update, so a later step resumes the download. */
  async #fetch({ atMs, version }: SystemUpdate): Promise<void> {
    const { state, fetch, clock } = this.#parts;
    if (state.now.step?.updateMs !== atMs) await this.#set(atMs, 'fetching');
    else if (clock.monotonicMs() < this.#sinceMs + retryMs) return;
    try {
      for (const name of slotFiles) await fetch(version.files[name]);
    } catch (error) {
      if (asClusterError(error).code !== 'BLOB_UNAVAILABLE') throw error;
      this.#sinceMs = clock.monotonicMs();
      return await this.#set(atMs, 'fetching', `retrying: ${reasonOf(error)}`);
    }
    await this.#set(atMs, 'waiting');
  }

  async #followTrial({ updateMs, details }: UpdateStep): Promise<void> {
    const { partitions, readiness, clock, state } = this.#parts;
    const { slot, fromBoot, baseline } = state.now.trial!;
    if (partitions.bootId === fromBoot) {
      // Only the daemon has restarted. The update may be canceled now, so no trial may be left pending.
      await partitions.commit();
      return await this.#set(updateMs, 'draining');
    }
    if (partitions.booted !== slot) {
      const reason = details === rebooting ? 'the new system did not start the daemon' : details;
      return await this.#set(updateMs, 'rolled-back', reason || 'it restarted during its trial');
    }
    const isDue = clock.monotonicMs() - this.#sinceMs >= healthyMs;
    // Without a deadline, the partition was committed just before a power cut.
    const isCommitted = partitions.trialLeftMs() === Infinity;
    const problem = isCommitted
      ? null
      : await readiness.regression(baseline, isDue).catch(reasonOf);
    if (problem === null && (isDue || isCommitted)) {
      await partitions.commit();
      return await this.#set(updateMs, 'current');
    }
    if (problem !== null) this.#sinceMs = clock.monotonicMs();
    if (problem !== null && isDue) this.#failedTest = problem;
    const isLate = partitions.trialLeftMs() < shutdownMs;
    const lateReason = isLate ? 'it was not healthy for a whole minute' : '';
    await this.#set(updateMs, 'trial', problem ?? this.#failedTest ?? lateReason);
    if (!isLate) return;
    await partitions.reboot();
    this.#isRebooting = true;
  }

  async #set(updateMs: number, name: UpdateStep['state'], details = ''): Promise<void> {
    const { state, report, clock, node } = this.#parts;
    const step = { updateMs, state: name, details: details.slice(0, 300) };
    if (JSON.stringify(step) === JSON.stringify(state.now.step)) return;
    if (name !== state.now.step?.state) this.#sinceMs = clock.monotonicMs();
    // The cause of a failure may be a full disk.
    if (name === 'failed') report(step);
    await state.save({ step });
    report(step);
    const kind = `system.${name}`;
    if (name === 'current')
      node.emit({ kind, severity: 'info', text: 'the system update is complete' });
    else if (hasFailed(step))
      node.emit({ kind, severity: 'warn', text: `the system update failed: ${step.details}` });
  }
}
