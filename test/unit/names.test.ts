import { spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, test } from 'vitest';
import { clientsIn, establishedIn } from '../../plugins/names/host/connections.ts';
import {
  readShared,
  replaceShared,
  renderHostsBlock,
  replaceHostsBlock,
} from '../../plugins/names/host/hosts-block.ts';
import {
  bridgesOf,
  parseSockets,
  subnetOf,
  linkLocalIn,
} from '../../plugins/names/host/host-network.ts';
import { hasEngineRules, internalNetworks } from '../../plugins/names/host/engine-rules.ts';
import {
  applyRules,
  jumpEdits,
  parseTable,
  parseTables,
  purgeRules,
} from '../../plugins/names/host/iptables.ts';
import { nextNameServers, serversIn } from '../../plugins/names/host/name-servers.ts';
import { probability } from '../../plugins/names/host/balance.ts';
import { restoreScript } from '../../plugins/names/host/restore-script.ts';
import { chainsOf, jumpsOf, renderRules } from '../../plugins/names/host/rules.ts';
import {
  isIpv4,
  isSubnet,
  usableRoutes,
  withVirtualAddress,
} from '../../plugins/names/host/usable-routes.ts';
import type { HostId } from '../../crdt/ids.ts';

const chains = chainsOf('0123456789abcdef0123456789abcdef' as HostId);
const jumps = jumpsOf(chains);
const inputJump = `-A INPUT -j ${chains.input}\n`;
const empty = parseTable('');

it('parses iptables-save output into rules, and treats a missing table as empty', () => {
  const mangle = '# Generated\n*mangle\n:FORWARD ACCEPT [0:0]\n-A FORWARD -j MARK\nCOMMIT\n';
  const nat = '*nat\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -j ONE\nCOMMIT\n# Completed\n';
  expect(parseTables(mangle + nat)).toEqual({
    nat: { chains: new Set(['PREROUTING']), rules: ['-A PREROUTING -j ONE'] },
    filter: empty,
  });
});

describe('jumps to the Trellis chains', () => {
  it("are inserted first, or after the operator's rules in DOCKER-USER", () => {
    const filter = parseTable(
      ':FORWARD DROP [0:0]\n:DOCKER-USER - [0:0]\n-A FORWARD -j DOCKER-USER\n-A DOCKER-USER -s 1.2.3.4/32 -j DROP\n-A DOCKER-USER -j RETURN\n',
    );
    expect(jumpEdits(jumps, { nat: empty, filter })).toEqual({
      nat: [
        `-I PREROUTING 1 -j ${chains.nat}`,
        `-I OUTPUT 1 -j ${chains.nat}`,
        `-I POSTROUTING 1 -j ${chains.post}`,
      ],
      filter: [
        `-I FORWARD 2 -j ${chains.forward}`,
        `-I DOCKER-USER 2 -j ${chains.forward}`,
        `-I INPUT 1 -j ${chains.input}`,
      ],
    });
  });

  it('are left in place if they exist, and duplicates are removed', () => {
    const nat = parseTable(
      `-A PREROUTING -j X\n-A PREROUTING -j ${chains.nat}\n-A OUTPUT -j ${chains.nat}\n-A OUTPUT -j ${chains.nat}\n-A POSTROUTING -j ${chains.post}\n`,
    );
    const filter = parseTable(
      `:DOCKER-USER - [0:0]\n-A FORWARD -j ${chains.forward}\n-A DOCKER-USER -j ${chains.forward}\n${inputJump}`,
    );
    expect(jumpEdits(jumps, { nat, filter })).toEqual({
      nat: [`-D OUTPUT -j ${chains.nat}`],
      filter: [],
    });
  });

  it("are placed before Docker's network isolation rules", () => {
    const behind = `-A FORWARD -j DOCKER-ISOLATION-STAGE-1\n-A FORWARD -j ${chains.forward}\n-A FORWARD -j DOCKER-USER\n`;
    const edits = ['-D FORWARD -j DOCKER-USER', '-I FORWARD 1 -j DOCKER-USER'];
    const user = `:DOCKER-USER - [0:0]\n-A DOCKER-USER -j ${chains.forward}\n${inputJump}`;
    expect(jumpEdits(jumps, { nat: empty, filter: parseTable(behind + user) }).filter).toEqual(
      edits,
    );
    const usual = `-A FORWARD -j DOCKER-USER\n-A FORWARD -j DOCKER-ISOLATION-STAGE-1\n-A FORWARD -j ${chains.forward}\n`;
    expect(jumpEdits(jumps, { nat: empty, filter: parseTable(usual + user) }).filter).toEqual([]);
  });

  it("are placed after the operator's rules in DOCKER-USER", () => {
    const ahead = `-A FORWARD -j ${chains.forward}\n-A FORWARD -j DOCKER-USER\n-A FORWARD -j DOCKER-FORWARD\n`;
    const user = `:DOCKER-USER - [0:0]\n-A DOCKER-USER -j ${chains.forward}\n${inputJump}`;
    expect(jumpEdits(jumps, { nat: empty, filter: parseTable(ahead + user) }).filter).toEqual([
      `-D FORWARD -j ${chains.forward}`,
      `-I FORWARD 2 -j ${chains.forward}`,
    ]);
    const alone = parseTable(
      `-A FORWARD -j DOCKER-X\n-A FORWARD -j ${chains.forward}\n${inputJump}`,
    );
    expect(jumpEdits(jumps, { nat: empty, filter: alone }).filter).toEqual([
      `-D FORWARD -j ${chains.forward}`,
      `-I FORWARD 1 -j ${chains.forward}`,
    ]);
  });

  it('are added to a DOCKER-USER chain that has lost its RETURN rule', () => {
    const filter = parseTable(
      `:DOCKER-USER - [0:0]\n-A FORWARD -j ${chains.forward}\n${inputJump}`,
    );
    expect(jumpEdits(jumps, { nat: empty, filter }).filter).toEqual([
      `-I DOCKER-USER 1 -j ${chains.forward}`,
    ]);
  });
});

