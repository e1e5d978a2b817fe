/** Implements `trellis account add`. Keys are checked here first, so that a private key is never sent anywhere. */
import { decodeFile } from '../../../crdt/file/file-text.ts';
import { formatKey, parseKeys } from '../schema/keys.ts';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import { callOperation, printAnswer, readNamed, type Run } from '../../../daemon/sdk/cli.ts';

export async function run(run: Run): Promise<number> {
  const { file, keys: typed = [], ...params } = run.params;
  const keys = [
    ...(typed as readonly string[]).map((text) => checked('--key', text)),
    ...(typeof file === 'string' ? [await keysInFile(run, file)] : []),
  ];
  printAnswer(run, await callOperation(run, { ...params, keys }));
  return 0;
}

async function keysInFile({ terminal }: Run, file: string): Promise<string> {
  // People often put the key itself where the file name belongs.
  if (/AAAA[A-Z\d]|PRIVATE KEY/.test(file)) return checked('the key', file);
  const decoded = decodeFile(file === '-' ? await terminal.readInput() : readNamed(file));
  const source = file === '-' ? 'standard input' : file;
  if ('text' in decoded) return checked(source, decoded.text);
  throw new ClusterError('INVALID', { reason: `${source} is not a text file: use a .pub file` });
}

function checked(source: string, text: string): string {
  const parsed = parseKeys(text);
  if ('keys' in parsed && parsed.keys.length > 0) return parsed.keys.map(formatKey).join('\n');
  const fault = 'fault' in parsed ? parsed.fault : 'contains no key';
  throw new ClusterError('INVALID', { reason: `${source} ${fault}` });
}
