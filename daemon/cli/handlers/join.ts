/**
 * Implements `trellis join`. The invitation code is never a command-line argument, because other users of the machine
 * could read it.
 */
import { readTextFile, readSecretInput } from '../passphrase.ts';
import type { Run } from '../../commands/spec.ts';
import { joinedCluster } from '../../commands/views/cluster.ts';
import { callOperation, printAnswer } from '../show.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { usageError } from '../../commands/lookup.ts';

interface Ticket {
  readonly code: string;
  readonly peers?: readonly string[];
  readonly caPem?: string;
}

export async function run(run: Run): Promise<void> {
  const { codeFile, caFile, ...params } = run.params;
  const ticket = parseTicket(await readCode(run, codeFile));
  const ca = typeof caFile === 'string' ? { caPem: readTextFile(caFile) } : {};
  printAnswer(run, await callOperation(run, { ...ticket, ...params, ...ca }), joinedCluster);
}

/**
 * Reads the invitation code. TRELLIS_CODE takes precedence over standard input, which may be a pipe that is never
 * closed.
 */
async function readCode(run: Run, file: unknown): Promise<string> {
  const fromEnvironment = typeof file === 'string' ? '' : run.terminal.env['TRELLIS_CODE'];
  delete process.env['TRELLIS_CODE'];
  const code = fromEnvironment || (await readSecretInput(run, file, 'Invitation code: '));
  if (code.trim() !== '') return code.trim();
  const reason =
    'an invitation code is required: provide it with --code-file, TRELLIS_CODE or standard input';
  throw usageError(reason, 'join');
}

/**
 * The invitation that `trellis join` accepts: a bare code, the output of `trellis invite --json`, or the join command
 * that `trellis invite` prints. The last two also include the peer addresses and the cluster's CA certificate.
 */
export function parseTicket(text: string): Ticket {
  const trimmed = text.trim();
  return (
    fromJson(trimmed) ?? fromLine(trimmed) ?? { code: trimmed.split('\n', 1)[0]?.trim() ?? '' }
  );
}

function fromJson(text: string): Ticket | null {
  if (!text.startsWith('{')) return null;
  const value = jsonOrNull(text) as { code?: unknown; peers?: unknown; caPem?: unknown } | null;
  if (typeof value?.code !== 'string') return null;
  return {
    code: value.code,
    ...(Array.isArray(value.peers) ? { peers: value.peers.map(String) } : {}),
    ...(typeof value.caPem === 'string' ? { caPem: value.caPem } : {}),
  };
}

const begin = '-----BEGIN CERTIFICATE-----';
const end = '-----END CERTIFICATE-----';

/** Parses the join command printed by `trellis invite`: `(c=CODE; for p in PEERS; do … 'BEGIN' BASE64 … 'END' …)`. */
function fromLine(text: string): Ticket | null {
  const code = /\bc=([0-9a-z-]+);/.exec(text)?.[1];
  const peers = /\bfor p in ([^;]+);/.exec(text)?.[1];
  const body = new RegExp(`'${begin}' ([A-Za-z0-9+/=\\s]+) '${end}'`).exec(text)?.[1];
  if (code === undefined || peers === undefined || body === undefined) return null;
  return {
    code,
    peers: peers
      .trim()
      .split(/\s+/)
      .map((peer) => peer.replaceAll(/['"]/g, '')),
    caPem: [begin, ...body.trim().split(/\s+/), end, ''].join('\n'),
  };
}
