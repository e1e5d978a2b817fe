/** Verifies backups by starting their projects on them, on request and on a schedule. */
import type { Storage } from '../../../crdt/objects.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { lastBackupOf } from '../../backups/service.ts';
import type { HostAnswer } from '../answers.ts';
import { liveForks, verificationName, verificationOf } from '../service.ts';
import type { Forks } from './forks.ts';
import { startFork, type StartRequest } from './start.ts';

const retryMs = 3_600_000;

/** Records the result, unless the caller has canceled the attempt or wants to try another host. */
export async function verifyBackup(
  forks: Forks,
  storage: Storage,
  request: StartRequest,
  isLastHost: boolean,
): Promise<HostAnswer> {
  const answer = await startFork(forks, request).catch((error: unknown): HostAnswer => {
    request.signal.throwIfAborted();
    return { fork: null, error: reasonOf(error), output: [], notes: [] };
  });
  const { fork, obstacle, output } = answer;
  // A result for an older backup must not clear or raise the alert about the latest one.
  if (request.backup !== 'latest' || (obstacle !== undefined && !isLastHost)) return answer;
  const cause =
    answer.error ?? obstacle ?? (fork === null ? 'it has no service that a fork can run' : null);
  const last = cause !== null && output.length > 0 ? ` (${output.slice(-3).join(' / ')})` : '';
  await forks.noteVerification(storage.id, {
    atMs: Math.round(forks.context.clock.wallMs()),
    backup: fork?.backup ?? null,
    error: cause && (cause + last).slice(0, 1_000),
  });
  return answer;
}

/** Verifies the backups that are due on this host, one after another. After a failure, the next backup is tried. */
export async function verifyDue(forks: Forks, signal: AbortSignal): Promise<void> {
  const { member, clock, log } = forks.context;
  const { node } = member;
  for (const [project, { verifyEveryMs, outgoing = false }] of node.envView().forkSettings ?? []) {
    const storage = node.envView().storage.get(project);
    if (verifyEveryMs === undefined || storage === undefined || !forks.context.isSynced()) continue;
    const nowMs = clock.wallMs();
    const [last, backup] = [verificationOf(node, storage), lastBackupOf(node, storage, nowMs)];
    const isRetry = last?.error != null && backup.atMs > last.atMs;
    const isDue =
      Math.abs(nowMs - (last?.atMs ?? 0)) >= Math.min(verifyEveryMs, isRetry ? retryMs : Infinity);
    const name = verificationName(project);
    if (!isDue || backup.atMs === 0 || backup.hosts[0]?.id !== node.self.host) continue;
    if (liveForks(node).some((one) => one.name === name)) continue;
    const info = {
      name,
      project,
      source: project,
      purpose: 'verification',
      subdomain: name,
      operator: '',
      expiresMs: null,
      isPublic: false,
      allowsOutgoing: outgoing,
      branch: null,
      commit: null,
    } as const;
    const progress = (text: string): void => log.debug('fork.verifying', { project, text });
    await verifyBackup(forks, storage, { info, backup: 'latest', signal, progress }, true);
  }
}
