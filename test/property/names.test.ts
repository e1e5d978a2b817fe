import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ClusterId, HostId } from '../../crdt/ids.ts';
import { virtualAddressOf } from '../../crdt/addresses/virtual-address.ts';
import { renderHostsBlock, replaceHostsBlock } from '../../plugins/names/host/hosts-block.ts';
import { openPortsOf } from '../../plugins/names/host/fixed-rules.ts';
import { contains } from '../../plugins/names/host/host-network.ts';
import type { RuleInputs } from '../../plugins/names/host/rule-inputs.ts';
import { chainsOf, renderRules, restoreText } from '../../plugins/names/host/rules.ts';
import { isIpv4, usableRoutes } from '../../plugins/names/host/usable-routes.ts';
import type { ServiceRoute } from '../../plugins/routes-api.ts';

const hex = (length: number) => fc.stringMatching(new RegExp(`^[0-9a-f]{${length}}$`));
const hostId = hex(32) as fc.Arbitrary<HostId>;
const address = fc
  .tuple(fc.nat(255), fc.nat(255), fc.nat(255), fc.nat(255))
  .map((parts) => parts.join('.'));
const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,10}[a-z0-9]$/);

const fixed = fc.record({
  number: fc.integer({ min: 8080, max: 8083 }),
  reach: fc.constantFrom(...(['host', 'cluster', 'loopback', '192.168.7.9'] as const)),
  isPublic: fc.boolean(),
});
const port = fc.record(
  {
    name,
    protocol: fc.constantFrom('tcp' as const, 'udp' as const),
    number: fc.integer({ min: 20_000, max: 20_030 }),
    container: fc.integer({ min: 1, max: 65_535 }),
    local: fc.uniqueArray(address, { maxLength: 4 }),
    remote: fc.uniqueArray(address, { maxLength: 4 }),
    fixed,
  },
  { requiredKeys: ['name', 'protocol', 'number', 'container', 'local', 'remote'] },
);
const routes: fc.Arbitrary<ServiceRoute[]> = fc.uniqueArray(
  fc
    .record({
      service: name,
      ports: fc.uniqueArray(port, { maxLength: 4, selector: (entry) => entry.name }),
    })
    .map((route) => ({
      ...route,
      name: `${route.service}.prod.internal`,
    })),
  { maxLength: 6, selector: (route) => route.service },
);
const virtualAddress = '169.254.71.12';
const withAddress = (route: ServiceRoute, i: number): ServiceRoute => ({
  ...route,
  address: `169.254.${16 + 3 * i}.${1 + i}`,
});
const advertise = '10.44.0.1';

function inputsOf(
  all: readonly ServiceRoute[],
  id: HostId,
  changes: Partial<RuleInputs> = {},
): RuleInputs {
  const usable = usableRoutes({ routes: all, advertise }).routes;
  return {
    hostId: id,
    virtualAddress,
    advertise,
    routes: usable,
    isAdvertiseLocal: true,
    bridges: [{ name: 'tr-1', subnet: '172.30.1.0/24', isLetOut: true }],
    taken: new Set(),
    isLoopbackLed: true,
    open: openPortsOf(usable),
    nameServers: { now: [], former: [] },
    ...changes,
  };
}

describe('virtual address', () => {
  it('is link-local and avoids the reserved blocks and those that cloud providers use', async () => {
    await fc.assert(
      fc.property(hex(32), (id) => {
        const parts = virtualAddressOf(id as ClusterId)
          .split('.')
          .map(Number);
        expect(parts.slice(0, 2)).toEqual([169, 254]);
        expect(parts[2]).toBeGreaterThan(0);
        expect(parts[2]).toBeLessThan(255);
        expect([169, 170]).not.toContain(parts[2]);
        expect(parts[3]).toBeGreaterThan(0);
        expect(parts[3]).toBeLessThan(255);
      }),
    );
  });

  it.each([
    ['the cloud metadata address', 169, 254, '169.254.167.254'],
    ['the task metadata address', 170, 2, '169.254.168.2'],
    ['an address that no cloud uses', 171, 2, '169.254.171.2'],
  ])('is chosen safely when the cluster ID maps to %s', (_, block, last, expected) => {
    const number = (block - 1) * 254 + (last - 1);
    const id = number.toString(16).padStart(12, '0') as ClusterId;
    expect(virtualAddressOf(id)).toBe(expected);
  });
});

