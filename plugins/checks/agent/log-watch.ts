/** Counts the log lines that match a check, as this host writes them. */
import { formatDuration } from '../../../crdt/durations.ts';
import type { WrittenLine } from '../../logs/service.ts';
import type { HostCheck } from '../definitions.ts';
import { failed, passed, type Outcome } from './outcome.ts';

const quietMs = 3_600_000;
const defaultWithinMs = 300_000;

/** Empty drives and detached loop devices cause harmless I/O errors. A container at its memory limit has its own finding. */
const kernelErrors =
  /(?:I\/O|critical medium) error, dev (?!loop|sr\d|fd\d|nbd)|Disk failure on |EXT4-fs error|XFS \(\S{1,40}\): Corruption|(?<!cgroup )Out of memory: Kill/i;

export function matchesText({ log }: HostCheck, text: string): boolean {
  return log === undefined
    ? kernelErrors.test(text)
    : text.toLowerCase().includes(log.toLowerCase());
}

function isWatched({ service, logSource }: HostCheck, line: WrittenLine): boolean {
  if (service !== undefined) return line.service === service;
  // Only admins may read the output of tasks and checks, so a check must not reveal it.
  return `${line.source}/`.startsWith(`${logSource}/`) && !/^(task|check)\//.test(line.source);
}

export class LogWatch {
  /** The times of the latest matches, by the version and ID of each check. */
  readonly #times = new Map<string, { readonly version: number; readonly times: number[] }>();

  /** Returns whether the line triggers the check. While the check is failing, every match does. */
  add(check: HostCheck, line: WrittenLine, isFailing: boolean): boolean {
    if (!isWatched(check, line) || !matchesText(check, line.text)) return false;
    const { id, version, count = 1, withinMs = defaultWithinMs } = check;
    if (this.#times.get(id)?.version !== version) this.#times.set(id, { version, times: [] });
    const { times } = this.#times.get(id)!;
    if (times.push(line.atMs) > count) times.shift();
    return isFailing || (times.length === count && line.atMs - times[0]! <= withinMs);
  }
}

export function logOutcome(check: HostCheck, sinceMatchMs: number): Outcome {
  if (sinceMatchMs >= quietMs) return passed;
  const { log, service, logSource, count = 1, withinMs = defaultWithinMs } = check;
  const what = log === undefined ? 'a disk, RAID or out-of-memory error' : 'a matching line';
  const often = count === 1 ? '' : ` ${count} times within ${formatDuration(withinMs)}`;
  return { ...failed(`${service ?? logSource} logged ${what}${often}`), isCertain: true };
}
