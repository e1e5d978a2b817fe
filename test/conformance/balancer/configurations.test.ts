/**
 * Generates random sites and parses them like a user's file. HAProxy must accept the resulting configuration and route
 * every request as intended.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type { DesiredSite } from '../../../plugins/sites/schema/desired.ts';
import { validateFiles } from '../../../plugins/sites/host/generations.ts';
import { testSize } from '../../run/test-size.ts';
import { candidate, filesOf, site, startHaproxy, thumbprint, type Routes } from './haproxy.ts';
import { contentLines } from '../../../crdt/text.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-lb-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const hostile = fc.constantFrom(
  ' ',
  '\n',
  '\nglobal\n',
  '#',
  '"',
  "'",
  '\\',
  '%[src]',
  '${HOME}',
  ',',
  ')',
  '}',
  ';',
  '..',
  '\0',
  '\t',
  '%',
  'ü',
  '*',
  ':',
);
const label = fc.constantFrom('a', 'b', 'a-b', 'www', 'xn--bcher-kva', 'Shop', '1a');
const domain = fc
  .array(label, { minLength: 1, maxLength: 2 })
  .map((labels) => `${labels.join('.')}.test`);
const path = fc.array(fc.constantFrom('api', 'v1', 'A', 'a.b', '~x', '-x', '_', 'api2'), {
  maxLength: 2,
});
const plainName = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.tuple(domain, path).map(([host, parts]) => [host, ...parts].join('/')),
  },
  domain.map((one) => `*.${one}`),
  fc.integer({ min: 1_000, max: 1_005 }).map((port) => `:${port}`),
  fc.constant('192.0.2.7'),
);

/** Inserts a character that is special to HAProxy into one of eight generated strings. */
const sometimesCorrupted = (text: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.oneof(
    { weight: 7, arbitrary: text },
    fc
      .tuple(text, hostile, fc.nat(20))
      .map(([one, bad, at]) => one.slice(0, at) + bad + one.slice(at)),
  );

const network = sometimesCorrupted(
  fc.constantFrom('127.0.0.2', '127.0.0.2/31', '10.1.2.3/8', '2001:DB8::1/32', '::1'),
);
const siteFields = fc.record(
  {
    tls: fc.constantFrom('off', 'acme'),
    aliases: fc.array(sometimesCorrupted(domain.map((one) => `alias.${one}`)), {
      minLength: 1,
      maxLength: 2,
    }),
    allow: fc.array(network, { minLength: 1, maxLength: 3 }),
    sticky: fc.boolean(),
    timeout: fc.constantFrom('1s', '5m', '7d'),
  },
  { requiredKeys: [] },
);

const pools = [true, false].map((isExclusive, at) => ({
  key: `web/p${at}`,
  number: 20_001 + at,
  isExclusive,
  drainMs: 30_000,
  check: isExclusive ? null : { path: '/up?a=b%20&c', timeoutMs: 5_000 },
  candidates: [
    candidate(1),
    candidate(2, { serving: 0, name: 'h 2\n' }),
    candidate(3, { address: '::1', serving: 300 }),
  ],
}));

/** Keeps each generated site that the parser accepts together with the ones before it. */
function accepted(entries: readonly (readonly [string, object])[]): readonly DesiredSite[] {
  const services = { web: { role: 'web', image: 'web:1', ports: [80] } };
  const existing = { services: new Map(), siteSettings: { acmeDnsHook: '/hook' } };
  const read = (sites: object) =>
    parseDesiredFile(
      JSON.stringify({ apiVersion: 'trellis/v1', services, sites }),
      'file',
      existing,
    );
  let sites = {};
  for (const [name, fields] of entries) {
    const more = { ...sites, [name]: { service: 'web', ...fields } };
    if ('ok' in read(more)) sites = more;
  }
  const file = read(sites);
  return ('ok' in file ? (file.ok.sites ?? []) : []).map(
    ({ name, tls, aliases = [], allow, isSticky, timeoutMs }, at) => {
      const isTcp = name.startsWith(':');
      return site(name, {
        pool: pools[at % 3]?.key ?? null,
        tls: isTcp ? 'off' : (tls ?? 'acme'),
        aliases,
        allow: allow ?? null,
        isSticky: isSticky === true,
        timeoutMs: timeoutMs ?? 60_000,
        include: isTcp
          ? []
          : contentLines(
              `http-request return status 200 content-type text/plain string site-${at}`,
            ),
      });
    },
  );
}

const routes: fc.Arbitrary<Routes> = fc
  .tuple(
    fc.array(fc.tuple(sometimesCorrupted(plainName), siteFields), { minLength: 3, maxLength: 12 }),
    fc.boolean(),
  )
  .map(([entries, hasTrust]) => ({
    sites: accepted([['z.test', {}], ...entries]),
    pools,
    trust: hasTrust ? ['10.0.0.0/8'] : [],
  }));

test(
  'generates configurations that HAProxy accepts and that have only the expected sections',
  { timeout: 900_000 },
  async () => {
    await fc.assert(
      fc.property(routes, async (balancer) => {
        const all = filesOf(balancer, dir);
        expect(await validateFiles(join(dir, 'files'), all)).toBeNull();
        const heads = all['haproxy.cfg']!.split('\n').filter((line) => /^[a-z]/.test(line));
        const tcp = balancer.sites.filter(({ name }) => name.startsWith(':')).length;
        expect(heads).toHaveLength(6 + tcp + pools.length + balancer.sites.length);
      }),
      { numRuns: testSize({ quick: 40, full: 150, soak: 1_000 }) },
    );
  },
);

/**
 * Finds the site that should serve a request, following the manual instead of the production code: the longest matching
 * name, or else a single-label wildcard.
 */
function expectedSite(
  sites: readonly DesiredSite[],
  host: string,
  asked: string,
): DesiredSite | undefined {
  const fits = sites.filter(({ name }) => `${host}${asked}/`.startsWith(`${name}/`));
  return (
    fits.toSorted((a, b) => b.name.length - a.name.length)[0] ??
    sites.find(({ name }) => name === host.replace(/^[^.]+/, '*'))
  );
}

test(
  'routes each host name, path and client as the file specifies',
  { timeout: 900_000 },
  async () => {
    await fc.assert(
      fc.property(routes, async (balancer) => {
        await using haproxy = await startHaproxy(balancer);
        const { sites } = balancer;
        for (const { name, aliases, tls } of sites) {
          const place = placeOfSite(name);
          if (place.kind === 'tcp') continue;
          const host = place.domain.replace('*', 'any');
          for (const [asked, from] of [
            [place.path || '/', '127.0.0.2'],
            [`${place.path}/x`, '127.0.0.9'],
            [`${place.path || '/'}x`, '127.0.0.2'],
          ] as const) {
            const to = expectedSite(sites, host, asked);
            const isIn =
              to?.allow?.some((one) => one.startsWith(`${from}/`) || one === '127.0.0.0/8') ?? true;
            const answer = await haproxy.ask(`${host.toUpperCase()}:80`, { path: asked, from });
            const served = isIn ? `site-${sites.indexOf(to!)}` : 403;
            // No site has a certificate.
            const expected = to === undefined ? 404 : to.tls === 'off' ? served : 503;
            expect(
              answer.status === 200 ? answer.body : answer.status,
              `${host}${asked} from ${from}`,
            ).toBe(expected);
          }
          for (const alias of aliases) {
            const { status, headers } = await haproxy.ask(alias, { path: '/a?b=c' });
            expect([status, headers['location']]).toEqual([308, `http://${host}/a?b=c`]);
          }
          if (tls !== 'acme' || host !== place.domain) continue;
          const proof = await haproxy.ask(host, {
            path: '/.well-known/acme-challenge/to-ken',
            from: '127.0.0.9',
          });
          expect(proof.body).toBe(`to-ken.${thumbprint}`);
        }
      }),
      { numRuns: testSize({ quick: 15, full: 100, soak: 1_000 }) },
    );
  },
);
