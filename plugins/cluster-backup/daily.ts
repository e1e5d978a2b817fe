/**
 * Makes the daily backups. Each vault host writes its own copies, so they need neither a quorum nor a transfer. The
 * first vault host that can do so also delivers one to the command, and the first that has a repository delivers to
 * that. In a network partition, both sides may deliver, which is harmless.
 */
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginKey } from '../api.ts';
import { backupsKey } from '../backups/service.ts';
import { vaultKey } from '../secrets/service.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import type { BackupAnswer } from './answers.ts';
import type { BackupOptions } from './create.ts';
import { dayMs, externalTargets, factSchema, factsOf, isDaily, ownTargets } from './status.ts';
import { latestAttempt, ownCopies, repositoryPrefix, clusterBackupTopic } from './status.ts';
import type { Attempt, BackupFact } from './status.ts';
import { isOnline } from '../../crdt/model.ts';
import { defineState, StateFile } from '../../daemon/system/state.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { isoTime } from '../../daemon/base/format-time.ts';

export const clusterBackupsKey: PluginKey<ClusterBackups> = 'cluster-backups';

const copiesMax = 7;
const checkMs = 5_000;
const retryMs = { min: 5_000, max: 3_600_000 };
const stepMsMax = 600_000;
const outputCharsMax = 64 << 10;

/** Without the file, the next start of the daemon only repeats the backup. */
const statusState = defineState({
  name: 'status.json',
  shape: factSchema,
  empty: { v: 1, attempts: [], files: [] },
  ifDamaged: 'recompute',
});

/** A failed backup is retried after as long as it has been failing, which doubles the delay. */
export function isDue(attempt: Attempt | undefined, nowMs: number): boolean {
  if (attempt === undefined) return true;
  const { triedMs, failure } = attempt;
  const failingMs = triedMs - (failure?.sinceMs ?? 0);
  const delayMs = failure ? Math.min(retryMs.max, Math.max(retryMs.min, failingMs)) : dayMs;
  // The clock may have been set back.
  return Math.abs(nowMs - triedMs) >= delayMs;
}

export class ClusterBackups {
  readonly #context: HostContext;
  /** It is outside the plugin's directory, so that `trellis leave` keeps the backups. */
  readonly #dir: string;
  readonly #stateFile: StateFile<BackupFact>;
  #fact: BackupFact = statusState.empty;
  #stopListening: (() => void) | null = null;
  #stopTimer: (() => void) | null = null;
  #running: Promise<unknown> | null = null;

  constructor(context: HostContext) {
    this.#context = context;
    this.#dir = join(context.store.stateDir, 'cluster-backups');
    const stateDir = join(context.store.stateDir, 'plugins', clusterBackupTopic);
    this.#stateFile = new StateFile(statusState, { stateDir });
  }

