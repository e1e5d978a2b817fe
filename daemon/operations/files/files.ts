/** Operations about files. */
import type { Operation } from '../operation.ts';
import type { HostTools } from '../tools.ts';

export function filesOperations(_tools: HostTools): readonly Operation[] {
  return [];
}
