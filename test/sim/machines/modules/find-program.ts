/** Finds the programs of a simulated machine, which are not files and have no versions. */
import type { FoundProgram } from '../../../../plugins/shared/find-program.ts';
import { programs } from '../programs.ts';

export function findProgram(program: string): Promise<FoundProgram | null> {
  return Promise.resolve(
    Object.hasOwn(programs, program) ? { version: null, hasFailed: false } : null,
  );
}