describe("Docker's iptables rules", () => {
  const nat = parseTable('-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n');
  const user = '-A FORWARD -j DOCKER-USER\n';
  it.each(['DOCKER-ISOLATION-STAGE-1', 'DOCKER-FORWARD'])(
    'are detected with the chain %s',
    (chain) => {
      const filter = parseTable(`${user}-A FORWARD -j ${chain}\n`);
      expect(hasEngineRules({ nat, filter })).toBe(true);
      expect(hasEngineRules({ nat: empty, filter })).toBe(false);
    },
  );
  it('count as missing after one table was flushed, even if Trellis restored some rules', () => {
    expect(hasEngineRules({ nat, filter: parseTable(user) })).toBe(false);
  });
});

describe('usable routes', () => {
  const port = {
    name: 'http',
    protocol: 'tcp' as const,
    number: 20_001,
    container: 80,
    local: [],
    remote: [],
  };

  it('give a port number to only one service, and report the other as a conflict', () => {
    const routes = ['b', 'a'].map((service) => ({
      service,
      name: `${service}.p.internal`,
      ports: [port],
    }));
    const { routes: usable, failures } = usableRoutes({ routes, advertise: '10.0.0.1' });
    expect(usable.map(({ service }) => service)).toEqual(['a']);
    expect(failures).toMatchObject([{ item: 'b/http', code: 'CONFLICT', isTransient: false }]);
  });

  it('never list the local host as a remote target', () => {
    const routes = [
      {
        service: 'a',
        name: 'a.p.internal',
        ports: [{ ...port, remote: ['10.0.0.2', '10.0.0.1'] }],
      },
    ];
    expect(usableRoutes({ routes, advertise: '10.0.0.1' }).routes[0]?.port.remote).toEqual([
      '10.0.0.2',
    ]);
  });

  it.each(['1.2.3', '1.2.3.256', '01.2.3.4', '1.2.3.4 ', '', '::1'])(
    'reject %j as an address',
    (text) => {
      expect(isIpv4(text)).toBe(false);
      expect(isSubnet(`${text}/24`)).toBe(false);
    },
  );
});