describe('renderRules', () => {
  it('uses only chains managed by Trellis in rules and jumps', async () => {
    await fc.assert(
      fc.property(routes, hostId, (all, id) => {
        const rules = renderRules(inputsOf(all.map(withAddress), id));
        const chains = [...(Object.values(chainsOf(id)) as string[]), ...rules.more];
        expect(chains.every((chain) => chain.length <= 28 && chain.endsWith(id.slice(0, 8)))).toBe(
          true,
        );
        for (const rule of [...rules.nat, ...rules.filter])
          expect(chains).toContain(rule.split(' ')[1]);
        for (const jump of rules.jumps) expect(chains).toContain(jump.to);
        for (const line of restoreText(rules, { nat: [], filter: [] }).split('\n')) {
          if (line.startsWith(':')) expect(chains).toContain(line.slice(1).split(' ')[0]);
        }
      }),
    );
  });

  it('renders the same rules for any order of services, ports and addresses', async () => {
    const shuffled = fc.tuple(routes, fc.iterator(fc.nat(1000))).map(([all, numbers]) => {
      const next = () => numbers.next().value as number;
      const mix = <T>(list: readonly T[]) =>
        list
          .map((item) => [next(), item] as const)
          .toSorted((a, b) => a[0] - b[0])
          .map(([, item]) => item);
      const changed = mix(all).map((route) => ({
        ...route,
        ports: mix(route.ports).map((entry) => ({
          ...entry,
          local: mix(entry.local),
          remote: mix(entry.remote),
        })),
      }));
      return [all, changed] as const;
    });
    await fc.assert(
      fc.property(shuffled, hostId, ([all, changed], id) => {
        expect(renderRules(inputsOf(changed, id))).toEqual(renderRules(inputsOf(all, id)));
      }),
    );
  });

  it('balances connections to the virtual address evenly across targets and drops none', async () => {
    await fc.assert(
      fc.property(routes, hostId, fc.option(address), (all, id, sender) => {
        const inputs = inputsOf(all, id);
        const { nat } = renderRules(inputs);
        for (const { port: entry } of inputs.routes) {
          const outside = shares(nat, entry, null);
          const count = entry.local.length + entry.remote.length;
          const total = [...outside.values()].reduce((sum, share) => sum + share, 0);
          expect(total).toBeCloseTo(count === 0 ? 0 : 1, 6);
          for (const share of outside.values()) expect(share).toBeCloseTo(1 / count, 6);
          // A container that is itself a target is routed to the other targets, also without dropping connections.
          for (const source of [...entry.local, ...(sender === null ? [] : [sender])]) {
            const own = shares(nat, entry, source);
            expect([...own.values()].reduce((sum, share) => sum + share, 0)).toBeCloseTo(
              count === 0 ? 0 : 1,
              6,
            );
            if (count > 1 && entry.local.includes(source))
              expect(own.has(`${source}:${entry.container}`)).toBe(false);
          }
        }
      }),
    );
  });

  it('routes each port of a service address to its targets, and all other ports to a dead end', async () => {
    const other = fc.integer({ min: 1, max: 65_535 });
    await fc.assert(
      fc.property(routes, hostId, other, (all, id, free) => {
        const inputs = inputsOf(all.map(withAddress), id);
        const { nat } = renderRules(inputs);
        const chain = chainsOf(id).nat;
        for (const { address: to = '', port: entry } of inputs.routes) {
          const ways = inputs.routes.filter((one) => one.address === to).map(({ port: p }) => p);
          const isSame = (a: typeof entry, b: typeof entry) =>
            a.container === b.container && a.protocol === b.protocol;
          const first = ways.find((one) => isSame(one, entry)) ?? entry;
          const nobody = `${virtualAddress}:1`;
          const packet = { to, protocol: entry.protocol, port: entry.container };
          const found = walk(nat, chain, packet);
          const targets = [
            ...first.local.map((target) => `${target}:${first.container}`),
            ...first.remote.map((target) => `${target}:${first.number}`),
          ];
          expect([...found.keys()].toSorted()).toEqual(
            targets.length === 0 ? [nobody] : targets.toSorted(),
          );
          for (const share of found.values())
            expect(share).toBeCloseTo(1 / Math.max(1, targets.length), 6);
          if (ways.some((one) => isSame(one, { ...entry, container: free }))) continue;
          expect([...walk(nat, chain, { ...packet, port: free }).keys()]).toEqual([nobody]);
        }
      }),
    );
  });

  it('forwards traffic from other hosts only to local containers, and skips ports that another process uses', async () => {
    await fc.assert(
      fc.property(routes, hostId, fc.boolean(), (all, id, isAdvertiseLocal) => {
        const inputs = inputsOf(all, id, { isAdvertiseLocal, open: [] });
        const taken = new Set(
          inputs.routes.slice(0, 1).map((route) => `${route.port.protocol}/${route.port.number}`),
        );
        const { nat } = renderRules({ ...inputs, taken });
        const inbound = nat.filter(
          (rule) =>
            !rule.includes(`-d ${virtualAddress}/32`) && rule.includes('DNAT --to-destination'),
        );
        const local = new Set(
          inputs.routes.flatMap(({ port: { local: own, container } }) =>
            own.map((to) => `${to}:${container}`),
          ),
        );
        for (const rule of inbound) {
          expect(local).toContain(rule.split(' ').at(-1));
          expect(rule).toContain(isAdvertiseLocal ? `-d ${advertise}/32` : '--dst-type LOCAL');
          for (const key of taken) {
            const [protocol, number] = key.split('/');
            expect(rule.includes(`-p ${protocol} `) && rule.includes(`--dport ${number} `)).toBe(
              false,
            );
          }
        }
      }),
    );
  });

  it('does not let malicious text in status facts into the rules', async () => {
    const hostile = fc.oneof(
      fc.string(),
      fc.constantFrom('1.2.3.4\n-A INPUT -j DROP', '1.2.3.4/0', '1.2.3.4 -j X', '010.1.1.1'),
    );
    await fc.assert(
      fc.property(
        fc.array(hostile),
        fc.array(hostile),
        hostile,
        hostId,
        (local, remote, text, id) => {
          const all = [
            {
              service: text,
              name: text,
              ports: [
                {
                  name: text,
                  protocol: 'tcp' as const,
                  number: 20_001,
                  container: 80,
                  local,
                  remote,
                },
              ],
            },
          ];
          const { nat, filter } = renderRules(inputsOf(all, id));
          for (const rule of [...nat, ...filter]) {
            expect(rule).toMatch(/^[A-Za-z0-9 !."/:_-]+$/);
            const to = / --to-destination (.*)$/.exec(rule)?.[1];
            if (to !== undefined) expect(isIpv4(to.split(':')[0] ?? '')).toBe(true);
          }
          const block = renderHostsBlock({ hostId: id, virtualAddress, routes: all });
          expect(block.split('\n').length).toBeLessThanOrEqual(4);
        },
      ),
    );
  });
});

/** Returns each target's share of new external connections, following jumps between chains. */
function walk(
  nat: readonly string[],
  chain: string,
  packet: { readonly to: string; readonly protocol: string; readonly port: number },
  left = 1,
): Map<string, number> {
  const found = new Map<string, number>();
  let rest = left;
  for (const rule of nat.filter((one) => one.startsWith(`-A ${chain} `))) {
    const [, subnet = packet.to + '/32'] = / -d (\S+)/.exec(rule) ?? [];
    const isFor =
      contains(subnet, packet.to) &&
      [packet.protocol, undefined].includes(/ -p (\S+)/.exec(rule)?.[1]) &&
      [String(packet.port), undefined].includes(/--dport (\d+)/.exec(rule)?.[1]) &&
      !/ -s /.test(rule.replace(/! -s \S+/, ''));
    if (!isFor || rest <= 1e-9) continue;
    const share = rest * Number(/--probability (\S+)/.exec(rule)?.[1] ?? 1);
    const to = rule.split(' ').at(-1) as string;
    const next = rule.includes(' DNAT ') ? new Map([[to, share]]) : walk(nat, to, packet, share);
    for (const [target, part] of next) {
      found.set(target, (found.get(target) ?? 0) + part);
      rest -= part;
    }
  }
  return found;
}

/** Returns each target's share of new connections, evaluating the rules as the kernel does. */
function shares(
  nat: readonly string[],
  port: { protocol: string; number: number },
  source: string | null,
): Map<string, number> {
  const found = new Map<string, number>();
  let left = 1;
  for (const rule of nat) {
    if (
      !rule.includes(`-d ${virtualAddress}/32 -p ${port.protocol} `) ||
      !rule.includes(`--dport ${port.number} `)
    )
      continue;
    const only = / (! )?-s (\S+)\/32 /.exec(rule);
    if (only && (only[2] === source) === (only[1] !== undefined)) continue;
    const share = left * Number(/--probability (\S+)/.exec(rule)?.[1] ?? 1);
    const to = rule.split(' ').at(-1) as string;
    found.set(to, (found.get(to) ?? 0) + share);
    left -= share;
    if (left <= 0) break;
  }
  return found;
}

describe('block in /etc/hosts', () => {
  const line = fc.oneof(
    fc.constantFrom('127.0.0.1 localhost', '', '# comment', '# end trellis', '10.0.0.1 a b', '\t'),
    fc.string({ maxLength: 20 }),
  );
  const file = fc
    .tuple(fc.array(line), fc.constantFrom('\n', ''))
    .map(([lines, end]) => lines.join('\n') + end);

  it('is added and removed without changing any other byte', async () => {
    await fc.assert(
      fc.property(file, hostId, routes, routes, (text, id, first, second) => {
        const blockOf = (all: ServiceRoute[]) =>
          renderHostsBlock({ hostId: id, virtualAddress, routes: all });
        const once = replaceHostsBlock(text, id, blockOf(first));
        expect(once.startsWith(text)).toBe(true);
        expect(replaceHostsBlock(once, id, blockOf(first))).toBe(once);
        const twice = replaceHostsBlock(once, id, blockOf(second));
        expect(replaceHostsBlock(twice, id, '')).toBe(text);
      }),
    );
  });

  it('preserves surrounding lines and the blocks of other daemons', async () => {
    await fc.assert(
      fc.property(file, file, hostId, hostId, routes, (before, after, id, other, all) => {
        fc.pre(id.slice(0, 8) !== other.slice(0, 8) && all.length > 0);
        const block = renderHostsBlock({ hostId: id, virtualAddress, routes: all });
        const theirs = renderHostsBlock({ hostId: other, virtualAddress, routes: all });
        const start = before === '' || before.endsWith('\n') ? before : `${before}\n`;
        const text = start + theirs + block + after;
        expect(replaceHostsBlock(text, id, '')).toBe(start + theirs + after);
      }),
    );
  });

  it('preserves the lines after a block whose end marker is missing', () => {
    const id = 'ab'.repeat(16) as HostId;
    const block = renderHostsBlock({
      hostId: id,
      virtualAddress,
      routes: [{ service: 'a', name: 'a.p.internal', ports: [] }],
    });
    const torn = `127.0.0.1 localhost\n${block.split('\n').slice(0, 2).join('\n')}\n10.0.0.1 mine\n`;
    expect(replaceHostsBlock(torn, id, '')).toBe('127.0.0.1 localhost\n10.0.0.1 mine\n');
  });
});
