/** Loads random firewalls one after another. nft must accept each one, and the kernel's rules must behave as intended. */
import { writeFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DesiredFirewall } from '../../../plugins/firewall/schema/desired.ts';
import { policyOf } from '../../../plugins/firewall/host/policy.ts';
import type { HostState } from '../../../plugins/firewall/host/policy.ts';
import { loadText, tableOf } from '../../../plugins/firewall/host/table-text.ts';
import { filterOf } from '../../../plugins/firewall/host/verdict.ts';
import { buildAllowlist } from '../../../plugins/firewall/host/allowlist.ts';
import { testSize } from '../../run/test-size.ts';
import { boxes, dbAddress, desired, host, memberId, otherId, virtualAddress } from './desired.ts';
import { isIn, interpretRuleset } from './ruleset-interpreter.ts';
import type { Packet } from './ruleset-interpreter.ts';
import { bridge, Namespace, tableName } from './rig.ts';

let kernel: Namespace;
let dir: string;
beforeAll(() => {
  kernel = new Namespace('r');
  dir = mkdtempSync(join(tmpdir(), 'trellis-firewall-'));
});
afterAll(() => {
  kernel.remove();
  rmSync(dir, { recursive: true });
});

/** If injected, each of these would put the word `evil` into the rules or open every port. */
const hostileTexts = [
  '" accept; } } table inet evil { chain c {',
  '1.2.3.4 accept\ninclude "evil"',
  '$evil',
  '@evil',
  '10.0.0.0/8, evil',
  '0.0.0.0/0 # evil',
  'constructor',
  '__proto__',
  '',
];
const hostile = fc.constantFrom(...hostileTexts);
const sources = [
  '10.98.0.2',
  '10.98.0.3',
  '10.98.0.130',
  '10.98.1.2',
  '192.0.2.9',
  '255.255.255.254',
  'fd98::2',
  'fd98::3',
  'fd98:1::2',
  '2001:db8::9',
];
const ownAddresses = [host.v4, '10.98.0.100', host.v6];
const ports = [1, 22, 68, 80, 2200, 5432, 7440, 8443, 20_003, 20_004, 65_535];
const services = ['db', 'shop', 'blog'];

const one = <T>(all: readonly T[]): fc.Arbitrary<T> => fc.constantFrom(...all);
const some = <T>(item: fc.Arbitrary<T>, maxLength: number): fc.Arbitrary<T[]> =>
  fc.array(item, { maxLength, size: 'max' });
