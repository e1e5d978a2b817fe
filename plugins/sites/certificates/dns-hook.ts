/** Support for ACME DNS challenges. The operator's hook program, or a built-in provider, creates and removes the DNS record. */
import { Resolver } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { resolveLinks } from '../../shared/resolve-links.ts';
import type { SecretSource } from '../../secrets-api.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import { parseHookVariables } from '../service.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import type { Timers } from '../../timers.ts';
import type { SiteSettings } from '../schema/site.ts';
import { parseDnsCredentials, type DnsCredentials } from '../dns/credentials.ts';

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

interface DnsHook {
  readonly path: string;
  readonly variables: Readonly<Record<string, string>>;
}

export interface DnsSolver {
  present(record: DnsRecord, signal: AbortSignal): Promise<void>;
  /** Waits until the record is visible. On timeout it resolves instead of throwing. */
  wait(record: DnsRecord, signal: AbortSignal): Promise<unknown>;
  cleanup(record: DnsRecord): Promise<void>;
}

export type DnsMethod = DnsHook | DnsCredentials | { readonly fault: string };

/** Returns the hook, or else the provider in the secret, or why the secret is unusable. Null if neither is set. */
export function dnsMethod(
  { acmeDnsHook: path, acmeDnsSecret: name }: SiteSettings,
  source: Pick<SecretSource, 'credential'>,
): DnsMethod | null {
  if (name === undefined) return path === undefined ? null : { path, variables: {} };
  const secret = source.credential(name);
  if (secret?.text === null)
    return { fault: `DNS validation is waiting for secret ${name}: run \`trellis secret vault\`` };
  const unusable = ({ fault }: { readonly fault: string }): DnsMethod => ({
    fault: `DNS validation cannot use secret ${name}, because ${fault}; run \`trellis secret put ${name} FILE\``,
  });
  const parsed = secret === null ? { fault: 'it has no value' } : parseHookVariables(secret.text);
  if ('fault' in parsed) return unusable(parsed);
  if (path !== undefined) return { path, ...parsed };
  const credentials = parseDnsCredentials(parsed.variables);
  if (!('fault' in credentials)) return credentials;
  const hint = credentials.isUnrecognized ? ', and there is no DNS hook' : '';
  return unusable({ fault: credentials.fault + hint });
}

export function hookSolver(hook: DnsHook, timers: Timers): DnsSolver {
  const polling = { everyMs: pollMs, timeoutMs: propagationMsMax };
  return {
    present: (record, signal) => runHook(hook, 'present', record, signal),
    wait: (record, signal) => timers.poll({ ...polling, signal }, () => isVisible(record, [])),
    cleanup: (record) => runHook(hook, 'cleanup', record),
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
  const options = { env: variables, timeoutMs: hookMsMax, charsMax: 1 << 20, signal };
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

/** Looks up the record at the given name servers, or at those of the host if the list is empty. */
export async function isVisible(record: DnsRecord, servers: readonly string[]): Promise<boolean> {
  const resolver = new Resolver({ timeout: pollMs, tries: 1 });
  if (servers.length > 0) resolver.setServers(servers);
  const records = await resolver.resolveTxt(record.name).catch(() => []);
  return records.some((parts) => parts.join('') === record.value);
}