  start(): void {
    const { member, timers } = this.#context;
    this.#fact = this.#stateFile.now;
    if (this.#fact !== statusState.empty) member.node.publishFact(clusterBackupTopic, this.#fact);
    const updateTimer = (): void => {
      if (isDaily(member.node)) this.#stopTimer ??= timers.every(checkMs, () => this.#check());
      else this.#stopTimer = this.#stopTimer?.() ?? null;
    };
    this.#stopListening = member.node.onChange(timers.listener(updateTimer));
    updateTimer();
  }

  stop(): void {
    this.#stopListening?.();
  }

  async create(options: BackupOptions, signal: AbortSignal): Promise<BackupAnswer> {
    const { createBackup } = await import('./create.ts');
    return await createBackup(this.#context, options, signal);
  }

  /** Writes today's copy and delivers it to `targets`. Never rejects: the result has the failures. */
  async run(targets: readonly string[]): Promise<BackupFact> {
    while (this.#running !== null) await this.#running;
    await (this.#running = this.#run(targets).finally(() => (this.#running = null)));
    return this.#fact;
  }

  async #check(): Promise<void> {
    const { node } = this.#context.member;
    const hosts = this.#context.isSynced() ? this.#context.find(vaultKey)!.hosts() : null;
    if (hosts === null || this.#running !== null || node.exclusion() !== null) return;
    const own = latestAttempt([this.#fact], ownCopies);
    if (!hosts.some(({ id }) => id === node.self.host)) {
      const attempts = this.#fact.attempts.filter(({ target }) => target !== ownCopies);
      if (own !== undefined) await this.#save({ v: 1, attempts, files: [] });
      return;
    }
    const nowMs = this.#context.clock.wallMs();
    const facts = new Map(factsOf(node)).set(node.self.host, this.#fact);
    const deliverers = hosts.filter(
      (host) => isOnline(host) && !latestAttempt([facts.get(host.id)], ownCopies)?.failure,
    );
    // A cluster that was restored as a test must not replace the latest backup of its source.
    const isNew = nowMs - (node.envView().restoredAtMs ?? 0) < dayMs;
    const targets = (isNew ? [] : ownTargets(node, deliverers)).filter((target) =>
      isDue(latestAttempt(facts.values(), target), nowMs),
    );
    if (targets.length > 0 || isDue(own, nowMs)) await this.run(targets);
  }

  async #run(targets: readonly string[]): Promise<void> {
    const { member, clock } = this.#context;
    const prefix = `${member.node.clusterName}-${member.node.clusterId.slice(0, 8)}-`;
    // With one name per day, retries and manual runs do not displace the copies of earlier days.
    const file = join(this.#dir, `${prefix}${isoTime(clock.wallMs()).slice(0, 10)}.backup`);
    const isWritten = await this.#attempt(ownCopies, async (signal) => {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      const filesOf = (suffix: string): string[] =>
        readdirSync(this.#dir)
          .filter((name) => name.startsWith(prefix) && name.endsWith(suffix))
          .map((name) => join(this.#dir, name));
      for (const leftover of filesOf('.partial')) rmSync(leftover);
      await this.create({ file, images: false, isRotated: true }, signal);
      const others = filesOf('.backup').filter((one) => one !== file);
      const files = [file, ...others.toSorted().toReversed()];
      for (const old of files.splice(copiesMax)) rmSync(old);
      this.#fact = { ...this.#fact, files };
    });
    for (const target of isWritten ? targets : [])
      await this.#attempt(target, (signal) => this.#deliver(target, file, signal));
  }

  async #deliver(target: string, file: string, signal: AbortSignal): Promise<void> {
    const { node } = this.#context.member;
    const self = node.hosts().find(({ id }) => id === node.self.host)?.name;
    if (target.startsWith(repositoryPrefix)) {
      const [name, bytes] = [target.slice(repositoryPrefix.length), await readFile(file)];
      const backups = this.#context.find(backupsKey)!;
      return await backups.storeClusterBackup(name, bytes, signal).catch((cause: unknown) => {
        throw new Error(`on ${self}: ${reasonOf(cause)}`, { cause });
      });
    }
    const program = node.envView().backupCommand ?? '';
    const limits = { signal, timeoutMs: stepMsMax, charsMax: 16 << 20 };
    const { code, stderr } = await runTool(program, [file], limits);
    // The output often has credentials, so it belongs in neither the status nor the log.
    const output = join(dirname(this.#stateFile.path), 'command-output.txt');
    if (code === 0) return rmSync(output, { force: true });
    await writeFileAtomic(output, stderr.slice(-outputCharsMax), 0o600);
    const exit = code === 127 ? 'was not found' : `exited with code ${code}`;
    const how = code === null ? `failed (${stderr})` : exit;
    throw new Error(`${program} ${how} on ${self}; its error output is in ${output}`);
  }

  async #attempt(target: string, act: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    const { timers } = this.#context;
    const reason = await act(timers.timeout(stepMsMax, timers.stopped)).then(
      () => null,
      (error: unknown) => reasonOf(error).slice(0, 500),
    );
    if (timers.stopped.aborted) return false;
    const triedMs = this.#context.clock.wallMs();
    const last = latestAttempt([this.#fact], target);
    const sinceMs = last?.failure?.sinceMs ?? triedMs;
    const attempt =
      reason === null
        ? { target, triedMs, goodMs: triedMs }
        : { ...last, target, triedMs, failure: { sinceMs, reason } };
    const current = [ownCopies, ...externalTargets(this.#context.member.node)];
    const others = this.#fact.attempts.filter(
      (one) => one.target !== target && current.includes(one.target),
    );
    await this.#save({ ...this.#fact, attempts: [...others, attempt] });
    return reason === null;
  }

  async #save(fact: BackupFact): Promise<void> {
    this.#fact = fact;
    this.#context.member.node.publishFact(clusterBackupTopic, fact);
    await this.#stateFile
      .replace(fact)
      .catch((error: unknown) =>
        this.#context.log.warn('cluster-backup.not-saved', { reason: reasonOf(error) }),
      );
  }
}
