/** Creates environments at a lower feature level, as an earlier release did, if the cluster asks for that. */
import type { LeafPut } from '../../../../crdt/document/leaves.ts';
import * as real from '../../../../crdt/levels.ts';
import { current } from '../kernel.ts';

export function newEnvironmentPuts(level: number): readonly LeafPut[] {
  return real.newEnvironmentPuts(current().kernel.initialLevel ?? level);
}
