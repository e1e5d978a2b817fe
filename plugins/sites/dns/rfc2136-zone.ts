/** Reads a zone with queries to its name server, and changes it with nsupdate. */
import { lookup, Resolver } from 'node:dns/promises';
import { runTool } from '../../../daemon/system/tools.ts';
import type { TsigCredentials } from './credentials.ts';
import { UnreachableError } from './zone.ts';
import type { Attempt, RecordChange, Zone, ZoneRecord } from './zone.ts';

export const nsupdateProgram = { program: 'nsupdate', purpose: 'update DNS records' };
const updateMsMax = 90_000;

export function rfc2136Zone(server: TsigCredentials): Zone {
  return {
    async addresses(name, attempt) {
      const records = await queryAddresses(await resolverOf(server), name);
      // A response may come from a wildcard. Prerequisites of an update ignore wildcards.
      const isOwn =
        records.length > 0 && (await nsupdate(server, [`prereq yxdomain ${name}.`], attempt));
      return isOwn ? records : [];
    },
    async texts(name) {
      const found = await orNone((await resolverOf(server)).resolveTxt(name));
      return found.map((parts) => ({ name, type: 'TXT', value: parts.join(''), ttl: 0 }));
    },
    async apply(changes, attempt) {
      if (changes.length > 0) await nsupdate(server, changes.map(updateLine), attempt);
    },
  };
}

async function resolverOf({ host, port }: TsigCredentials): Promise<Resolver> {
  const { address, family } = await lookup(host, { order: 'ipv4first' });
  const resolver = new Resolver({ timeout: 1_500, tries: 2 });
  resolver.setServers([`${family === 6 ? `[${address}]` : address}:${port}`]);
  return resolver;
}

async function queryAddresses(resolver: Resolver, name: string): Promise<readonly ZoneRecord[]> {
  const [target] = await orNone(resolver.resolveCname(name));
  if (target !== undefined) return [{ name, type: 'CNAME', value: target, ttl: 0 }];
  const queries = [resolver.resolve4(name, { ttl: true }), resolver.resolve6(name, { ttl: true })];
  return (await Promise.all(queries.map(orNone))).flatMap((found, at) =>
    found.map(({ address: value, ttl }) => ({ name, type: at === 0 ? 'A' : 'AAAA', value, ttl })),
  );
}

function orNone<Answer>(query: Promise<Answer[]>): Promise<Answer[]> {
  return query.catch(({ code }: NodeJS.ErrnoException) => {
    if (code === 'ENOTFOUND' || code === 'ENODATA') return [];
    if (code === 'ETIMEOUT' || code === 'ECONNREFUSED')
      throw new UnreachableError(`the name server is unreachable (${code})`);
    throw new Error(`no zone contains this name, or the server refuses queries for it (${code})`);
  });
}

/** Adding a value again sets the TTL. A CNAME record's target is left out, because it is not validated. */
function updateLine({ action, record: { name, type, value, ttl } }: RecordChange): string {
  const data = type === 'TXT' ? `"${value}"` : type === 'CNAME' ? '' : value;
  return `update ${action === 'remove' ? 'delete' : 'add'} ${name}. ${ttl} ${type} ${data}`;
}

/**
 * Sends one atomic update, and returns false if it requires a name that does not exist. nsupdate asks the server for
 * the zone. The key is part of its input, so that no process list shows it.
 */
async function nsupdate(
  { host, port, key, token }: TsigCredentials,
  lines: readonly string[],
  { signal, assertHeld }: Attempt,
): Promise<boolean> {
  assertHeld?.();
  const input = `server ${host} ${port}\nkey ${key} ${token}\n${lines.join('\n')}\nsend\n`;
  const options = { input, signal, timeoutMs: updateMsMax };
  const { code, stderr, stdout } = await runTool('nsupdate', ['-v', '-t', '30'], options);
  if (code === 0) return true;
  const output = (stderr.trim() || stdout.trim()).replaceAll(/^; /gm, '').replaceAll('\n', ', ');
  if (lines[0]?.startsWith('prereq') === true && /NXDOMAIN/.test(output)) return false;
  if (/BADSIG|BADKEY/.test(output))
    throw new Error(`the TSIG key's name, secret or algorithm is wrong (${output})`);
  if (/REFUSED|NOTAUTH|NOTZONE|SOA/.test(output))
    throw new Error(`no zone contains this name, or the key may not update it (${output})`);
  throw new Error(`nsupdate failed: ${output}`);
}
