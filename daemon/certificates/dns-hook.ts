/** Proofs by a DNS record, which a program of the operator's sets and removes. */
import { Resolver } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { needsAdmin } from '../../crdt/privileges/host-paths.ts';
import { launch } from '../../plugins/shared/launcher.ts';
import { resolveLinks } from '../../plugins/shared/resolve-links.ts';

const hookMsMax = 300_000;
/** Name servers here may remember for longer that there was no record; the authority asks those that have it. */
const spreadMsMax = 60_000;
const lookMs = 1_000;
const notFound = 127;

export interface DnsRecord {
  readonly name: string;
  readonly value: string;
}

/** Rejects with the last words of the program. */
export async function runHook(
  hook: string,
  step: 'present' | 'cleanup',
  { name, value }: DnsRecord,
  signal?: AbortSignal,
): Promise<void> {
  await assertProtected(hook);
  const limits = {
    timeoutMs: hookMsMax,
    charsMax: 1 << 20,
    ...(signal === undefined ? {} : { signal }),
  };
  const { code, stderr, stdout } = await launch(hook, [step, name, value], limits);
  if (code === 0) return;
  const said = (stderr.trim() || stdout.trim()).split('\n').at(-1)?.slice(0, 200) ?? '';
  const how =
    code === notFound ? 'is not there' : code === null ? 'did not end' : `ended with ${code}`;
  throw new Error(`\`${hook} ${step}\` ${how}: ${said}`);
}

/** The hook runs as root, so only root may be able to replace it, and no operator's container. */
async function assertProtected(hook: string): Promise<void> {
  const real = await resolveLinks(hook);
  const todo = 'install it as root in /usr/local/bin';
  if (!needsAdmin(hook) || !needsAdmin(real))
    throw new Error(`the DNS hook ${hook} is in a directory that containers can mount; ${todo}`);
  // A missing hook is reported when it is started.
  if (!existsSync(real)) return;
  for (let path = real; path !== '/'; path = dirname(path)) {
    const { uid, mode } = await stat(path);
    const isWritable = (mode & 0o002) !== 0 && (mode & 0o1000) === 0;
    if (uid !== 0 || isWritable)
      throw new Error(
        `users other than root can change ${path}, so the DNS hook is not run; ${todo}`,
      );
  }
}

/** Resolves also when the record is not seen in time. */
export async function untilSeen({ name, value }: DnsRecord, signal: AbortSignal): Promise<void> {
  for (const endMs = performance.now() + spreadMsMax; performance.now() < endMs;) {
    const resolver = new Resolver({ timeout: lookMs, tries: 1 });
    const records = await resolver.resolveTxt(name).catch(() => []);
    if (records.some((parts) => parts.join('') === value)) return;
    await pause(lookMs, undefined, { signal });
  }
}
