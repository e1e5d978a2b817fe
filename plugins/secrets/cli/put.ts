/** Implements `trellis secret put`. The value never appears on a command line, where other users could see it. */
import { ClusterError, invalid } from '../../../daemon/base/errors.ts';
import { cleanValue } from '../clean-value.ts';
import { assertValueSize } from '../input.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import { readNamed } from '../../../daemon/compose/named-files.ts';

export async function run(run: Run): Promise<number> {
  const { file, exact, ...params } = run.params;
  const given = await readValue(run, typeof file === 'string' ? file : '-');
  assertValueSize(given);
  const { value, changes, isPadded } =
    exact === true ? { value: given, changes: [], isPadded: false } : cleanValue(given);
  if (value.length === 0 && exact !== true)
    throw invalid('the value is empty; use --exact to store an empty value');
  if (changes.length > 0)
    run.terminal.note(`note: ${changes.join(' and ')}; use --exact to store the input unchanged`);
  if (isPadded) run.terminal.note('note: the value starts or ends with a space, which is kept');
  const secretValue = Buffer.from(value).toString('base64');
  printAnswer(run, await callOperation(run, { ...params, secretValue, encoding: 'base64' }));
  return 0;
}

async function readValue({ terminal, params }: Run, file: string): Promise<Buffer> {
  if (file === '-' && terminal.isInTty)
    return Buffer.from(await terminal.askSecret(`Value of ${String(params['name'])}: `));
  if (file === '-') return await terminal.readInput();
  try {
    return readNamed(file);
  } catch (error) {
    // Do not repeat the argument, because it may be the value itself.
    const reason =
      'FILE cannot be read; give the value in a file, on standard input or at the prompt, but not as an argument';
    throw new ClusterError('INVALID', { reason }, error);
  }
}
