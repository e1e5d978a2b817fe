/**
 * Implements `trellis file put NAME FILE`. A small text file is sent within the request, and any other file is uploaded
 * separately first.
 */
import { invalid } from '../../../daemon/base/errors.ts';
import { namedBytesMax, packed, readNamed } from '../../../daemon/compose/named-files.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import { plainText } from '../../../daemon/commands/plain-text.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

export async function run(run: Run): Promise<number> {
  const { text: file, exact, ...params } = run.params;
  const name = String(file);
  const bytes = name === '-' ? await run.terminal.readInput(namedBytesMax) : readNamed(name);
  const content = packed(bytes, exact === true);
  if (params['as'] === 'template' && content.fault !== null)
    throw invalid(`template ${name}: ${content.fault}`);
  if (content.note !== null)
    run.terminal.note(
      plainText(`note: ${name} ${content.note}; use --exact to store it unmodified`),
    );
  if (params['dryRun'] !== true) await content.send(run);
  printAnswer(run, await callOperation(run, { ...params, ...content.body }));
  return 0;
}
