/**
 * Records which new service revisions are being tested for readiness ("on trial") on this host, and which have failed.
 * The record is saved to disk, so a restarted daemon resumes a test and does not repeat a failed one. A failed revision
 * is only tried again after the instance has had a different configuration in between.
 */
import type { FailedRevision } from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, PluginContext } from '../../api.ts';
import { label, type Labels } from '../labels.ts';
import { WriteQueue } from '../queues.ts';
import { z } from 'zod';
import { formatVersion } from '../state-files.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { recordOf, type Parsed } from '../../../crdt/shapes.ts';

type TrialKey = Pick<TrialRecord, 'revision' | 'change'>;

type TrialRecord = Parsed<typeof recordShape>;

const recordShape = z.object({
  revision: z.string(),
  /** The rollout number. See `Replacement.change`. */
  change: z.number().optional(),
  /** Why the revision failed to become ready. Omitted while its container is still being monitored. */
  reason: z.string().optional(),
  /**
   * The hashes of the failed container's configuration and mounted files. If they change, for example because they use
   * host metadata that was corrected, the same revision is tried again.
   */
  spec: z.string().optional(),
  files: z.string().optional(),
  /** True while the instance's desired revision is still the one that was tried. */
  isCurrent: z.boolean(),
});

/** Without the file, a failed revision is tried once more. */
const trialsState = defineState({
  name: 'tries.json',
  shape: z.object({ v: formatVersion, tries: recordOf(recordShape) }),
  empty: { v: 1, tries: {} },
  ifDamaged: 'recompute',
});

export class TrialRecords {
  readonly #file: StateFile<typeof trialsState.empty>;
  readonly #writes: WriteQueue;
  /** Each instance's most recent attempt to run a new revision, unless that attempt succeeded. */
  readonly #known: Map<string, TrialRecord>;

  constructor({ stateDir, log }: Pick<PluginContext, 'stateDir' | 'log'>) {
    this.#file = new StateFile(trialsState, { stateDir });
    this.#writes = new WriteQueue(log, 'docker.tries-not-kept');
    this.#known = new Map(Object.entries(this.#file.now.tries));
  }

  /** Returns the instance's last revision that failed to become ready, or null if there is none. */
  refusalOf(instance: string): FailedRevision | null {
    const { revision = '', reason, change } = this.#known.get(instance) ?? {};
    if (reason === undefined) return null;
    return { revision, reason, ...(change === undefined ? {} : { change }) };
  }

  /** Whether the instance's current configuration was already tried and failed to become ready. */
  isRefused(instance: DesiredInstance): boolean {
    return this.#currentOf(instance)?.reason !== undefined;
  }

  /** Whether the container with these labels was created from the last failed revision. */
  isOfRefused(labels: Labels): boolean {
    const { reason, revision, spec } = this.#known.get(labels[label.instance] ?? '') ?? {};
    if (reason === undefined || (spec !== undefined && spec !== labels[label.spec])) return false;
    return (labels[label.revision] ?? labels[label.spec]) === revision;
  }

  /** Whether the instance's new container has replaced the previous one and still has to prove that it becomes ready. */
  isOn(instance: DesiredInstance): boolean {
    const current = this.#currentOf(instance);
    return current !== null && current.reason === undefined;
  }

  #currentOf(instance: DesiredInstance): TrialRecord | null {
    const known = this.#known.get(instance.instance);
    return known?.isCurrent === true && isSameTrial(known, trialKeyOf(instance)) ? known : null;
  }

  /** Updates or removes the records of instances whose configuration has changed or that are no longer desired. */
  follow(instances: readonly DesiredInstance[]): void {
    const wanted = new Map(instances.map((one) => [one.instance, one]));
    let isNews = false;
    for (const [instance, known] of this.#known) {
      const now = wanted.get(instance);
      const isOther = now === undefined || !isSameTrial(known, trialKeyOf(now));
      if (now === undefined || (isOther ? known.reason === undefined : isCorrected(known, now)))
        this.#known.delete(instance);
      else if (isOther && known.isCurrent)
        this.#known.set(instance, { ...known, isCurrent: false });
      else continue;
      isNews = true;
    }
    if (isNews) void this.#write();
  }

  /**
   * Records that a new revision is about to be tried. Call this before touching the previous revision's container.
   * Resolves when the write has finished or failed.
   */
  async begin(instance: DesiredInstance): Promise<void> {
    this.#known.set(instance.instance, { ...trialKeyOf(instance), isCurrent: true });
    await this.#write();
  }

  async refuse(instance: DesiredInstance, reason: string): Promise<void> {
    this.#known.set(instance.instance, {
      ...trialKeyOf(instance),
      reason,
      spec: instance.spec,
      files: instance.files?.hash ?? '',
      isCurrent: true,
    });
    await this.#write();
  }

  /** Removes the record of an attempt to run a new revision, after it has succeeded or was canceled. */
  async forget({ instance }: DesiredInstance): Promise<void> {
    if (this.#known.delete(instance)) await this.#write();
  }

  #write(): Promise<void> {
    return this.#writes.add(() => this.#file.save({ tries: Object.fromEntries(this.#known) }));
  }

  written(): Promise<void> {
    return this.#writes.written;
  }
}

function trialKeyOf({ revision, spec, replacement }: DesiredInstance): TrialKey {
  const { change } = replacement ?? {};
  return { revision: revision ?? spec, ...(change === undefined ? {} : { change }) };
}

function isSameTrial(a: TrialKey, b: TrialKey): boolean {
  return a.revision === b.revision && a.change === b.change;
}

function isCorrected({ spec, files }: TrialRecord, now: DesiredInstance): boolean {
  return spec !== undefined && (spec !== now.spec || files !== (now.files?.hash ?? ''));
}
