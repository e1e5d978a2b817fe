/** Implements `trellis cert put`. The CLI reads the files itself, so a private key never appears on the command line. */
import { readFile, stat } from 'node:fs/promises';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import { callOperation, printAnswer } from '../../../daemon/cli/show.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

const fileBytesMax = 100_000;

export async function run(run: Run): Promise<number> {
  const files = await Promise.all((run.params['chain'] as readonly string[]).map(pemIn));
  printAnswer(run, await callOperation(run, { ...run.params, chain: files.join('\n') }));
  return 0;
}

async function pemIn(path: string): Promise<string> {
  const invalid = (words: string): ClusterError =>
    new ClusterError('INVALID', { reason: `${path} ${words}` });
  const about = await stat(path).catch((error: NodeJS.ErrnoException) => {
    throw invalid(
      error.code === 'ENOENT' ? 'does not exist' : `cannot be read: ${reasonOf(error)}`,
    );
  });
  if (about.isDirectory()) throw invalid('is a directory');
  if (about.size > fileBytesMax)
    throw invalid(`is larger than ${fileBytesMax} bytes, which is too large for a certificate`);
  const bytes = await readFile(path).catch((error: unknown) => {
    throw invalid(`cannot be read: ${reasonOf(error)}`);
  });
  // PEM is ASCII, so removing the zero bytes also decodes a UTF-16 file.
  const text = bytes.toString('latin1').replaceAll('\0', '');
  if (text.includes('-----BEGIN PKCS7'))
    throw invalid('is in PKCS #7 format; convert it with `openssl pkcs7 -print_certs`');
  if (text.includes('-----BEGIN ')) return text.replaceAll(/[^\t\n\r -~]/g, '');
  throw invalid(
    'is not in PEM format; convert it with `openssl x509 -inform der`, or `openssl pkcs12 -nodes` for a .pfx file',
  );
}
