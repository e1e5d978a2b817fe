/** Implements `trellis export`, which prints the desired state as a file, or as one JSON value with `--json`. */
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const format = run.options.isJson ? 'json' : (run.params['format'] ?? 'yaml');
  const data = await callOperation(run, { ...run.params, format }, {});
  if (format === 'json') printAnswer(run, data);
  else run.terminal.out((data as { text: string }).text);
}