describe('host network', () => {
  it('finds IPv4 and IPv6 listeners on the advertised and wildcard addresses', () => {
    const table = [
      '  sl  local_address rem_address   st',
      '   0: 00000000:4E21 00000000:0000 0A 0',
      '   1: 01002C0A:4E22 00000000:0000 0A 0',
      '   2: 0100007F:4E23 00000000:0000 0A 0',
      '   3: 01002C0A:4E24 02002C0A:1F90 01 0',
      '   4: 0000000000000000FFFF000001002C0A:4E25 00000000000000000000000000000000:0000 0A 0',
    ].join('\n');
    expect(parseSockets(table, 'tcp', '10.44.0.1')).toEqual([20_001, 20_002, 20_005]);
  });

  it("finds the host's link-local addresses in the kernel's routing table", () => {
    const table = [
      'Local:',
      '  +-- 169.254.0.0/16 2 0 2',
      '     |-- 169.254.0.0',
      '        /16 link UNICAST',
      '     |-- 169.254.33.7',
      '        /32 host LOCAL',
      '     |-- 169.254.33.8',
      '        /32 link BROADCAST',
      '  |-- 10.0.0.1',
      '     /32 host LOCAL',
    ].join('\n');
    expect([...linkLocalIn(table)]).toEqual(['169.254.33.7']);
  });

  it('finds the bridges that containers are attached to', () => {
    const interfaces = [
      { name: 'lo', addresses: [{ address: '127.0.0.1', prefixLength: 8 }] },
      { name: 'eth0', addresses: [{ address: '10.0.0.1', prefixLength: 24 }] },
      { name: 'br', addresses: [{ address: '172.30.1.1', prefixLength: 20 }] },
    ];
    expect(bridgesOf(interfaces, ['172.30.2.9'])).toEqual([
      { name: 'br', subnet: '172.30.0.0/20' },
    ]);
    expect(bridgesOf(interfaces, [], 'br')).toHaveLength(1);
    expect(subnetOf('255.255.255.255', 1)).toBe('128.0.0.0/1');
  });
});

it('formats probabilities with the same rounding as the kernel', () => {
  expect([2, 3, 7].map(probability)).toEqual(['0.50000000000', '0.33333333349', '0.14285714272']);
});

it('takes the client of a connection from the first source address in a conntrack line', () => {
  const line = (from: string, port: number) =>
    `tcp      6 431999 ESTABLISHED src=${from} dst=10.144.0.1 sport=${port} dport=20003 src=172.18.0.2 dst=${from} sport=5432 dport=${port} [ASSURED] mark=0 use=1`;
  const text = `${line('10.144.0.1', 40_001)}\n${line('172.18.0.9', 40_002)}\n`;
  expect(clientsIn(text)).toEqual([
    { address: '10.144.0.1', port: '40001', to: '10.144.0.1', toPort: '20003' },
    { address: '172.18.0.9', port: '40002', to: '10.144.0.1', toPort: '20003' },
  ]);
  expect(clientsIn(line('10.144.0.1', 40_001).replace('ESTABLISHED', 'SYN_SENT'))).toEqual([]);
  expect(clientsIn('')).toEqual([]);
});

describe('hosts file', () => {
  it('preserves every byte outside the Trellis block, regardless of encoding', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'names-'));
    onTestFinished(() => rm(dir, { recursive: true }));
    const path = join(dir, 'hosts');
    const bytes = Buffer.concat([
      Buffer.from('127.0.0.1 localhost\n# M'),
      Buffer.from([0xfc]),
      Buffer.from('llers Drucker, später\r\n10.0.0.9 printer'),
    ]);
    await writeFile(path, bytes);
    const id = '01'.repeat(16) as HostId;
    const block = renderHostsBlock({
      hostId: id,
      virtualAddress: '169.254.7.7',
      routes: [{ service: 'a', name: 'a.prod.internal', ports: [] }],
    });
    const write = async (wanted: string) =>
      replaceShared(path, replaceHostsBlock((await readShared(path)) ?? '', id, wanted));
    await write(block);
    const written = await readFile(path);
    expect(written.subarray(0, bytes.length)).toEqual(bytes);
    expect(String(written)).toContain('169.254.7.7 a.prod.internal\n');
    await write('');
    expect(await readFile(path)).toEqual(bytes);
  });
});

