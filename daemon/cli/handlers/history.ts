/**
 * Implements `trellis history [OBJECT]`. Two arguments are an object kind and a name. A single argument is a path
 * prefix, such as services/site/image.
 */
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const { object, ...params } = run.params;
  const text = Array.isArray(object) ? object.join(' ').trim() : '';
  const asked = text === '' ? {} : text.includes(' ') ? { object: text } : { path: text };
  printAnswer(run, await callOperation(run, { ...params, ...asked }));
}
