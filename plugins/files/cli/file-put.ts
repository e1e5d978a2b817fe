/**
 * Implements `trellis file put NAME FILE`. A small text file is sent within the request, and any other file is uploaded
 * separately first.
 */
import { namedBytesMax, packed, readNamed } from '../../../daemon/compose/named-files.ts';
import { invalid } from '../../../daemon/errors.ts';
import { plainText } from '../../../daemon/cli/plain-text.ts';
import { show, callOperation } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/cli/spec.ts';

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
  show(run, await callOperation(run, { ...params, ...content.body }));
  return 0;
}