describe('name servers', () => {
  const look = (now: string[], bootId = 'b1') => ({ bootId, now });

  it('are remembered until the next boot, because existing containers still use the old ones', () => {
    const home = nextNameServers(null, look(['192.168.1.1']));
    expect(home.former).toEqual([]);
    expect(nextNameServers(home, look(['192.168.1.1']))).toBe(home);
    const away = nextNameServers(home, look(['10.0.0.1', '10.0.0.2']));
    expect(away.former).toEqual(['192.168.1.1']);
    expect(nextNameServers(away, look(['192.168.1.1'])).former).toEqual(['10.0.0.1', '10.0.0.2']);
    expect(nextNameServers(away, look(['10.0.0.1', '10.0.0.2'], 'b2')).former).toEqual([]);
    // If the host has no name servers, Docker falls back to its built-in defaults.
    const none = nextNameServers(null, look([]));
    expect(nextNameServers(none, look(['10.0.0.1'])).former).toContain('8.8.8.8');
  });

  it('are parsed from resolv.conf the same way as in Docker', () => {
    const text =
      '# nameserver 1.1.1.1\nsearch lan\nnameserver 10.0.0.1\nnameserver fe80::1%eth0\n nameserver\t10.0.0.2 ';
    expect(serversIn(text)).toEqual(['10.0.0.1', '10.0.0.2']);
  });
});

test('keeps internal networks isolated despite the rules that route to services', () => {
  const drop = '! -d 10.214.0.0/24 -i br-1 -j DROP';
  const closed = internalNetworks([
    `-A DOCKER-ISOLATION-STAGE-1 ${drop}`,
    `-A ${chains.forward} ! -d 10.214.1.0/24 -i br-2 -j DROP`,
    '-A DOCKER-ISOLATION-STAGE-1 -i docker0 ! -o docker0 -j DOCKER-ISOLATION-STAGE-2',
  ]);
  expect(closed).toEqual([{ name: 'br-1', subnet: '10.214.0.0/24' }]);
  const { filter } = renderRules({
    hostId: '0123456789abcdef0123456789abcdef' as HostId,
    virtualAddress: '169.254.1.2',
    advertise: '10.0.0.1',
    routes: [],
    isAdvertiseLocal: true,
    bridges: [],
    closed: [...closed, { name: 'no bridge; x', subnet: '10.0.0.0/24' }],
    taken: new Set(),
    isLoopbackLed: true,
    open: [],
    nameServers: { now: [], former: [] },
  });
  // The DROP rule comes before the rule that accepts all traffic translated by Trellis.
  expect(filter.slice(0, 2)).toEqual([
    `-A ${chains.forward} ${drop}`,
    expect.stringContaining('-j ACCEPT'),
  ]);
});

test('routes to a host-network service through an address that is assigned to the local host', () => {
  const port = { container: 80, local: ['10.213.0.2', '52.1.2.3'], inbound: ['52.1.2.3'] };
  const view = { advertise: '52.1.2.3', virtualAddress: '169.254.1.2' };
  const [route] = withVirtualAddress([{ port } as never], view);
  expect(route?.port).toMatchObject({
    local: ['10.213.0.2', '169.254.1.2'],
    inbound: ['169.254.1.2'],
  });
  // An interface is not treated as a bridge just because it has the host's own address.
  const wan = { name: 'eth0', addresses: ['10.0.0.1', '10.0.0.9'] };
  const addresses = wan.addresses.map((address) => ({ address, prefixLength: 24 }));
  expect(bridgesOf([{ ...wan, addresses }], ['10.0.0.1'])).toEqual([]);
});

test('the boot script does not block a process that reads its output', async () => {
  const rules = { nat: [], filter: [], chains, more: [], jumps: [] };
  const script = restoreScript({
    rules,
    program: 'true',
    virtualAddress: '169.254.7.7',
    loopbackBridges: ['tr-not-there'],
  });
  // Extract only the function that waits for Docker, so that the test does not change this machine.
  const [, waiting = ''] = /^(loopback\(\) \{[\s\S]*?^\})/m.exec(script) ?? [];
  const call = script.split('\n').findLast((line) => line.includes('loopback tr-')) ?? '';
  const few = waiting.replace('tries=600', 'tries=20');
  const program = spawn('sh', ['-c', `${few}\n${call}\necho done`], { detached: true });
  // The script leaves its loop running in the background, in the same process group.
  onTestFinished(() => void process.kill(-program.pid!, 'SIGKILL'));
  const startMs = performance.now();
  expect(await text(program.stdout)).toBe('done\n');
  expect(performance.now() - startMs).toBeLessThan(10_000);
});

