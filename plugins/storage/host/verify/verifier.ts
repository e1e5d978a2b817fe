/**
 * Verifies this host's replica of one storage, weekly and on request. A replica that differs is quarantined, because the
 * primary may be the damaged side. The host then has no replica until replication has copied all data again.
 */
import { type Verification, verificationShape } from '../../../../crdt/facts/storage-fact.ts';
import { oneAtATime } from '../../../../daemon/base/one-at-a-time.ts';
import { SnapshotReplicator } from '../btrfs/replicator.ts';
import type { StorageStream } from '../ports.ts';
import type { Replicator, StorageParts } from '../replicator.ts';
import type { Active } from '../storage-status.ts';
import { type VerifyRequest, bytesPart, jsonPart } from '../wire.ts';
import { compareReplica, type Comparison } from './compare.ts';
import { z } from 'zod';
import { join } from 'node:path';
import type { Parsed } from '../../../../crdt/shapes.ts';
import { defineState, readState } from '../../../../daemon/system/state.ts';
import { writeDurably } from '../../../../daemon/system/atomic-file.ts';
import { workDirectory } from '../files.ts';
import { deleteSubvolumes } from '../btrfs/commands.ts';
import { copyFailed, notActive } from '../copy-error.ts';
import { writeManifest, type ScriptResult } from './manifest.ts';
import type { VerifiedReplica } from '../../operations/storage-answers.ts';
import { reasonOf } from '../../../../daemon/base/errors.ts';

const hourMs = 3_600_000;
const firstDelayMs = 24 * hourMs;
const intervalMs = 7 * 24 * hourMs;
/** Failed attempts are repeated hourly. After this many, the failure is published and they are repeated daily. */
const quietFailuresMax = 3;
const namedFilesMax = 5;
const fileCharsMax = 200;
const pollMs = 200;
/** How long a request waits for a repair whose transfers fail. Replication keeps trying afterward. */
const failingMsMax = 60_000;

const recordShape = verificationShape.extend({
  /** The wall-clock time of the next verification. */
  dueMs: z.number(),
  /** The number of attempts that have failed in a row. */
  failures: z.int().optional(),
});
type Stored = Parsed<typeof recordShape>;
type VerifyRecord = { readonly [Field in keyof Stored]?: Stored[Field] | undefined };

/** Stored next to the storage's state. It may belong to an earlier storage at the path. */
const verifyState = defineState({
  name: 'verify.json',
  shape: z.object({ id: z.string(), record: recordShape }).nullable(),
  empty: null,
  ifDamaged: { report: 'a replica may have differed; run `trellis storage verify`' },
});

export interface VerifyOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export type VerifyOutcome = Omit<VerifiedReplica, 'storage' | 'host'>;

export class Verifier {
  readonly #parts: StorageParts;
  readonly #replicator: () => Replicator;
  readonly #serialized = oneAtATime();
  #record: VerifyRecord | null;
  /** Cancels the scheduled verification that is in progress. */
  #scheduled: AbortController | null = null;
  #requests = 0;

  constructor(parts: StorageParts, replicator: () => Replicator) {
    this.#parts = parts;
    this.#replicator = replicator;
    const stateDir = workDirectory(parts.layout.path);
    const stored = readState(verifyState, { ...parts.context, stateDir });
    this.#record = stored?.id === parts.status.desired.id ? stored.record : null;
  }

  row(): Verification {
    const { verifiedAtMs, difference, problem } = this.#record ?? {};
    const isStandby = this.#parts.status.state.role !== 'active';
    return {
      ...(isStandby && verifiedAtMs !== undefined && { verifiedAtMs }),
      ...(isStandby && problem !== undefined && { problem }),
      ...(difference !== undefined && { difference }),
    };
  }

