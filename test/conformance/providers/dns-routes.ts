/**
 * The DNS operations of three providers, for the zone shop.test. No package has the descriptions of Cloudflare and of
 * Hetzner's zones, so those are checked only if DNS_API_DESCRIPTIONS names a directory with cloudflare.json and hetzner.json.
 */
import type { MockZone, StoredRecord } from './mock-zone.ts';
import type { Reply, Route } from './api-server.ts';

type Routes = Record<string, Route>;

const dir = process.env['DNS_API_DESCRIPTIONS'];
const rejected: Reply = [422, { message: 'the record is invalid or conflicts with another' }];

function describedIn(file: string | undefined) {
  return (method: string, path: string, respond: Route['respond']): Route => ({
    ...(file && { operation: `${file}#/paths/${path.replaceAll('/', '~1')}/${method}` }),
    respond,
  });
}

const relative = (name: string): string => name.slice(0, -'.shop.test'.length) || '@';
const full = (name: string): string => (name === '@' ? 'shop.test' : `${name}.shop.test`);
const quote = ({ type, value }: StoredRecord): string => (type === 'TXT' ? `"${value}"` : value);
const unquote = (type: string, text: string): string => (type === 'TXT' ? JSON.parse(text) : text);

function cloudflareRoutes(zone: MockZone): Routes {
  const route = describedIn(dir && `${dir}/cloudflare.json`);
  const [records, one] = ['/zones/{zone_id}/dns_records', '/{dns_record_id}'];
  return {
    'GET /zones': route('get', '/zones', ({ query }) => [
      200,
      { result: query.name === 'shop.test' ? [{ id: 'abc' }] : [] },
    ]),
    'GET /zones/abc/dns_records': route('get', records, ({ query }) => {
      const result = zone.find(query.name, query.type).map((record) => {
        const { id, name, type, ttl, proxied = false } = record;
        return { id: String(id), name, type, ttl, proxied, content: quote(record) };
      });
      return [200, { result }];
    }),
    'POST /zones/abc/dns_records': route('post', records, ({ body: { content, ...body } }) => {
      const isValid = body.ttl === 1 || body.ttl >= 60;
      return isValid && zone.add({ ...body, value: unquote(body.type, content) })
        ? [200, { success: true }]
        : rejected;
    }),
    'PATCH /zones/abc/dns_records/{id}': route('patch', records + one, ({ id, body }) => [
      zone.setTtl(id, body.ttl) ? 200 : 404,
      {},
    ]),
    'DELETE /zones/abc/dns_records/{id}': route('delete', records + one, ({ id }) => [
      zone.remove(id) ? 200 : 404,
      {},
    ]),
  };
}

function digitalOceanRoutes(zone: MockZone): Routes {
  const route = describedIn('digitalocean.com.json');
  const domain = '/v2/domains/{domain_name}';
  const [records, one] = [`${domain}/records`, '/{domain_record_id}'];
  const missing = ['eu.shop.test', 'www.shop.test', 'unknown.test'];
  return {
    ...Object.fromEntries(
      missing.map((name) => [`GET /domains/${name}`, route('get', domain, () => [404])]),
    ),
    'GET /domains/shop.test': route('get', domain, () => [200, { domain: { name: 'shop.test' } }]),
    'GET /domains/shop.test/records': route('get', records, ({ query }) => {
      const found = zone.find(query.name, query.type).map(({ id, name, type, ttl, value }) => ({
        id,
        name: relative(name),
        type,
        ttl,
        data: value,
      }));
      return [200, { domain_records: found }];
    }),
    'POST /domains/shop.test/records': route('post', records, ({ body: { data, ...body } }) => {
      const isValid = body.ttl >= 30 && (body.type !== 'CNAME' || data.endsWith('.'));
      const record = { ...body, name: full(body.name), value: data.replace(/\.$/, '') };
      return isValid && zone.add(record) ? [201, {}] : rejected;
    }),
    'PATCH /domains/shop.test/records/{id}': route('patch', records + one, ({ id, body }) => [
      zone.setTtl(id, body.ttl) ? 200 : 404,
      {},
    ]),
    'DELETE /domains/shop.test/records/{id}': route('delete', records + one, ({ id }) => [
      zone.remove(id) ? 204 : 404,
    ]),
  };
}

function hetznerRoutes(zone: MockZone): Routes {
  const route = describedIn(dir && `${dir}/hetzner.json`);
  const sets = '/zones/{id_or_name}/rrsets';
  const done: Reply = [201, { action: { id: 2, status: 'success' } }];
  let pending = (): unknown => null;
  const actionsOf = (name: string, type: string): Record<string, Route['respond']> => ({
    add_records: ({ body }) => {
      const ttl = zone.find(name, type)[0]?.ttl ?? body.ttl;
      if (ttl < 60 || (body.ttl ?? ttl) !== ttl) return rejected;
      pending = () => zone.add({ name, type, ttl, value: unquote(type, body.records[0].value) });
      // Only challenges take a moment, so that other tests need not wait.
      if (name.startsWith('_acme')) return [201, { action: { id: 1, status: 'running' } }];
      return pending() ? done : rejected;
    },
    remove_records: ({ body }) => {
      const found = zone.find(name, type).find((one) => quote(one) === body.records[0].value);
      return found && zone.remove(found.id) ? done : rejected;
    },
    change_ttl: ({ body }) => {
      for (const { id } of zone.find(name, type)) zone.setTtl(id, body.ttl);
      return done;
    },
  });
  const routes: Routes = {
    'GET /zones': route('get', '/zones', ({ query }) => [
      200,
      { zones: query.name === 'shop.test' ? [{ id: 7 }] : [] },
    ]),
    'GET /zones/7/rrsets': route('get', sets, ({ query }) => {
      const byType = Map.groupBy(zone.find(full(query.name), query.type), ({ type }) => type);
      const rrsets = [...byType].map(([type, all]) => {
        const records = all.map((one) => ({ value: quote(one) }));
        return { name: query.name, type, ttl: all[0]!.ttl, records };
      });
      return [200, { rrsets }];
    }),
    'GET /actions/{id}': route('get', '/actions/{id}', ({ id }) => [
      200,
      { action: { id, status: pending() ? 'success' : 'error' } },
    ]),
  };
  for (const name of '@ * www _trellis _trellis-wildcard _trellis.www _acme-challenge.eu'.split(
    ' ',
  ))
    for (const type of ['A', 'AAAA', 'CNAME', 'TXT'])
      for (const [verb, respond] of Object.entries(actionsOf(full(name), type))) {
        const described = `${sets}/{rr_name}/{rr_type}/actions/${verb}`;
        const path = `/zones/7/rrsets/${name}/${type}/actions/${verb}`;
        routes[`POST ${path}`] = route('post', described, respond);
      }
  return routes;
}

export const providerRoutes = [
  ['Cloudflare', cloudflareRoutes],
  ['Hetzner', hetznerRoutes],
  ['DigitalOcean', digitalOceanRoutes],
] as const;
