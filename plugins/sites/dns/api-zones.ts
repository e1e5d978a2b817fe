/** Reads and changes a zone through the HTTP API of Cloudflare, DigitalOcean or Hetzner. */
import { domainToUnicode } from 'node:url';
import { z } from 'zod';
import { apiClient, messageIn, type Call } from './api-client.ts';
import type { ApiCredentials } from './credentials.ts';
import { enclosingDomains } from './zone.ts';
import type { Attempt, RecordChange, Zone, ZoneRecord } from './zone.ts';

interface InZone extends Attempt {
  readonly call: Call;
  /** The zone's path in the API. */
  readonly path: string;
  /** Returns a name without the zone's domain, or '@' for the apex. */
  relative(name: string): string;
}

interface Api {
  readonly url: string;
  findZone(call: Call, domain: string): Promise<string | undefined>;
  /** Each implementation compares the names itself, so that a loose filter cannot expose other records to removal. */
  list(zone: InZone, name: string, type?: string): Promise<readonly ZoneRecord[]>;
  change(zone: InZone, change: RecordChange): Promise<unknown>;
}

const identified = z.object({ id: z.union([z.number(), z.string().regex(/^\w+$/)]) });
const stored = z.object({ name: z.string(), type: z.string(), ttl: z.number().catch(0) });
const filter = (name: string, type?: string): string =>
  `name=${name}${type === undefined ? '' : `&type=${type}`}`;
const quoted = ({ type, value }: ZoneRecord): string => (type === 'TXT' ? `"${value}"` : value);

const cloudflare: Api = {
  url: 'https://api.cloudflare.com/client/v4',
  async findZone(call, domain) {
    const found = await call('GET', `/zones?name=${domainToUnicode(domain)}`);
    const [zone] = z.object({ result: identified.array() }).parse(found).result;
    return zone && `/zones/${zone.id}`;
  },
  async list({ call, path }, name, type) {
    const fields = { ...identified.shape, content: z.string(), proxied: z.boolean().catch(false) };
    const found = await call('GET', `${path}/dns_records?${filter(name, type)}&per_page=200`);
    return z
      .object({ result: stored.extend(fields).array() })
      .parse(found)
      .result.filter((one) => domainToUnicode(one.name) === domainToUnicode(name))
      .map(({ content, proxied: isProxied, ...one }) => ({
        ...one,
        name,
        value: content.replaceAll('"', ''),
        isProxied,
      }));
  },
  change({ call, path }, { action, record }) {
    const { id, name, type, ttl, isProxied } = record;
    if (action === 'remove') return call('DELETE', `${path}/dns_records/${id}`);
    if (action === 'set-ttl') return call('PATCH', `${path}/dns_records/${id}`, { ttl });
    // The TTL of a proxied record is always 1, which means automatic.
    const proxy = isProxied === true && { proxied: true, ttl: 1 };
    const body = { type, name, content: quoted(record), ttl, ...proxy };
    return call('POST', `${path}/dns_records`, body);
  },
};

const digitalOcean: Api = {
  url: 'https://api.digitalocean.com/v2',
  async findZone(call, domain) {
    const zone = z.object({ domain: z.object({}) }).nullable();
    return zone.parse(await call('GET', `/domains/${domain}`)) ? `/domains/${domain}` : undefined;
  },
  async list(zone, name, type) {
    const found = await zone.call('GET', `${zone.path}/records?${filter(name, type)}&per_page=200`);
    return z
      .object({ domain_records: stored.extend({ ...identified.shape, data: z.string() }).array() })
      .parse(found)
      .domain_records.filter((one) => one.name.toLowerCase() === zone.relative(name))
      .map(({ data: value, ...one }) => ({ ...one, name, value }));
  },
  change(zone, { action, record: { id, name, type, value, ttl } }) {
    const [{ call }, path] = [zone, `${zone.path}/records`];
    if (action === 'remove') return call('DELETE', `${path}/${id}`);
    if (action === 'set-ttl') return call('PATCH', `${path}/${id}`, { type, ttl });
    // DigitalOcean requires a trailing dot that it does not return.
    const data = type === 'CNAME' && value !== '@' ? value.replace(/\.?$/, '.') : value;
    return call('POST', path, { type, name: zone.relative(name), data, ttl });
  },
};

