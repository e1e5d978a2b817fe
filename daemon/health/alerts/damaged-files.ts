/** Reports the damaged state files that were renamed, until they are deleted, and those that block a periodic task. */
import { existsSync } from 'node:fs';
import type { Symptom } from '../problem.ts';
import type { PluginError } from '../../../plugins/api.ts';

export class DamagedFiles {
  readonly #consequences = new Map<string, string>();
  readonly blockedTasks = new Map<object, unknown>();

  readonly report = (copy: string, consequence: string): void => {
    this.#consequences.set(copy, consequence);
  };

  faults(): readonly Symptom[] {
    const refused = [...this.blockedTasks.values()].map((error) => {
      const { name, reason, todo } = (error as PluginError).details;
      return { subject: String(name), text: String(reason), todo: String(todo) };
    });
    return [...this.#consequences]
      .filter(([copy]) => existsSync(copy))
      .map(([copy, consequence]) => ({
        subject: copy,
        text: `the state file ${copy} is damaged: ${consequence}`,
        todo: 'check the disk of that host, then delete the file',
      }))
      .concat(refused);
  }
}
