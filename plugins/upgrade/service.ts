/** The health check of a new build or system, which compares the host with its condition before the switch. */
import { z } from 'zod';
import { readlinkSync } from 'node:fs';
import { knownLevel } from '../../crdt/levels.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import type { Parsed } from '../../crdt/shapes.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { unlessFailing } from '../../daemon/base/system-calls.ts';
import { hostNames } from '../../daemon/member/host-names.ts';

/** Later releases read this from disk, so it may only gain optional fields. */
export const baselineShape = z.object({
  aliveHosts: z.number(),
  /** The subjects of the host's problems. */
  faults: z.string().array(),
  hasQuorum: z.boolean(),
  canFence: z.boolean(),
});
export type Baseline = Parsed<typeof baselineShape>;

export function baselineOf(context: HostContext): Baseline {
  const guard = context.leases.link.status();
  const members = context.member.node.members();
  // A daemon that has just started assumes that the others are alive, so it must also have reached one.
  const isConnected = members.some((one) => !one.isSelf && one.isConnected);
  return {
    aliveHosts: isConnected ? members.filter(({ liveness }) => liveness === 'alive').length : 1,
    faults: context.faults().map(({ subject }) => subject),
    hasQuorum: guard?.hasQuorum === true,
    canFence: guard?.gateFault === null,
  };
}

/** Returns 'ok', 'daemon' if only the guard is not ready, or the daemon's problem. */
export function healthReport(
  context: HostContext,
  before: Baseline,
  daemon = 'the new daemon',
): string {
  const { node } = context.member;
  const now = baselineOf(context);
  const level = node.envView().needs ?? knownLevel;
  if (level > knownLevel) return `this release does not support feature level ${level}`;
  const isReady = node.fact(hostTopic, node.self.node)?.value.isReady === true;
  if (!isReady || !context.isSynced()) return `${daemon} has not become ready`;
  if (now.aliveHosts < before.aliveHosts)
    return `${daemon} sees ${now.aliveHosts} hosts online instead of ${before.aliveHosts}`;
  const fault = context.faults().find(({ subject }) => !before.faults.includes(subject));
  if (fault !== undefined) return fault.text;
  const guard = context.leases.link.status();
  const isGuardReady =
    guard !== null &&
    runsThisBuild(guard.pid) &&
    guard.silentMs === 0 &&
    (now.hasQuorum || !before.hasQuorum) &&
    (now.canFence || !before.canFence);
  return isGuardReady ? 'ok' : 'daemon';
}

/** Compares the programs, because two builds can have the same version. */
export function runsThisBuild(pid: number): boolean {
  // The process has just exited, or belongs to another user.
  return unlessFailing(() => readlinkSync(`/proc/${pid}/exe`) === process.execPath, false);
}

/**
 * Returns null if restarting this host's guard cannot cost the quorum, and otherwise the reason. That is empty until
 * every other voter has been heard within the last `turnMs`, since a voter that has just stopped still looks reachable.
 */
export function quorumBlocker({ leases, member }: HostContext, turnMs: number): string | null {
  const voters = leases.link.status()?.voters;
  if (voters === undefined) return 'the guard is not running; run `systemctl start trellis-guard`';
  const others = voters.filter(({ host }) => host !== member.node.self.host);
  if (others.length === voters.length) return null;
  const down = others.find(({ isReachable, isSilent }) => !isReachable || isSilent);
  if (down !== undefined) return `voter ${hostNames(member.node).get(down.host)} is down`;
  return others.every(({ lastHeardMs }) => (lastHeardMs ?? Infinity) < turnMs) ? null : '';
}
