/** Decides whether this host may go down for an update, and whether it is healthy afterward. */
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { type Baseline, healthReport, quorumBlocker, baselineOf } from '../../upgrade/service.ts';
import { soleCopyBlocker } from '../../block/service.ts';
import type { SystemUpdate } from '../records.ts';
import { selfHost } from '../../../daemon/member/self.ts';
import {
  formatRemaining,
  isHeldUp,
  remainingInstances,
} from '../../../daemon/health/state/remaining-instances.ts';
import { formatNextWindow } from '../../../daemon/plan/schedule/windows.ts';
import { zoneOffset } from '../../../daemon/base/time-zones.ts';

export interface SystemBaseline extends Baseline {
  readonly failedChecks: readonly string[];
}

export class Readiness {
  readonly #context: HostContext;

  constructor(context: HostContext) {
    this.#context = context;
  }

  async baseline(): Promise<SystemBaseline> {
    const now = baselineOf(this.#context);
    // The loss of some other host during the trial is no reason to roll back.
    return {
      ...now,
      aliveHosts: Math.min(2, now.aliveHosts),
      failedChecks: (await this.#failedChecks()).map(({ name }) => name),
    };
  }

  /** Returns what is worse than before the update, or null. The self-test is slow, so it runs only on request. */
  async regression(before: SystemBaseline, runsSelfTest: boolean): Promise<string | null> {
    await this.#refresh();
    const report = healthReport(this.#context, before, 'the daemon');
    if (report !== 'ok') return report === 'daemon' ? 'it has not reached a quorum' : report;
    const failed = runsSelfTest
      ? (await this.#failedChecks()).find(({ name }) => !before.failedChecks.includes(name))
      : undefined;
    return failed ? `${failed.name}: ${failed.detail}` : null;
  }

  /** Returns why a reboot must wait, or null. */
  async blocker({ isNow }: SystemUpdate): Promise<string | null> {
    await this.#refresh();
    const opens = isNow
      ? null
      : formatNextWindow({}, this.#context.member.node.envView(), this.#time());
    if (opens !== null) return `the maintenance window opens ${opens}`;
    const { node } = this.#context.member;
    return baselineOf(this.#context).hasQuorum
      ? (soleCopyBlocker(node, selfHost(node)) ?? quorumBlocker(this.#context, Infinity))
      : 'no quorum';
  }

  /** Describes what still has to leave this host, or returns null. Instances that cannot move stop during the reboot. */
  remaining({ isNow }: SystemUpdate): string | null {
    const { node } = this.#context.member;
    const left = remainingInstances(node, selfHost(node), this.#time());
    const isPlanned =
      node.committedPlan()?.inputs.hosts.find(({ id }) => id === node.self.host)?.isDrained ===
      true;
    const moving = left.filter((one) => !isPlanned || (isHeldUp(one) ? !isNow : !one.stays));
    return moving.length === 0 ? null : formatRemaining(moving);
  }

  dataPaths(): readonly string[] {
    const { storage, services } = this.#context.member.node.envView();
    const bound = [...services.values()].flatMap(({ hostPaths = {} }) =>
      Object.values(hostPaths).map((one) => one.split(':')[0]!),
    );
    const directories = [...storage.values()].filter(({ driver }) => driver !== 'iscsi');
    // Monitoring agents mount whole system directories.
    return [...directories.map(({ path }) => path), ...bound].filter(
      (one) => !/^\/(etc|usr|var|var\/lib|tmp)?\/?$/.test(one),
    );
  }

  #time() {
    return { wallMs: this.#context.clock.wallMs(), offsetOf: zoneOffset };
  }

  /** The guard does not report changes that only depend on time. */
  async #refresh(): Promise<void> {
    const { link } = this.#context.leases;
    if (link.status() !== null) await link.look(this.#context.timers.timeout(5_000));
  }

  async #failedChecks() {
    return (await this.#context.selfTest()).checks.filter(({ result }) => result === 'fail');
  }
}
