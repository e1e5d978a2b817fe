/** Reports the damaged state files that were renamed, until they are deleted. */
import { existsSync } from 'node:fs';
import type { Symptom } from '../../base/problem.ts';

export class DamagedFiles {
  readonly #consequences = new Map<string, string>();

  readonly report = (copy: string, consequence: string): void => {
    this.#consequences.set(copy, consequence);
  };

  faults(): readonly Symptom[] {
    return [...this.#consequences]
      .filter(([copy]) => existsSync(copy))
      .map(([copy, consequence]) => ({
        subject: copy,
        text: `the state file ${copy} is damaged: ${consequence}`,
        todo: 'check the disk of that host, then delete the file',
      }));
  }
}