  serve(request: VerifyRequest, stream: StorageStream): Promise<void> {
    return serveManifest(this.#parts, this.#replicator(), request, stream);
  }

  get isBusy(): boolean {
    return this.#scheduled !== null || this.#requests > 0;
  }

  startIfDue(): void {
    const { status, context, stopped } = this.#parts;
    if (this.isBusy || status.state.role !== 'copy') return;
    const waitMs = (this.#record?.dueMs ?? 0) - context.clock.wallMs();
    // A longer wait means that the clock was set back.
    if ((waitMs > 0 && waitMs <= intervalMs) || typeof this.#primary() === 'string') return;
    this.#scheduled = new AbortController();
    const signal = AbortSignal.any([this.#scheduled.signal, stopped]);
    this.#parts.context.timers.once(() =>
      this.#serialized(() => this.#runScheduled(signal)).finally(() => (this.#scheduled = null)),
    );
  }

  /** Verifies the replica now, and waits for its repair if it differs. Rejects if it cannot be compared. */
  async verify({ signal: canceled, onProgress }: VerifyOptions): Promise<VerifyOutcome> {
    const options = { signal: AbortSignal.any([canceled, this.#parts.stopped]), onProgress };
    this.#scheduled?.abort(new Error('an operator started a verification'));
    this.#requests++;
    try {
      return await this.#serialized(async () => {
        const { differing, skipped } = await this.#check(options);
        return differing.length === 0
          ? { result: 'identical', skipped }
          : await this.#confirmRepair(options);
      });
    } finally {
      this.#requests--;
    }
  }

  /** Resolves once a verification that the storage's stop has canceled has removed its files. */
  stop(): Promise<void> {
    return this.#serialized(() => Promise.resolve());
  }

  async #runScheduled(signal: AbortSignal): Promise<void> {
    const { context, status } = this.#parts;
    try {
      if (this.#record === null) await this.#save({}, firstDelayMs);
      else await this.#check({ signal, onProgress: () => undefined });
    } catch (error) {
      if (signal.aborted) return;
      const failures = (this.#record?.failures ?? 0) + 1;
      const reason = reasonOf(error);
      context.log.warn('storage.not-verified', { storage: status.desired.name, reason });
      if (failures < quietFailuresMax) await this.#save({ failures }, hourMs);
      else await this.#save({ failures, problem: reason }, firstDelayMs);
    }
  }

  async #confirmRepair(options: VerifyOptions): Promise<VerifyOutcome> {
    const { difference } = this.row();
    const unrepaired = { result: 'differs', skipped: 0, difference } as const;
    try {
      await this.#waitForReplica(options);
      const { differing, skipped } = await this.#check(options);
      if (differing.length === 0) return { result: 'repaired', skipped, difference };
      return { ...unrepaired, reason: 'the new replica differs too' };
    } catch (error) {
      return { ...unrepaired, reason: reasonOf(error) };
    }
  }

  async #waitForReplica({ signal, onProgress }: VerifyOptions): Promise<void> {
    const { status } = this.#parts;
    for (let failingMs = 0; status.state.role === 'none';) {
      failingMs = status.fault === null ? 0 : failingMs + pollMs;
      if (failingMs > failingMsMax) throw new Error(`${status.fault}`);
      onProgress(`copying the replica again: ${status.fault ?? status.progress ?? 'in progress'}`);
      await this.#parts.context.timers.sleep(pollMs, signal);
    }
  }

  /** Compares the replica once, quarantines it if it differs, and records the result. */
  async #check(options: VerifyOptions): Promise<Comparison> {
    const { status, context, alone } = this.#parts;
    const active = this.#primary();
    if (typeof active === 'string') throw new Error(active);
    const replicator = this.#replicator();
    const moved = new AbortController();
    const signal = AbortSignal.any([options.signal, moved.signal]);
    const cancelIfMoved = (): void => {
      const isSame = status.desired.epoch === null && status.desired.active?.epoch === active.epoch;
      if (!isSame || status.state.role === 'active' || replicator !== this.#replicator())
        moved.abort(new Error('the storage has moved or was converted'));
    };
    const stopWatching = context.timers.every(pollMs, cancelIfMoved);
    try {
      const found = await compareReplica(this.#parts, replicator, { ...options, active, signal });
      await alone(async () => {
        cancelIfMoved();
        signal.throwIfAborted();
        if (found.differing.length > 0) return await this.#quarantine(replicator, found.differing);
        const verifiedAtMs = Math.round(context.clock.wallMs());
        await this.#save({ verifiedAtMs, failures: 0, problem: undefined }, intervalMs);
      });
      return found;
    } finally {
      stopWatching();
    }
  }

  async #quarantine(replicator: Replicator, differing: readonly string[]): Promise<void> {
    const { status, layout, context } = this.#parts;
    const { role, epoch, version } = status.state;
    if (role !== 'copy') throw new Error('this host no longer has a replica');
    const before = new Set((await layout.quarantined.list()).map(({ name }) => name));
    await replicator.setReplicaAside(`differing-${epoch}-${version}`).catch((error: unknown) => {
      throw new Error(`the replica differs, but cannot be quarantined: ${reasonOf(error)}`);
    });
    if (replicator instanceof SnapshotReplicator) await replicator.distrustSnapshots();
    const added = (await layout.quarantined.list()).find(({ name }) => !before.has(name));
    const files = differing.slice(0, namedFilesMax).map((file) => file.slice(0, fileCharsMax));
    const difference = { aside: added?.name ?? '', files, count: differing.length };
    context.log.warn('storage.replica-differs', { storage: status.desired.name, ...difference });
    context.requestReconcile('a replica that differs from its primary was quarantined');
    // Verify the new replica as soon as it is complete. If it differs too, wait, because each repair takes disk space.
    const isRepeated =
      this.#record?.difference !== undefined && this.#record.verifiedAtMs === undefined;
    const problem = isRepeated ? 'the replica differed again after it was repaired' : undefined;
    const changes = { difference, verifiedAtMs: undefined, failures: 0, problem };
    await this.#save(changes, isRepeated ? intervalMs : 0);
  }

  /** Returns the primary to compare with, or the reason why the replica cannot be compared now. */
  #primary(): Active | string {
    const { status, ports } = this.#parts;
    const { id, active, epoch } = status.desired;
    if (epoch !== null || status.state.role !== 'copy') return 'this host has no complete replica';
    if (active?.epoch !== status.state.epoch) return 'the replica is not from the current primary';
    const fact = ports.facts().find(({ host }) => host === active.host)?.fact;
    const row = fact?.storage.find((one) => one.id === id);
    if (row === undefined) return 'the primary has not reported the storage';
    return row.verification === undefined ? 'the primary runs an earlier release' : active;
  }

  /** Never rejects. If the record cannot be written, the verification is repeated after a restart. */
  async #save(changes: VerifyRecord, waitMs: number): Promise<void> {
    const { status, layout, context } = this.#parts;
    this.#record = { ...this.#record, ...changes, dueMs: context.clock.wallMs() + waitMs };
    try {
      const text = JSON.stringify({ v: 1, id: status.desired.id, record: this.#record });
      await writeDurably(join(workDirectory(layout.path), verifyState.name), `${text}\n`);
    } catch (error) {
      context.log.warn('storage.verification-not-saved', { reason: reasonOf(error) });
    }
  }
}

/**
 * On the primary: sends the manifest of the version that a standby has. With rsync, the primary has only its live
 * files. The final message then has the standby's version only if nothing was written since that version.
 */
async function serveManifest(
  { status, layout, alone, stopped }: StorageParts,
  replicator: Replicator,
  request: VerifyRequest,
  stream: StorageStream,
): Promise<void> {
  if (status.activeEpoch !== request.epoch || replicator.method !== request.method)
    throw notActive('the storage has moved or was converted');
  if (status.fault !== null) throw copyFailed(status.fault);
  const signal = AbortSignal.any([stream.ended, stopped]);
  const send = (directory: string): Promise<ScriptResult> =>
    writeManifest(directory, (chunk) => stream.send(bytesPart(chunk)), signal);
  if (replicator instanceof SnapshotReplicator) {
    const view = await alone(() => replicator.openView(request.snapshot));
    try {
      return await stream.send(jsonPart({ ...(await send(view)), version: request.version }));
    } finally {
      await deleteSubvolumes([view]);
    }
  }
  const result = await send(layout.path);
  await alone(() => replicator.poll(true));
  const isUnchanged =
    status.activeEpoch === request.epoch && status.state.version === request.version;
  await stream.send(jsonPart({ ...result, version: isUnchanged ? request.version : null }));
}
