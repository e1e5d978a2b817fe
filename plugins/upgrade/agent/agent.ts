/** Carries out this host's part of an upgrade, and publishes its build and its progress. */
import { z } from 'zod';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Hash } from '../../../crdt/ids.ts';
import { isSwitching, upgradeTopic, type Step, stepShape } from '../builds.ts';
import { latestUpgrade, type Target, type Upgrade } from '../request.ts';
import { turnBlocker, upgradeStatus } from '../status.ts';
import {
  baselineOf,
  healthReport,
  quorumBlocker,
  runsThisBuild,
  baselineShape,
} from '../service.ts';
import { Installation } from './installation.ts';
import type { Timers } from '../../timers.ts';
import type { PluginContext } from '../../api.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import { runningBuild } from '../../../daemon/base/running-build.ts';

const pollMs = 200;

export const stepState = defineState({
  name: 'step.json',
  shape: z
    .object({ step: stepShape.nullable(), baseline: baselineShape.optional() })
    .refine(({ step, baseline }) => !isSwitching(step) || baseline !== undefined),
  empty: { step: null },
  ifDamaged: { report: 'the host may repeat its last upgrade; check `trellis upgrade status`' },
});

export class UpgradeAgent {
  readonly #context: HostContext;
  readonly #timers: Timers;
  readonly #file;
  readonly #build = runningBuild();
  readonly #installation = new Installation(this.#build.home);
  readonly #unsubscribe: readonly (() => void)[];
  #step: Step | null;
  #guardPid: number | undefined;
  /** The last time at which it was not yet this host's turn. */
  #turnSinceMs = 0;
  /** Set while this host has something to do. An idle host has no timer. */
  #isScheduled = false;
  #abort = new AbortController();

  constructor(context: HostContext, own: PluginContext) {
    this.#context = context;
    this.#timers = own.timers;
    this.#file = new StateFile(stepState, own);
    this.#step = this.#file.now.step;
    const { member, leases } = context;
    this.#unsubscribe = [
      member.node.onChange(own.timers.listener(() => this.wake())),
      leases.link.onChange(
        own.timers.listener(() => {
          if (leases.link.status()?.pid !== this.#guardPid) this.#publish();
        }),
      ),
    ];
    this.#publish();
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#abort.abort();
  }

  async purge(): Promise<void> {
    this.stop();
    await this.#file.remove();
  }

  /** A reconcile follows the end of the startup wait, which no change of the node announces. */
  readonly onReconcile = (): void => this.wake();

  wake(): void {
    const { log } = this.#context;
    const pending = this.#pending();
    if (this.#step?.state === 'preparing' && pending?.id !== this.#step.request)
      this.#abort.abort();
    if (this.#isScheduled || (pending === null && !isSwitching(this.#step))) return;
    this.#isScheduled = true;
    this.#timers.after(pollMs, () => {
      this.#advance()
        .catch((error: unknown) => log.warn('upgrade.step-failed', { reason: reasonOf(error) }))
        .finally(() => {
          this.#isScheduled = false;
          this.#timers.run(() => this.wake());
        });
    });
  }

