/** Describes the status of a storage on one host, like `trellis storage ls`. */
import type { StorageCopyRow, StorageRow } from '../../operations/storage/storage-answers.ts';
import { duration } from '../data/duration.ts';
import { size } from '../data/size.ts';
import type { Tone } from '../parts/tone.ts';

export interface CopyWords {
  readonly tone: Tone;
  /** 'copy, 4 s behind'. */
  readonly text: string;
}

type Row = Pick<StorageRow, 'driver' | 'shared' | 'hosts'>;

/** Of a host that is dead, as it said it last. */
export function copyWords(row: Row, copy: StorageCopyRow): CopyWords {
  const { tone, text } = stateWords(row, copy);
  const many = copy.bytes > 0 ? `${text} · ${size(copy.bytes)}` : text;
  if (copy.isAlive) return { tone, text: many };
  const age = copy.ageMs === null ? '' : ` ${duration(copy.ageMs)} ago`;
  return { tone: 'unknown', text: `dead; said${age}: ${many}` };
}

function stateWords(row: Row, copy: StorageCopyRow): CopyWords {
  const { state, reason, hasFiles } = copy;
  if (state === 'unknown') return { tone: 'unknown', text: 'has not said what it has' };
  if (copy.progress !== undefined) return { tone: 'warn', text: copy.progress };
  if (state === 'failed') return { tone: 'bad', text: reason ?? 'cannot be copied' };
  if (reason !== null) return { tone: 'warn', text: reason };
  if (row.shared) return { tone: 'ok', text: 'the same directory on all hosts' };
  if (state === 'active') return { tone: 'ok', text: 'its files are here' };
  if (state === 'replica') return replicaWords(copy);
  if (hasFiles === true && row.driver === 'local')
    return { tone: 'idle', text: 'has other files, which are not used' };
  return { tone: 'idle', text: row.driver === 'local' ? 'has no files of it' : 'has no copy yet' };
}

function replicaWords({ lagMs, isInSync }: StorageCopyRow): CopyWords {
  const lag =
    lagMs === null
      ? 'nobody knows how old'
      : lagMs === 0
        ? 'complete'
        : `${duration(lagMs)} behind`;
  return isInSync
    ? { tone: 'ok', text: `copy, ${lag}` }
    : { tone: 'warn', text: `copy, ${lag}: may not take over` };
}

/** Returns why the storage cannot be initialized on a host, or undefined if it can. */
export function whyNotBegin({ driver, shared, hosts }: Row): string | undefined {
  if (shared) return 'All hosts share the same directory';
  const hasBegun = driver === 'sync' && hosts.some(({ epoch }) => epoch > 0);
  return hasBegun
    ? 'The storage is already initialized and replicated; hand over its lease instead'
    : undefined;
}