const hetzner: Api = {
  url: 'https://api.hetzner.cloud/v1',
  async findZone(call, domain) {
    const found = await call('GET', `/zones?name=${domain}`);
    const [zone] = z.object({ zones: identified.array() }).parse(found).zones;
    return zone && `/zones/${zone.id}`;
  },
  async list(zone, name, type) {
    const set = stored.extend({ records: z.object({ value: z.string() }).array() });
    const found = await zone.call(
      'GET',
      `${zone.path}/rrsets?${filter(zone.relative(name), type)}`,
    );
    return z
      .object({ rrsets: set.array() })
      .parse(found)
      .rrsets.filter((one) => one.name === zone.relative(name))
      .flatMap(({ records, ...one }) =>
        records.map(({ value }) => ({ ...one, name, value: value.replaceAll('"', '') })),
      );
  },
  async change(zone, { action, record }) {
    const [{ call, timers, signal }, { name, type, ttl }] = [zone, record];
    // Hetzner rejects a TTL that differs from that of the existing values.
    const isFirst = action === 'add' && (await hetzner.list(zone, name, type)).length === 0;
    const [verb, body] =
      action === 'set-ttl'
        ? ['change_ttl', { ttl }]
        : [`${action}_records`, { records: [{ value: quoted(record) }], ...(isFirst && { ttl }) }];
    const path = `${zone.path}/rrsets/${zone.relative(name)}/${type}/actions/${verb}`;
    const progress = z.object({ action: identified.extend({ status: z.string() }).loose() });
    let task = progress.parse(await call('POST', path, body)).action;
    while (task.status === 'running') {
      await timers.sleep(1_000, signal);
      task = progress.parse(await call('GET', `/actions/${task.id}`)).action;
    }
    if (task.status !== 'success') throw new Error(messageIn(JSON.stringify(task)));
  },
};

const apis = { Cloudflare: cloudflare, DigitalOcean: digitalOcean, Hetzner: hetzner };

/** Finds the closest zone that contains a name. */
export async function openApiZone(
  { provider, token, zoneToken }: ApiCredentials,
  name: string,
  search: Attempt,
  url = apis[provider].url,
): Promise<Zone> {
  const api = apis[provider];
  // Neither a wildcard nor the name of a challenge is a zone.
  for (const domain of enclosingDomains(name.replace(/^[*_][^.]*\./, ''))) {
    const path = await api.findZone(apiClient(url, zoneToken, search), domain);
    if (path === undefined) continue;
    return zoneOf(api, (attempt) => ({
      ...attempt,
      call: apiClient(url, token, attempt),
      path,
      relative: (full) => (full === domain ? '@' : full.slice(0, -domain.length - 1)),
    }));
  }
  throw new Error('no zone contains this name; check that the token has access to the zone');
}

function zoneOf(api: Api, enter: (attempt: Attempt) => InZone): Zone {
  return {
    addresses: async (name, attempt) =>
      (await api.list(enter(attempt), name)).filter(({ type }) => /^(A|AAAA|CNAME)$/.test(type)),
    texts: (name, attempt) => api.list(enter(attempt), name, 'TXT'),
    async apply(changes, attempt) {
      const zone = enter(attempt);
      for (const [at, change] of changes.entries()) {
        try {
          await api.change(zone, change);
        } catch (error) {
          // A CNAME record must go before the first address is added. Do not leave the name without either.
          const { action, record } = changes[at - 1] ?? change;
          if (at > 0 && action === 'remove' && record.type === 'CNAME')
            await api.change(zone, { action: 'add', record });
          throw error;
        }
      }
    },
  };
}