  /** Returns the upgrade in which this host still has to take its turn, or null. */
  #pending(): Upgrade | null {
    const { node } = this.#context.member;
    const upgrade = latestUpgrade(node);
    if (upgrade === null || !upgrade.targets.has(node.self.host)) return null;
    const step = this.#step;
    const hasEnded = step?.request === upgrade.id && ['done', 'failed'].includes(step.state);
    const isWanted = !hasEnded && this.#context.isSynced();
    return isWanted && upgradeStatus(node).state === 'running' ? upgrade : null;
  }

  async #advance(): Promise<void> {
    const { link } = this.#context.leases;
    // Refresh the cached status, because the guard does not report changes that only depend on time.
    if (link.status() !== null) await link.look(this.#timers.timeout(5_000));
    if (this.#timers.stopped.aborted) return;
    if (this.#step !== null && isSwitching(this.#step)) return await this.#followSwitch(this.#step);
    const upgrade = this.#pending();
    const target = upgrade?.targets.get(this.#context.member.node.self.host);
    if (upgrade === null || target === undefined) return;
    const isPrepared = this.#step?.request === upgrade.id && this.#step.state === 'waiting';
    const { id: request, atMs } = upgrade;
    const step: Step = { request, atMs, content: target.content, state: 'preparing', details: '' };
    const { signal } = (this.#abort = new AbortController());
    try {
      if (isPrepared) await this.#switchInTurn(upgrade, target, step);
      else await this.#prepare(target, step);
    } catch (error) {
      if (!signal.aborted) await this.#finish(step, reasonOf(error));
    }
  }

  async #prepare(target: Target, step: Step): Promise<void> {
    if (this.#isRunning(target.content)) return await this.#finish(step, null);
    if (!this.#installation.isService())
      throw new Error('Trellis is not installed from a bundle as a systemd service');
    this.#report(step);
    const { signal } = this.#abort;
    const download = (): Promise<string> =>
      this.#context.blobs.fetch(target.blob as Hash, { signal }).catch((error: unknown) => {
        const isMissing = error instanceof ClusterError && error.code === 'BLOB_UNAVAILABLE';
        const reason = isMissing ? 'no reachable host has it' : reasonOf(error);
        throw new Error(`the bundle could not be downloaded: ${reason}`, { cause: error });
      });
    await this.#installation.stage(target, target.blob === undefined ? null : download, signal);
    this.#turnSinceMs = this.#context.clock.monotonicMs();
    this.#report({ ...step, state: 'waiting' });
  }

  async #switchInTurn(upgrade: Upgrade, target: Target, step: Step): Promise<void> {
    const { node } = this.#context.member;
    const [early, nowMs] = [turnBlocker(node, upgrade), this.#context.clock.monotonicMs()];
    if (early !== null) this.#turnSinceMs = nowMs;
    const blocker = early ?? quorumBlocker(this.#context, nowMs - this.#turnSinceMs);
    if (blocker !== null) return this.#report({ ...step, state: 'waiting', details: blocker });
    const isFirst = upgrade.targets.keys().next().value === node.self.host;
    const observeMs = isFirst ? upgrade.observeMs : 0;
    const baseline = baselineOf(this.#context);
    await this.#installation.clearFailure();
    const switching: Step = { ...step, state: 'switching', details: 'restarting the daemon' };
    await this.#file.save({ step: switching, baseline });
    this.#report(switching);
    await this.#installation.startSwitch(target, observeMs, this.#abort.signal);
  }

  /** Runs in both builds: the new one reports its health, and whichever is left at the end reports the outcome. */
  async #followSwitch(step: Step): Promise<void> {
    const { member, leases, runDir } = this.#context;
    const isNew = this.#build.content === step.content;
    if (await this.#installation.hasSwitchEnded()) {
      const failure = await this.#installation.failure();
      if (failure !== null) return await this.#finish(step, `rolled back: ${failure}`);
      if (isNew && leases.link.status() === null) return;
      return await this.#finish(
        step,
        this.#isRunning(step.content) ? null : 'the switch was interrupted before it began',
      );
    }
    if (!isNew) return;
    // The host may still be switching for a request that a second run of the command has replaced.
    const canceled = member.node.envView().upgrade?.canceled;
    const isCanceled = [step.request, latestUpgrade(member.node)?.id].includes(canceled ?? '');
    const health = healthReport(this.#context, this.#file.now.baseline!);
    await writeFile(join(runDir, 'upgrade-health'), isCanceled ? 'cancel' : health);
    if (health === 'ok') this.#report({ ...step, state: 'observing', details: '' });
    else this.#report({ ...step, details: health === 'daemon' ? 'waiting for the guard' : health });
  }

  #isRunning(content: string): boolean {
    const guard = this.#context.leases.link.status();
    return this.#build.content === content && guard !== null && runsThisBuild(guard.pid);
  }

  async #finish(step: Step, failure: string | null): Promise<void> {
    const state = failure === null ? 'done' : 'failed';
    const ended: Step = { ...step, state, details: failure?.slice(0, 500) ?? '' };
    const { version } = this.#build;
    this.#context.member.node.emit({
      kind: `upgrade.${state}`,
      severity: failure === null ? 'info' : 'warn',
      text:
        failure === null ? `now running Trellis ${version}` : `upgrade failed: ${ended.details}`,
    });
    // Report first, because the cause of a failure may be a full disk.
    this.#report(ended);
    await this.#file.save({ step: ended });
  }

  #report(step: Step): void {
    if (JSON.stringify(step) === JSON.stringify(this.#step)) return;
    this.#step = step;
    this.#publish();
  }

  #publish(): void {
    if (this.#timers.stopped.aborted) return;
    const guard = this.#context.leases.link.status();
    const { home: _, ...build } = this.#build;
    const isService = this.#installation.isService();
    this.#guardPid = guard?.pid;
    const fact = {
      v: 1,
      ...build,
      isService,
      guard: guard?.version ?? null,
      isGuardCurrent: guard !== null && runsThisBuild(guard.pid),
      previous: isService ? this.#installation.previous() : null,
      step: this.#step,
    };
    this.#context.member.node.publishFact(upgradeTopic, fact);
  }
}
