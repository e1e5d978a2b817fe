/**
 * Checks feature levels (versions of the configuration features) before a configuration change. The change is rejected
 * if the environment requires a newer release than this host runs, or if the change uses a feature that the environment
 * has not enabled yet.
 */
import { firstLevel, levelOf, levelOfPuts, levelPointer } from '../../crdt/levels.ts';
import type { LeafPut, LeafReader } from '../../crdt/document/leaves.ts';
import { ClusterError } from '../base/errors.ts';
import type { Documents } from './documents.ts';

export interface LevelContext {
  readonly env: string;
  /** The feature level that the environment requires. */
  readonly needs: number;
  /** The highest feature level that this host's release supports. */
  readonly knows: number;
}

/**
 * Rejects writes from a host below the environment's feature level, because it would omit or remove settings that it
 * does not understand.
 */
export function checkHostLevel({ env, needs, knows }: LevelContext): ClusterError | null {
  return needs <= knows ? null : new ClusterError('RELEASE_TOO_OLD', { env, needs, knows });
}

export function levelOfEnv(documents: Documents, env: string): number {
  return levelOf(documents.document(`env/${env}`).leaf('settings', levelPointer));
}

/**
 * Checks that the environment's feature level is high enough for a list of writes. If one of the writes raises the
 * level, the raised level is used.
 */
export function checkPutsLevel(
  puts: readonly LeafPut[],
  reader: LeafReader,
  question: LevelContext,
): ClusterError | null {
  const tooOld = checkHostLevel(question);
  if (tooOld !== null) return tooOld;
  const needed = levelOfPuts(puts, reader);
  if (needed === null) return null;
  const raised = puts.findLast(
    ({ object, pointer }) => object === 'settings' && pointer === levelPointer,
  );
  const level = Math.max(question.needs, levelOf(raised?.value ?? firstLevel));
  if (needed.level <= level) return null;
  const { field, level: needs } = needed;
  return new ClusterError('LEVEL_TOO_LOW', { field, needs, env: question.env, level });
}
