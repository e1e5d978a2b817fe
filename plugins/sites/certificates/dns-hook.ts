/** Support for ACME DNS challenges. A hook program supplied by the operator creates and removes the DNS record. */
import { Resolver } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { Masker } from '../../shared/masker.ts';
import { parseHookVariables } from '../service.ts';
import { runTool } from '../../shared/tools.ts';
import type { Timers } from '../../timers.ts';

const hookMsMax = 300_000;
/**
 * The maximum wait for the DNS record to become visible. Local resolvers may cache its absence for longer, but the
 * certificate authority queries the authoritative servers.
 */
const propagationMsMax = 60_000;
const pollMs = 1_000;

export interface DnsRecord {
  readonly name: string;
  readonly value: string;
}

export interface DnsHook {
  readonly path: string;
  readonly variables: Readonly<Record<string, string>>;
}

/** Returns the variables in the secret that `acme.dnsSecret` names, or why the hook cannot run yet. */
export function hookVariables(
  name: string | undefined,
  source: Pick<SecretSource, 'credential'>,
): ReturnType<typeof parseHookVariables> {
  if (name === undefined) return { variables: {} };
  const secret = source.credential(name);
  if (secret?.text === null)
    return { fault: `the DNS hook is waiting for secret ${name}: run \`trellis secret vault\`` };
  const parsed = secret === null ? { fault: 'it has no value' } : parseHookVariables(secret.text);
  if (!('fault' in parsed)) return parsed;
  return {
    fault: `the DNS hook cannot use secret ${name}, because ${parsed.fault}; run \`trellis secret put ${name} FILE\``,
  };
}

/** Runs the DNS hook. If it fails, throws an error with the last line of its output. */
export async function runHook(
  { path: hook, variables }: DnsHook,
  step: 'present' | 'cleanup',
  { name, value }: DnsRecord,
  signal?: AbortSignal,
): Promise<void> {
  await assertProtected(hook);
  const limits = { env: variables, timeoutMs: hookMsMax, charsMax: 1 << 20 };
  const options = { ...limits, ...(signal && { signal }) };
  const { code, stderr, stdout, isMissing } = await runTool(hook, [step, name, value], options);
  if (code === 0) return;
  const output = new Masker(Object.values(variables)).mask(stderr.trim() || stdout.trim());
  const lastLine = output.split('\n').at(-1)?.slice(0, 200) ?? '';
  const how = isMissing
    ? 'was not found'
    : code === null
      ? 'did not finish'
      : `exited with code ${code}`;
  throw new Error(`\`${hook} ${step}\` ${how}: ${lastLine}`);
}

/**
 * Verifies that only root can replace the DNS hook program, and that containers cannot mount its directory. This
 * matters because the hook runs as root.
 */
async function assertProtected(hook: string): Promise<void> {
  const real = await resolveLinks(hook);
  const todo = 'install it as root in /usr/local/bin';
  if (!needsAdmin(hook) || !needsAdmin(real))
    throw new Error(`the DNS hook ${hook} is in a directory that containers can mount; ${todo}`);
  // A missing hook is reported later, when starting it fails.
  if (!existsSync(real)) return;
  for (let path = real; path !== '/'; path = dirname(path)) {
    const { uid, mode } = await stat(path);
    const isWritable = (mode & 0o002) !== 0 && (mode & 0o1000) === 0;
    if (uid !== 0 || isWritable)
      throw new Error(
        `refusing to run the DNS hook because ${path} is writable by users other than root; ${todo}`,
      );
  }
}

/** Waits until the DNS record is visible. On timeout it resolves instead of throwing. */
export async function waitForRecord(
  { name, value }: DnsRecord,
  timers: Timers,
  signal: AbortSignal,
): Promise<void> {
  await timers.poll({ everyMs: pollMs, timeoutMs: propagationMsMax, signal }, async () => {
    const resolver = new Resolver({ timeout: pollMs, tries: 1 });
    const records = await resolver.resolveTxt(name).catch(() => []);
    return records.some((parts) => parts.join('') === value);
  });
}
