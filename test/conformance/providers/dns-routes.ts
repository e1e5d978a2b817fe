/**
 * The DNS operations of three providers, for the zone shop.test. No package has the descriptions of Cloudflare and of
 * Hetzner's zones, so those are checked only if DNS_API_DESCRIPTIONS names a directory with cloudflare.json and hetzner.json.
 */
import type { Route } from './api-server.ts';

/** The TXT values at `recordName`, by ID. */
export type Values = Map<number, string>;
type Routes = Record<string, Route>;

const relativeName = '_acme-challenge.eu';
export const recordName = `${relativeName}.shop.test`;
const dir = process.env['DNS_API_DESCRIPTIONS'];

function describedIn(file: string | undefined) {
  return (method: string, path: string, respond: Route['respond']): Route => ({
    ...(file && { operation: `${file}#/paths/${path.replaceAll('/', '~1')}/${method}` }),
    respond,
  });
}

const insert = (values: Values, value: string) =>
  values.set(Math.max(0, ...values.keys()) + 1, value);

export function cloudflareRoutes(values: Values): Routes {
  const route = describedIn(dir && `${dir}/cloudflare.json`);
  const records = '/zones/{zone_id}/dns_records';
  return {
    'GET /zones': route('get', '/zones', ({ query }) => [
      200,
      { result: query.name === 'shop.test' ? [{ id: 'abc' }] : [] },
    ]),
    'GET /zones/abc/dns_records': route('get', records, ({ query }) => {
      const all = [...values].map(([id, value]) => ({ id: String(id), content: `"${value}"` }));
      return [200, { result: query.name === recordName ? all : [] }];
    }),
    'POST /zones/abc/dns_records': route('post', records, ({ body }) => {
      if (body.name === recordName) insert(values, JSON.parse(body.content));
      return [200, { success: true }];
    }),
    'DELETE /zones/abc/dns_records/{id}': route(
      'delete',
      `${records}/{dns_record_id}`,
      ({ id }) => [values.delete(id) ? 200 : 404, {}],
    ),
  };
}

export function digitalOceanRoutes(values: Values): Routes {
  const route = describedIn('digitalocean.com.json');
  const zone = '/v2/domains/{domain_name}';
  return {
    'GET /domains/eu.shop.test': route('get', zone, () => [404]),
    'GET /domains/unknown.test': route('get', zone, () => [404]),
    'GET /domains/shop.test': route('get', zone, () => [200, { domain: { name: 'shop.test' } }]),
    'GET /domains/shop.test/records': route('get', `${zone}/records`, ({ query }) => {
      const all = [...values].map(([id, data]) => ({ id, data }));
      return [200, { domain_records: query.name === recordName ? all : [] }];
    }),
    'POST /domains/shop.test/records': route('post', `${zone}/records`, ({ body }) => {
      if (body.name === relativeName) insert(values, body.data);
      return [201, {}];
    }),
    'DELETE /domains/shop.test/records/{id}': route(
      'delete',
      `${zone}/records/{domain_record_id}`,
      ({ id }) => [values.delete(id) ? 204 : 404],
    ),
  };
}

export function hetznerRoutes(values: Values): Routes {
  const route = describedIn(dir && `${dir}/hetzner.json`);
  const set = '/zones/{id_or_name}/rrsets/{rr_name}/{rr_type}';
  const path = `/zones/7/rrsets/${relativeName}/TXT`;
  let pending = '';
  return {
    'GET /zones': route('get', '/zones', ({ query }) => [
      200,
      { zones: query.name === 'shop.test' ? [{ id: 7 }] : [] },
    ]),
    [`GET ${path}`]: route('get', set, () => {
      const records = [...values.values()].map((value) => ({ value: `"${value}"` }));
      return records.length === 0 ? [404] : [200, { rrset: { records } }];
    }),
    [`POST ${path}/actions/add_records`]: route(
      'post',
      `${set}/actions/add_records`,
      ({ body }) => {
        if (values.size > 0 && 'ttl' in body) return [422, { error: { message: 'TTL differs' } }];
        pending = JSON.parse(body.records[0].value);
        return [201, { action: { id: 1, status: 'running' } }];
      },
    ),
    'GET /actions/{id}': route('get', '/actions/{id}', ({ id }) => {
      insert(values, pending);
      return [200, { action: { id, status: 'success' } }];
    }),
    [`POST ${path}/actions/remove_records`]: route(
      'post',
      `${set}/actions/remove_records`,
      ({ body }) => {
        for (const [id, value] of values)
          if (`"${value}"` === body.records[0].value) values.delete(id);
        return [201, { action: { id: 2, status: 'success' } }];
      },
    ),
  };
}