const orHostile = (good: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.oneof({ arbitrary: good, weight: 8 }, hostile);
const protocol = one(['tcp', 'tcp', 'udp'] as const);
const network = fc
  .tuple(one(sources), one([0, 1, 8, 23, 24, 25, 31, 32, 32, 32, 32, 32]))
  .map(([address, bits]) => `${address}/${address.includes(':') ? bits * 4 : bits}`);
const farNetwork = fc.oneof(
  fc.nat(255).map((at) => `172.16.${at}.0/24`),
  fc.nat(9).map((at) => `fd00:${at}::/32`),
);
const networks = fc
  .tuple(some(orHostile(network), 3), some(farNetwork, 14))
  .map((lists) => lists.flat());

const rule = fc.record(
  {
    kind: one(['number', 'fixed', 'site'] as const),
    protocol,
    port: one([...ports, 0, 70_000]),
    askedBy: hostile,
    at: one(ownAddresses),
    from: fc.record({ group: fc.nat(2), networks }),
  },
  { requiredKeys: ['kind', 'protocol', 'port', 'askedBy'], noNullPrototype: true },
);
const callee = fc.record({
  service: orHostile(one(services)),
  portName: hostile,
  protocol,
  number: one([20_003, 20_004]),
  container: one([80, 5432]),
  address: orHostile(fc.constant(dbAddress)),
  callers: some(orHostile(one(services)), 2),
});
const hostPort = fc
  .tuple(protocol, one(ports), one([0, 0, 3_000]), fc.oneof(fc.boolean(), networks), hostile)
  .map(([kind, first, more, from, askedBy]) => ({
    protocol: kind,
    first,
    last: Math.min(65_535, first + more),
    from,
    askedBy,
  }));

const world = fc.record({
  rules: some(rule, 10),
  callees: fc.option(some(callee, 4), { freq: 2 }),
  hostPorts: fc.option(
    fc.uniqueArray(hostPort, {
      maxLength: 5,
      selector: ({ protocol: kind, first, last }) => `${kind}${first}-${last}`,
    }),
    { freq: 2 },
  ),
  isOnTrial: fc.boolean(),
  addresses: fc.tuple(
    some(orHostile(one([...sources, '0.0.0.0/0'])), 3),
    some(orHostile(one(sources)), 6),
  ),
  sshPorts: some(one([22, 2200]), 1),
  strange: orHostile(fc.constant('lan')),
  serviceAddress: orHostile(fc.constant(dbAddress)),
});
type World = typeof world extends fc.Arbitrary<infer Made> ? Made : never;

const isGood = (text: string): boolean => !hostileTexts.includes(text);
const groups = [[memberId, otherId], [memberId], []];

function firewallOf(made: World): { wanted: DesiredFirewall; around: HostState } {
  const instances = Object.fromEntries(services.map((name) => [`${name}-0`, name]));
  const inside = made.callees === null ? {} : { inside: { instances, callees: made.callees } };
  return {
    wanted: desired({
      rules: made.rules,
      groups,
      serviceAddresses: [virtualAddress, made.serviceAddress],
      ...inside,
    }),
    around: {
      bridge,
      interfaces: [
        { name: 'eth0', addresses: ownAddresses.map((address) => `${address}/24`) },
        { name: bridge, addresses: ['10.99.0.1/24'] },
        { name: `br-${made.strange === '' ? 'x' : made.strange}`, addresses: [] },
      ],
      ownPorts: [7440],
      sshPorts: made.sshPorts,
      memberAddresses: { [memberId]: made.addresses[0], [otherId]: made.addresses[1] },
      containers: Object.entries(boxes).map(([name, address]) => ({
        instance: `${name}-0`,
        address,
      })),
    },
  };
}

/** Decides whether an external packet should be accepted, following the manual instead of the plugin's code. */
function isMeantFromOutside(
  made: World,
  { source, destination, port, protocol: kind, isForHost, out }: Packet,
): boolean {
  if ([virtualAddress, made.serviceAddress].includes(destination)) return false;
  if (!isForHost) return out !== bridge;
  const here = made.rules.filter((each) => each.protocol === kind && each.port === port);
  const usual = [8443, ...(made.sshPorts.length === 0 ? [22] : [])];
  if (
    kind === 'tcp' &&
    [7440, ...made.sshPorts, ...(here.length === 0 ? usual : [])].includes(port)
  )
    return true;
  const has = (all: readonly string[]): boolean =>
    all.filter(isGood).some((each) => isIn(source, each));
  const found =
    here.find(({ at }) => at === destination) ?? here.find(({ at }) => at === undefined);
  if (found?.from !== undefined)
    return (
      has(found.from.networks) ||
      made.addresses
        .slice(0, 2 - found.from.group)
        .flat()
        .includes(source)
    );
  if (found !== undefined || made.hostPorts === null || (kind === 'udp' && port === 68))
    return true;
  return made.hostPorts.some(
    ({ protocol: output, first, last, from }) =>
      output === kind &&
      first <= port &&
      port <= last &&
      (typeof from === 'boolean' ? from : has(from)),
  );
}

function isMeantFromInside(
  made: World,
  { source, destination, port, protocol: kind, isForHost }: Packet,
): boolean {
  const boxOf = (service: string): string | undefined =>
    Object.entries(boxes).find(([name]) => name === service)?.[1];
  const all = (made.callees ?? []).filter((each) => each.protocol === kind);
  const byPlace = all.filter(
    (each) => each.container === port && [each.address, boxOf(each.service)].includes(destination),
  );
  const isAtHost = isForHost || made.addresses.flat().includes(destination);
  const meant =
    byPlace.length > 0 ? byPlace : all.filter(({ number }) => isAtHost && number === port);
  return meant.length === 0 || meant.some(({ callers }) => callers.map(boxOf).includes(source));
}

function packetsFor(made: World): readonly Packet[] {
  const local = [
    ...ownAddresses,
    virtualAddress,
    ...(made.serviceAddress === dbAddress ? [dbAddress] : []),
  ];
  const from = (
    link: string,
    all: readonly string[],
    destinations: readonly string[],
    some: readonly number[],
  ): Packet[] =>
    all.flatMap((source) =>
      destinations
        .filter((destination) => destination.includes(':') === source.includes(':'))
        .flatMap((destination) =>
          some.flatMap((port) =>
            (['tcp', 'udp'] as const).map((kind) => ({
              link,
              source,
              destination,
              port,
              protocol: kind,
              isForHost: local.includes(destination),
              out: destination === boxes.db ? bridge : 'eth0',
            })),
          ),
        ),
    );
  return [
    ...from(made.strange === 'lan' ? 'br-lan' : 'eth0', sources, ownAddresses, ports),
    ...from(
      'eth0',
      sources.slice(0, 1),
      [virtualAddress, dbAddress, boxes.db, '198.51.100.1'],
      [80],
    ),
    ...from(
      bridge,
      [boxes.shop, boxes.blog],
      [...local, dbAddress, boxes.db, ...sources],
      [80, 5432, 20_003],
    ),
  ];
}

test(
  'loads random firewalls that behave as intended, and keeps malicious text out of the rules',
  { timeout: 1_200_000 },
  async () => {
    let formerNumbered: number | null = null;
    const verdicts = new Set<string>();
    const check = (made: World): void => {
      const { wanted, around } = firewallOf(made);
      const policy = policyOf(wanted, around);
      const wall = made.hostPorts === null ? null : buildAllowlist([], made.hostPorts);
      const table = made.isOnTrial ? tableOf(policy, [], wall) : tableOf(policy, wall, []);
      const text = loadText({
        name: tableName,
        table,
        stamp: 'a',
        trialMs: made.isOnTrial ? 600_000 : 0,
        formerNumbered,
      });
      expect(text).not.toContain('evil');
      writeFileSync(join(dir, 'next.nft'), text);
      const json = kernel.sh(
        `nft -c -f ${dir}/next.nft; nft -f ${dir}/next.nft; nft -j list ruleset`,
      );
      formerNumbered = table.numbered;
      expect(json.match(/"table": \{/g)).toHaveLength(1);
      expect(json.match(/"name": "w\d+"/g) ?? []).toHaveLength(table.numbered);
      const [accepts, judge] = [interpretRuleset(json), filterOf(policy, wall, around.interfaces)];
      const wrong = packetsFor(made).filter((packet) => {
        const isMeant = (packet.link === bridge ? isMeantFromInside : isMeantFromOutside)(
          made,
          packet,
        );
        verdicts.add(`${packet.link} ${isMeant}`);
        return accepts(packet) !== isMeant || judge(packet) !== isMeant;
      });
      expect(wrong.slice(0, 3)).toEqual([]);
    };
    await fc.assert(fc.property(world, check), {
      numRuns: testSize({ quick: 60, full: 200, soak: 1_000 }),
      endOnFailure: true,
    });
    expect([...verdicts]).toEqual(
      expect.arrayContaining(['eth0 true', 'eth0 false', `${bridge} true`, `${bridge} false`]),
    );
  },
);
