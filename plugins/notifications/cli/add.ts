/** Implements `trellis channel add`. The URL never appears on a command line, where other users could see it. */
import { decodeFile } from '../../../crdt/file/file-text.ts';
import { urlExamples, type ChannelType } from '../schema/channel-types.ts';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import { callOperation, printAnswer, type Run } from '../../../daemon/sdk/cli.ts';

export async function run(run: Run): Promise<number> {
  // Check the flags and permissions before asking for the URL.
  let answer = await callOperation<'channel/add'>(run, { ...run.params, dryRun: true });
  if (run.params['dryRun'] !== true)
    answer = await callOperation<'channel/add'>(run, {
      ...run.params,
      secretUrl: await readUrl(run),
    });
  printAnswer(run, answer);
  return answer.test?.deliveredBy === null ? 1 : 0;
}

async function readUrl({ terminal, params }: Run): Promise<string> {
  if (terminal.isInTty)
    return await terminal.askSecret(`URL (${urlExamples[params['type'] as ChannelType]}): `);
  const decoded = decodeFile(await terminal.readInput());
  if ('text' in decoded) return decoded.text;
  throw new ClusterError('INVALID', { reason: 'the URL is not UTF-8 text' });
}
