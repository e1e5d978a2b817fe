/** Checks OpenSSH signatures with `ssh-keygen`. */
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { ClusterError } from '../../daemon/base/errors.ts';
import { checkVersion } from '../shared/installation.ts';
import { installCommand } from '../../daemon/system/packages.ts';
import { runTool, type ToolResult } from '../../daemon/system/tools.ts';
import { refuse, textOf, type Given } from './input.ts';

const todo = "an admin can add the publisher's key to the role's `signers`, or use --unsigned";

/** Throws if the signature does not match the package, or is missing although it is required. */
export async function checkSignature(given: Given): Promise<void> {
  if (given.content === '') refuse(given.name, 'the file is empty');
  if (given.signature === undefined) {
    if (given.content === undefined || given.unsigned) return;
    throw new ClusterError('CONFLICT', { reason: `${given.name}.sig is missing`, todo });
  }
  const { code, stderr } = await keygen(given, '', 'check-novalidate');
  if (code === 0) return;
  throw new ClusterError('CONFLICT', {
    reason: `the signature of ${given.name} is not valid (${stderr.split(/\r?\n/)[0]})`,
    todo: 'get both files again without changing their line endings or encoding, or sign with `ssh-keygen -Y sign -n trellis -f KEY FILE`',
  });
}

/** Returns the signer's name. Each line is tried separately, because ssh-keygen stops at the first that has the key. */
export async function signerFor(
  given: Given,
  role: string,
  lines: readonly string[],
): Promise<string> {
  let why = 'the key is not among its signers';
  for (const line of lines) {
    const found = await keygen(given, line, 'find-principals');
    const [signer = ''] = found.stdout.split('\n');
    const result = found.code === 0 ? await keygen(given, line, 'verify', '-I', signer) : found;
    if (result.code === 0) return signer;
    why = /^signers:1: (.+)/m.exec(result.stderr)?.[1] ?? why;
  }
  const reason = `role ${role} does not approve the signer of ${given.name}: ${why}`;
  throw new ClusterError('CONFLICT', { reason, todo });
}

async function keygen(given: Given, line: string, ...args: string[]): Promise<ToolResult> {
  await using work = await mkdtempDisposable(`${tmpdir()}/trellis-package-`);
  // Mail programs and editors add carriage returns and spaces, which ssh-keygen rejects.
  const armor = textOf(`${given.name}.sig`, given.signature).match(/\S(.*\S)?/g) ?? [];
  await writeFile(`${work.path}/sig`, `${armor.join('\n')}\n`);
  await writeFile(`${work.path}/package`, given.content ?? '', 'base64');
  await writeFile(`${work.path}/signers`, `${line}\n`);
  const script = 'cd "$0" && TZ=UTC exec ssh-keygen -Y "$@" -n trellis -f signers -s sig <package';
  const result = await runTool('sh', ['-c', script, work.path, ...args]);
  // ssh-keygen does not print its version, but it comes with ssh.
  if (result.code !== 0) await checkVersion('ssh', ['8.2', 'the signatures of packages']);
  if (!result.isMissing) return result;
  throw new ClusterError('TOOL_MISSING', { tool: 'ssh-keygen', how: installCommand(['ssh']) });
}
