/**
 * Adds or removes one TXT value through a DNS provider's API. Each change reads the records first, because an
 * interrupted order may have left the same value behind, and providers reject duplicates.
 */
import { domainToUnicode } from 'node:url';
import { z } from 'zod';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { Timers } from '../../timers.ts';
import type { ApiCredentials } from './dns-credentials.ts';
import { parentDomains, type DnsRecord } from './dns-hook.ts';

export const ttlSeconds = 60;

export interface RecordChange extends DnsRecord {
  readonly action: 'add' | 'remove';
  readonly timers: Timers;
  readonly signal: AbortSignal;
}

/** Returns the parsed response, or null if it is empty or a GET request finds nothing. */
type Call = (method: string, path: string, body?: object) => Promise<unknown>;

interface Api {
  readonly url: string;
  findZone(call: Call, name: string): Promise<string | undefined>;
  change(call: Call, zone: string, change: RecordChange, relativeName: string): Promise<void>;
}

const identified = z.object({ id: z.union([z.number(), z.string().regex(/^\w+$/)]) });

const cloudflare: Api = {
  url: 'https://api.cloudflare.com/client/v4',
  async findZone(call, name) {
    const found = await call('GET', `/zones?name=${domainToUnicode(name)}`);
    const [zone] = z.object({ result: identified.array() }).parse(found).result;
    return zone && `/zones/${zone.id}`;
  },
  async change(call, zone, { action, name, value }) {
    const path = `${zone}/dns_records`;
    const list = z.object({ result: identified.extend({ content: z.string() }).array() });
    const { result } = list.parse(await call('GET', `${path}?type=TXT&name=${name}&per_page=200`));
    const own = result.find(({ content }) => content.replaceAll('"', '') === value);
    if (action === 'remove' && own) await call('DELETE', `${path}/${own.id}`);
    if (action === 'add' && !own)
      await call('POST', path, { type: 'TXT', name, content: `"${value}"`, ttl: ttlSeconds });
  },
};

const digitalOcean: Api = {
  url: 'https://api.digitalocean.com/v2',
  async findZone(call, name) {
    const zone = z.object({ domain: z.object({}) }).nullable();
    return zone.parse(await call('GET', `/domains/${name}`)) ? `/domains/${name}` : undefined;
  },
  async change(call, zone, { action, name, value }, relativeName) {
    const path = `${zone}/records`;
    const list = z.object({ domain_records: identified.extend({ data: z.string() }).array() });
    const found = list.parse(await call('GET', `${path}?type=TXT&name=${name}&per_page=200`));
    const own = found.domain_records.find(({ data }) => data === value);
    if (action === 'remove' && own) await call('DELETE', `${path}/${own.id}`);
    if (action === 'add' && !own)
      await call('POST', path, { type: 'TXT', name: relativeName, data: value, ttl: ttlSeconds });
  },
};

const hetzner: Api = {
  url: 'https://api.hetzner.cloud/v1',
  async findZone(call, name) {
    const found = await call('GET', `/zones?name=${name}`);
    const [zone] = z.object({ zones: identified.array() }).parse(found).zones;
    return zone && `/zones/${zone.id}`;
  },
  async change(call, zone, { action, value, timers, signal }, relativeName) {
    const [path, quoted] = [`${zone}/rrsets/${relativeName}/TXT`, `"${value}"`];
    const set = z.object({ rrset: z.object({ records: z.object({ value: z.string() }).array() }) });
    const found = set.nullable().parse(await call('GET', path));
    const exists = found?.rrset.records.some((one) => one.value === quoted) ?? false;
    if (exists === (action === 'add')) return;
    // Hetzner rejects a TTL that differs from that of the existing values.
    const body = { records: [{ value: quoted }], ...(found === null && { ttl: ttlSeconds }) };
    const progress = z.object({ action: identified.extend({ status: z.string() }).loose() });
    let task = progress.parse(await call('POST', `${path}/actions/${action}_records`, body)).action;
    while (task.status === 'running') {
      await timers.sleep(1_000, signal);
      task = progress.parse(await call('GET', `/actions/${task.id}`)).action;
    }
    if (task.status !== 'success') throw new Error(messageIn(JSON.stringify(task)));
  },
};

const apis = { Cloudflare: cloudflare, DigitalOcean: digitalOcean, Hetzner: hetzner };

export async function changeByApi(
  { provider, token, zoneToken }: ApiCredentials,
  change: RecordChange,
  url = apis[provider].url,
): Promise<void> {
  const [api, { name, signal }] = [apis[provider], change];
  for (const domain of parentDomains(name)) {
    const zone = await api.findZone(client(url, zoneToken, signal), domain);
    const relativeName = name.slice(0, -domain.length - 1);
    if (zone) return await api.change(client(url, token, signal), zone, change, relativeName);
  }
  throw new Error('no zone contains this name; check that the token has access to the zone');
}

function client(url: string, token: string, signal: AbortSignal): Call {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  return async (method, path, body) => {
    const request = { method, headers, signal, ...(body && { body: JSON.stringify(body) }) };
    const response = await fetch(url + path, { ...request, redirect: 'error' }).catch((error) => {
      throw new Error(`${url} is unreachable: ${reasonOf((error as Error).cause ?? error)}`);
    });
    const [text, { ok, status }] = [await response.text(), response];
    if (ok) return JSON.parse(text || 'null') as unknown;
    if (method === 'GET' && status === 404) return null;
    // Cloudflare reports a malformed token with status 400 and code 6003.
    const isDenied = status === 401 || status === 403 || /"code":\s*6003\b/.test(text);
    const cause = isDenied ? 'the token is invalid or may not edit DNS records: ' : '';
    throw new Error(`${cause}${messageIn(text)} (HTTP ${status})`);
  };
}

function messageIn(json: string): string {
  return /"message":\s*"((?:[^"\\]|\\.)*)"/.exec(json)?.[1] ?? 'the request failed';
}
