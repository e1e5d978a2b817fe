/** Proofs by a DNS record, which a program of the operator's sets and removes. */
import { Resolver } from 'node:dns/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { launch } from '../../plugins/shared/launcher.ts';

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

/** Resolves also when the record is not seen in time. */
export async function untilSeen({ name, value }: DnsRecord, signal: AbortSignal): Promise<void> {
  for (const endMs = performance.now() + spreadMsMax; performance.now() < endMs;) {
    const resolver = new Resolver({ timeout: lookMs, tries: 1 });
    const records = await resolver.resolveTxt(name).catch(() => []);
    if (records.some((parts) => parts.join('') === value)) return;
    await pause(lookMs, undefined, { signal });
  }
}
