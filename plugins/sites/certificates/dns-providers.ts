/** Answers DNS challenges through a built-in provider. This module is loaded only when needed. */
import { Resolver } from 'node:dns/promises';
import { z } from 'zod';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { requireProgram } from '../../shared/installation.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import { runTool } from '../../../daemon/system/tools.ts';
import type { Timers } from '../../timers.ts';
import { changeByApi, ttlSeconds, type RecordChange } from './dns-apis.ts';
import type { DnsCredentials, TsigCredentials } from './dns-credentials.ts';
import { isVisible, parentDomains, type DnsRecord, type DnsSolver } from './dns-hook.ts';

const changeMsMax = 90_000;
const propagationMsMax = 120_000;
/** Names whose previous value the certificate authority may still cache. A domain and its wildcard share a name. */
const cachedNames = new Set<string>();

export function providerSolver(given: DnsCredentials, timers: Timers, url?: string): DnsSolver {
  const apply = async (action: RecordChange['action'], record: DnsRecord, abort?: AbortSignal) => {
    const isTsig = given.provider === 'RFC 2136';
    if (isTsig && action === 'add')
      await requireProgram({ program: 'nsupdate', purpose: 'update DNS records' });
    const change = { ...record, action, timers, signal: timers.timeout(changeMsMax, abort) };
    await (isTsig ? nsupdate(given, change) : changeByApi(given, change, url)).catch((error) => {
      const isMalformed = error instanceof z.ZodError || error instanceof SyntaxError;
      const masker = new Masker([given.token, isTsig ? '' : given.zoneToken]);
      const reason = isMalformed ? 'unexpected response' : masker.mask(reasonOf(error));
      const where = isTsig ? 'the name server' : given.provider;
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

/** nsupdate asks the server for the zone. The key is part of its input, so that no process list shows it. */
async function nsupdate(
  { host, port, key, token }: TsigCredentials,
  { action, name, value, signal }: RecordChange,
): Promise<void> {
  const update = `${action === 'add' ? 'add' : 'delete'} ${name}. ${ttlSeconds} TXT "${value}"`;
  const input = `server ${host} ${port}\nkey ${key} ${token}\nupdate ${update}\nsend\n`;
  const options = { input, signal, timeoutMs: changeMsMax };
  const { code, stderr, stdout } = await runTool('nsupdate', ['-v', '-t', '30'], options);
  if (code === 0) return;
  const output = (stderr.trim() || stdout.trim()).replaceAll(/^; /gm, '').replaceAll('\n', ', ');
  if (/BADSIG|BADKEY/.test(output))
    throw new Error(`the TSIG key's name, secret or algorithm is wrong (${output})`);
  if (/REFUSED|NOTAUTH|NOTZONE|SOA/.test(output))
    throw new Error(`no zone contains this name, or the key may not update it (${output})`);
  throw new Error(`nsupdate failed: ${output}`);
}

/** Returns the addresses of each authoritative server, because the certificate authority may ask any of them. */
async function nameServersOf(name: string): Promise<readonly (readonly string[])[]> {
  const resolver = new Resolver({ timeout: 2_000, tries: 1 });
  for (const domain of [name, ...parentDomains(name)]) {
    const hosts = await resolver.resolveNs(domain).catch(() => []);
    if (hosts.length > 0)
      return await Promise.all(hosts.map((host) => resolver.resolve4(host).catch(() => [])));
  }
  return [[]];
}
