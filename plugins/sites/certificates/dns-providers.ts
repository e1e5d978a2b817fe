/** Answers DNS challenges through a built-in provider. This module is loaded only when needed. */
import { Resolver } from 'node:dns/promises';
import { requireProgram } from '../../shared/installation.ts';
import type { Timers } from '../../timers.ts';
import { openApiZone } from '../dns/api-zones.ts';
import type { DnsCredentials } from '../dns/credentials.ts';
import { nsupdateProgram, rfc2136Zone } from '../dns/rfc2136-zone.ts';
import { describeFailure, enclosingDomains, type Attempt } from '../dns/zone.ts';
import { isVisible, type DnsRecord, type DnsSolver } from './dns-hook.ts';

type Action = 'add' | 'remove';

const ttlSeconds = 60;
const changeMsMax = 90_000;
const propagationMsMax = 120_000;
/** Names whose previous value the certificate authority may still cache. A domain and its wildcard share a name. */
const cachedNames = new Set<string>();

export function providerSolver(given: DnsCredentials, timers: Timers, url?: string): DnsSolver {
  const apply = async (action: Action, record: DnsRecord, abort?: AbortSignal) => {
    const isTsig = given.provider === 'RFC 2136';
    if (isTsig && action === 'add') await requireProgram(nsupdateProgram);
    const attempt = { timers, signal: timers.timeout(changeMsMax, abort) };
    await changeChallenge(given, action, record, attempt, url).catch((error) => {
      const where = isTsig ? 'the name server' : given.provider;
      const reason = describeFailure(error, given);
      throw new Error(`cannot ${action} TXT record ${record.name} at ${where}: ${reason}`);
    });
  };
  let isSubmitted = false;
  return {
    present: (record, signal) => apply('add', record, signal),
    async wait(record, signal) {
      const servers = await nameServersOf(record.name);
      await timers.poll({ everyMs: 2_000, timeoutMs: propagationMsMax, signal }, async () => {
        const visible = await Promise.all(servers.map((one) => isVisible(record, one)));
        return !visible.includes(false) && !cachedNames.has(record.name);
      });
      isSubmitted = true;
    },
    cleanup(record) {
      if (isSubmitted) {
        cachedNames.add(record.name);
        timers.after(ttlSeconds * 1_000, () => cachedNames.delete(record.name));
      }
      return apply('remove', record);
    },
  };
}

async function changeChallenge(
  given: DnsCredentials,
  action: Action,
  { name, value }: DnsRecord,
  attempt: Attempt,
  url?: string,
): Promise<void> {
  const record = { name, type: 'TXT', value, ttl: ttlSeconds };
  if (given.provider === 'RFC 2136')
    return await rfc2136Zone(given).apply([{ action, record }], attempt);
  // An interrupted order may have left the same value behind, and the APIs reject duplicates.
  const zone = await openApiZone(given, name, attempt, url);
  const own = (await zone.texts(name, attempt)).find((one) => one.value === value);
  if ((own === undefined) === (action === 'add'))
    await zone.apply([{ action, record: own ?? record }], attempt);
}

/** Returns the addresses of each authoritative server, because the certificate authority may ask any of them. */
async function nameServersOf(name: string): Promise<readonly (readonly string[])[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 1 });
  for (const domain of enclosingDomains(name)) {
    const hosts = await resolver.resolveNs(domain).catch(() => []);
    if (hosts.length > 0)
      return await Promise.all(hosts.map((host) => resolver.resolve4(host).catch(() => [])));
  }
  return [[]];
}
