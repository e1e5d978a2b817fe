/** Unpacks an archive that a host streams to the CLI. */
import { pipeline } from 'node:stream/promises';
import type { Run } from '../commands/spec.ts';
import { ClusterError } from '../base/errors.ts';
import { startProgram } from '../system/start-program.ts';
import { formatBytes } from '../base/sizes.ts';

const progressIntervalMs = 2_000;

export async function extractArchive(
  archive: AsyncIterable<Buffer>,
  directory: string,
): Promise<void> {
  // Services chose these files, so do not let them become setuid programs of this machine's users.
  const asCaller = ['--no-same-owner', '--no-same-permissions'];
  // Without `--ignore-zeros`, tar exits before the host has confirmed that the archive is complete.
  const args = ['-x', ...asCaller, '--ignore-zeros', '-f', '-'];
  const tar = startProgram('tar', args, { cwd: directory, stdio: ['pipe', 'ignore', 'pipe'] });
  const [sent] = await Promise.allSettled([pipeline(archive, tar.child.stdin)]);
  const { code, stderr } = await tar.ended;
  if (sent.status === 'rejected' && sent.reason instanceof ClusterError) throw sent.reason;
  if (code !== 0) throw new Error(stderr.split('\n')[0]);
  if (sent.status === 'rejected') throw sent.reason;
}

export async function* withProgress(
  { terminal }: Run,
  chunks: AsyncIterable<Buffer>,
): AsyncIterable<Buffer> {
  let [bytes, shownMs] = [0, performance.now()];
  for await (const chunk of chunks) {
    yield chunk;
    bytes += chunk.length;
    if (performance.now() < shownMs + progressIntervalMs) continue;
    shownMs = performance.now();
    terminal.note(terminal.style.dim(`copied ${formatBytes(bytes)}`));
  }
}