describe('when a rule is removed between reading and writing', () => {
  /**
   * Creates a fake iptables-restore that fails its first `refusals` calls, as the real one does when a rule is already
   * gone.
   */
  const tool = async (
    refusals: number,
  ): Promise<{ program: string; writes: () => Promise<string[]> }> => {
    const dir = await mkdtemp(join(tmpdir(), 'trellis-iptables-'));
    onTestFinished(() => rm(dir, { recursive: true, force: true }));
    const program = join(dir, 'iptables');
    const doubled = `*nat\n:PREROUTING ACCEPT [0:0]\n:${chains.nat} - [0:0]\n-A PREROUTING -j ${chains.nat}\n-A PREROUTING -j ${chains.nat}\nCOMMIT\n`;
    const single = doubled.replace(`-A PREROUTING -j ${chains.nat}\n`, '');
    await writeFile(join(dir, 'now'), doubled);
    await writeFile(join(dir, 'later'), single);
    await writeFile(`${program}-save`, `#!/bin/sh\ncat ${dir}/now\n`, { mode: 0o755 });
    const restore = `#!/bin/sh\necho x >> ${dir}/count\nn=$(wc -l < ${dir}/count)\ncat > ${dir}/write-$n\n[ $n -gt ${refusals} ] && exit 0\ncp ${dir}/later ${dir}/now\necho 'line 29 failed: Bad rule' >&2\nexit 1\n`;
    await writeFile(`${program}-restore`, restore, { mode: 0o755 });
    const writes = async (): Promise<string[]> => {
      const count = (await readFile(join(dir, 'count'), 'utf8')).trim().split('\n').length;
      return Promise.all(
        Array.from({ length: count }, (_, i) => readFile(join(dir, `write-${i + 1}`), 'utf8')),
      );
    };
    return { program, writes };
  };
  const rules = { nat: [], filter: [], chains, more: [], jumps };
  const apply = async (program: string) =>
    applyRules(program, rules, {
      last: null,
      tables: parseTables(await readFile(join(program, '..', 'now'), 'utf8')),
    });
  const removal = `-D PREROUTING -j ${chains.nat}`;

  it('reads and writes the rules a second time', async () => {
    const { program, writes } = await tool(1);
    expect(await apply(program)).toMatchObject({ hasChanged: true });
    const [first, second, ...more] = await writes();
    expect([first?.includes(removal), second?.includes(removal), more]).toEqual([true, false, []]);
  });

  it('fails if the second attempt is also rejected', async () => {
    const { program, writes } = await tool(9);
    await expect(apply(program)).rejects.toThrow('Bad rule');
    expect(await writes()).toHaveLength(2);
  });

  it('still succeeds in purging all Trellis rules', async () => {
    const { program, writes } = await tool(1);
    expect(await purgeRules(program, chains)).toBe(true);
    expect(await writes()).toHaveLength(2);
  });
});

it('reads established IPv4 connections from the socket tables, also those of IPv6 sockets', () => {
  const mapped = '0000000000000000FFFF0000';
  const text = [
    '  sl  local_address rem_address   st tx_queue rx_queue',
    '   0: 00000000:1538 00000000:0000 0A 00000000:00000000',
    '   1: 090012AC:9C41 0100900A:4E23 01 00000000:00000000',
    `  12: ${mapped}090012AC:9C42 ${mapped}0100900A:4E23 01 00000000:00000000`,
    `  13: ${'000080FE'.padEnd(32, '0')}:9C43 ${'000080FE'.padEnd(32, '0')}:4E23 01 00000000:00000000`,
  ].join('\n');
  const client = { address: '172.18.0.9', to: '10.144.0.1', toPort: '20003' };
  expect(establishedIn(text)).toEqual([
    { ...client, port: '40001' },
    { ...client, port: '40002' },
  ]);
});
