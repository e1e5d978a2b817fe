/**
 * Tests service names and cluster ports with real packets but without a container engine. Containers are simulated by
 * network namespaces on a bridge.
 */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import {
  callNames,
  ownAddress,
  portOf,
  tablesOf,
  viewOf,
  virtualAddress,
} from '../testbed/names-calls.ts';
import { namesStateDir } from '../testbed/names-runner.ts';
import { requestLoop } from '../testbed/request-loop.ts';
import { Testbed } from '../testbed/testbed.ts';

let bed: Testbed;
let h1: LocalHost;
let h2: LocalHost;

const url = `http://${virtualAddress}:20001/`;
/** The URL that applications would use: the service address with the container port. */
const plainUrl = `http://${ownAddress}/`;
const loseAddresses = `ip route del local ${ownAddress}/32 dev lo; ip addr del ${virtualAddress}/32 dev lo`;

/**
 * Simulates a container with a network namespace on the host's bridge, and a web server that responds with its name.
 * Returns its address, 172.31.N.M.
 */
async function addContainer(host: LocalHost, name: string, last: number): Promise<string> {
  const address = `172.31.${host.index}.${last}`;
  await host.mustExec(`
    mkdir -p /srv/${name}; echo ${name} > /srv/${name}/index.html
    ip netns add ${name}
    ip link add v${name} type veth peer name eth0 netns ${name}
    ip link set v${name} master tb0 up
    ip -n ${name} link set lo up
    ip -n ${name} link set eth0 up
    ip -n ${name} addr add ${address}/24 dev eth0
    ip -n ${name} route add default via 172.31.${host.index}.1`);
  await host.spawn([
    'nsenter',
    `--net=/run/netns/${name}`,
    'busybox',
    'httpd',
    '-f',
    '-p',
    '80',
    '-h',
    `/srv/${name}`,
  ]);
  const ready = `curl -fs -m 1 http://${address}/`;
  await eventually(async () => (await host.exec(ready)).code === 0, { withinMs: 5_000 });
  return address;
}

async function setUpBridge(host: LocalHost): Promise<void> {
  await host.mustExec(`
    ip link add tb0 type bridge
    ip addr add 172.31.${host.index}.1/24 dev tb0
    ip link set tb0 up
    echo 1 > /proc/sys/net/ipv4/ip_forward
    ${engineRules(host, 'iptables-nft')}`);
}

/** Returns commands that create Docker-like rules, which forward only connections that containers initiate. */
function engineRules({ index }: LocalHost, iptables: string): string {
  return `${iptables} -P FORWARD DROP
    ${iptables} -t nat -A POSTROUTING -s 172.31.${index}.0/24 ! -o tb0 -j MASQUERADE
    ${iptables} -A FORWARD -o tb0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
    ${iptables} -A FORWARD -i tb0 ! -o tb0 -j ACCEPT`;
}

/** Sends 30 requests and counts how often each response occurred. */
async function ask(host: LocalHost, to: string, from?: string): Promise<Record<string, number>> {
  const enter = from === undefined ? '' : `nsenter --net=/run/netns/${from}`;
  const script = `for i in $(seq 30); do ${enter} curl -s -m 1 ${to} || echo FAILED; done | sort | uniq -c`;
  const lines = (await host.mustExec(script, { timeoutMs: 90_000 })).trim().split('\n');
  return Object.fromEntries(
    lines
      .map((line) => line.trim().split(' ').toReversed() as [string, string])
      .map(([name, count]) => [name, Number(count)]),
  );
}

beforeAll(async () => {
  bed = await Testbed.create({ hosts: 2, engines: false });
  [h1, h2] = [bed.host(0), bed.host(1)];
  await Promise.all([setUpBridge(h1), setUpBridge(h2)]);
  await Promise.all([
    addContainer(h1, 'c1', 11),
    addContainer(h1, 'c2', 12),
    addContainer(h2, 'd1', 11),
  ]);
}, 60_000);

afterAll(() => bed?.destroy());

const c1 = '172.31.0.11';
const c2 = '172.31.0.12';
const d1 = '172.31.1.11';

describe.each(['iptables-nft', 'iptables-legacy'])('service addresses with %s', (iptables) => {
  const config = { iptables, hostsFile: '/etc/hosts' };
  const both = () => viewOf(h1, [portOf({ local: [c1, c2], remote: [h2.ip] })]);
  const second = () => viewOf(h2, [portOf({ local: [d1], remote: [h1.ip] })]);

  beforeAll(async () => {
    if (iptables !== 'iptables-legacy') return;
    // The legacy tables do not contain the rules that were set up with iptables-nft.
    const flush = 'iptables-nft -F; iptables-nft -t nat -F; iptables-nft -P FORWARD ACCEPT';
    for (const host of bed.hosts) await host.mustExec(`${flush}\n${engineRules(host, iptables)}`);
  });

  it('balance traffic from hosts and containers across local and remote instances', async () => {
    const [result] = await Promise.all([
      callNames(h1, { action: 'reconcile', view: both(), config, times: 2 }),
      callNames(h2, { action: 'reconcile', view: second(), config }),
    ]);
    expect(result.outcomes[0]?.failures).toEqual([]);
    expect(result.outcomes[0]?.changes.length).toBeGreaterThan(1);
    expect(result.outcomes[1]).toMatchObject({ changes: [], failures: [] });
    console.log(
      `${iptables}: reconcile took ${result.outcomes.map(({ tookMs }) => tookMs).join(', then ')} ms`,
    );

    expect(Object.keys(await ask(h1, url)).toSorted()).toEqual(['c1', 'c2', 'd1']);
    expect(Object.keys(await ask(h1, url, 'c1')).toSorted()).toEqual(['c2', 'd1']);
    expect(Object.keys(await ask(h1, url, 'c2')).toSorted()).toEqual(['c1', 'd1']);
    const fromSecond = await ask(h2, url, 'd1');
    expect(fromSecond['FAILED']).toBeUndefined();
    expect(Object.keys(fromSecond).every((name) => ['c1', 'c2'].includes(name))).toBe(true);
    // Connect by name, as processes on the host do.
    const named = Object.keys(await ask(h2, 'http://site.prod.internal:20001/'));
    expect(named).toContain('d1');
    expect(named).not.toContain('FAILED');
  });

  it('accept connections on the container port and balance them across instances', async () => {
    expect(Object.keys(await ask(h1, plainUrl)).toSorted()).toEqual(['c1', 'c2', 'd1']);
    expect(Object.keys(await ask(h1, plainUrl, 'c1')).toSorted()).toEqual(['c2', 'd1']);
    const fromSecond = Object.keys(await ask(h2, plainUrl, 'd1'));
    expect(fromSecond.length).toBeGreaterThan(0);
    expect(fromSecond.every((name) => ['c1', 'c2'].includes(name))).toBe(true);
    expect(Object.keys(await ask(h2, plainUrl)).toSorted()).toEqual(['c1', 'c2', 'd1']);
  });

  it('refuse connections on all other ports', async () => {
    const another = portOf({ number: 20_021, container: 81, local: [c2] });
    const fixed = { number: 8086, reach: 'host' as const, isPublic: true };
    const routes = [
      ...viewOf(h1, [portOf({ local: [c1] })]).routes,
      { service: 'open', name: 'open.prod.internal', ports: [{ ...another, fixed }] },
    ];
    await callNames(h1, { action: 'reconcile', view: viewOf(h1, [], { routes }), config });
    const listener = await h1.spawn(['busybox', 'httpd', '-f', '-p', '8087', '-h', '/srv/c1']);
    const ofHost = 'http://127.0.0.1:8087/';
    await eventually(async () => (await h1.exec(`curl -s -m 1 ${ofHost}`)).stdout === 'c1\n', {
      withinMs: 5_000,
    });
    for (const enter of ['', 'nsenter --net=/run/netns/c1', 'nsenter --net=/run/netns/c2']) {
      expect((await h1.exec(`${enter} curl -s -m 2 ${plainUrl}`)).stdout).toBe('c1\n');
      // The service address must not expose a port that another service publishes on this host, or the port of a host
      // process. Connections are refused immediately.
      for (const port of [8086, 8087])
        expect((await h1.exec(`${enter} curl -s -m 2 http://${ownAddress}:${port}/`)).code).toBe(7);
    }
    await listener.signal('KILL');
    await listener.exited;
  });

  it("route a host's advertised address only to the instances on that host", async () => {
    await callNames(h1, { action: 'reconcile', view: both(), config });
    const own = `http://${h1.ip}:20001/`;
    for (const answers of [
      await ask(h1, own),
      await ask(h2, own),
      await ask(h2, own, 'd1'),
      await ask(h1, own, 'c1'),
    ]) {
      expect(Object.keys(answers).every((name) => ['c1', 'c2'].includes(name))).toBe(true);
    }
    expect(Object.keys(await ask(h1, `http://${h2.ip}:20001/`, 'c1'))).toEqual(['d1']);
  });

  it('let a single instance reach itself', async () => {
    await callNames(h1, {
      action: 'reconcile',
      view: viewOf(h1, [portOf({ local: [c1] })]),
      config,
    });
    expect(await ask(h1, url, 'c1')).toEqual({ c1: 30 });
    expect(await ask(h1, plainUrl, 'c1')).toEqual({ c1: 30 });
    expect(await ask(h1, `http://${h1.ip}:20001/`, 'c1')).toEqual({ c1: 30 });
    // The same must work on hosts that do not pass bridged frames to the packet filter.
    const bridgeFilter = '/proc/sys/net/bridge/bridge-nf-call-iptables';
    const usual = await h1.mustExec(`cat ${bridgeFilter} 2>/dev/null || echo none`);
    if (usual.trim() !== '1') return;
    await h1.mustExec(`echo 0 > ${bridgeFilter}`);
    expect(await ask(h1, url, 'c1')).toEqual({ c1: 30 });
    expect(await ask(h1, url, 'c2')).toEqual({ c1: 30 });
    await h1.mustExec(`echo 1 > ${bridgeFilter}`);
  });

  it('follow target changes without a failed request, and keep working while the plugin is not running', async () => {
    await callNames(h2, { action: 'reconcile', view: second(), config });
    await callNames(h1, { action: 'reconcile', view: both(), config });
    const loop = await requestLoop(h1, { url, everyMs: 10 });
    await eventually(() => loop.peek().ok > 20, { withinMs: 5_000 });
    for (const port of [
      portOf({ remote: [h2.ip] }),
      portOf({ local: [c2] }),
      portOf({ local: [c1, c2], remote: [h2.ip] }),
    ]) {
      await callNames(h1, { action: 'reconcile', view: viewOf(h1, [port]), config });
      const seen = loop.peek().ok;
      await eventually(() => loop.peek().ok > seen + 10, { withinMs: 5_000 });
    }
    const { ok, failed, longestGapMs } = await loop.stop();
    console.log(
      `${iptables}: ${ok} requests, ${failed} failed, longest gap ${Math.round(longestGapMs)} ms`,
    );
    expect(failed).toBe(0);
  });

  it('refuse connections immediately when no instance is running', async () => {
    await callNames(h1, { action: 'reconcile', view: viewOf(h1, [portOf({})]), config });
    for (const enter of ['', 'nsenter --net=/run/netns/c1']) {
      // curl exits with 7 for a refused connection, and with 28 for a timeout.
      for (const to of [url, plainUrl])
        expect((await h1.exec(`${enter} curl -s -m 2 ${to}`)).code).toBe(7);
    }
  });

  it('are repaired after their rules are flushed', async () => {
    const view = both();
    await callNames(h1, { action: 'reconcile', view, config });
    await h1.mustExec(
      `${iptables} -t nat -F TRELLIS-NAT-00000000; ${iptables} -t nat -D PREROUTING -j TRELLIS-NAT-00000000; ${loseAddresses}`,
    );
    const repaired = await callNames(h1, { action: 'reconcile', view, config, times: 2 });
    expect(repaired.outcomes.map(({ changes }) => changes.length)).toEqual([3, 0]);
    for (const to of [url, plainUrl]) expect((await ask(h1, to, 'c1'))['FAILED']).toBeUndefined();
  });

  it('do not take over a cluster port that another process listens on', async () => {
    const view = both();
    const listener = await h1.spawn(['busybox', 'httpd', '-f', '-p', '20001', '-h', '/tmp']);
    await eventually(
      async () => (await h1.exec(`curl -s -m 1 http://127.0.0.1:20001/`)).code === 0,
      { withinMs: 5_000 },
    );
    const { outcomes } = await callNames(h1, { action: 'reconcile', view, config });
    expect(outcomes[0]?.failures).toMatchObject([{ item: 'site/http', code: 'PORT_TAKEN' }]);
    expect(
      await h2.mustExec(`curl -s -m 2 -o /dev/null -w '%{http_code}' http://${h1.ip}:20001/`),
    ).toBe('404');
    expect((await ask(h1, url))['FAILED']).toBeUndefined();
    await listener.signal('KILL');
    await listener.exited;
    const again = await callNames(h1, { action: 'reconcile', view, config });
    expect(again.outcomes[0]?.failures).toEqual([]);
    expect((await ask(h2, `http://${h1.ip}:20001/`))['FAILED']).toBeUndefined();
  });

  it("route published ports to the service's host, and admit only permitted clients", async () => {
    const fixed = (number: number, changes: object = {}) => ({
      fixed: { number, reach: 'host' as const, isPublic: false, ...changes },
    });
    const ports = (local: string[], remote: string[]) => [
      portOf({ number: 20_011, local, remote, ...fixed(8080) }),
      portOf({ name: 'all', number: 20_012, local, remote, ...fixed(8081, { isPublic: true }) }),
      portOf({ name: 'lo', number: 20_013, local, remote, ...fixed(8082, { reach: 'loopback' }) }),
      portOf({
        name: 'any',
        number: 20_014,
        local,
        remote,
        ...fixed(8083, { reach: 'cluster', isPublic: true }),
      }),
    ];
    const results = await Promise.all([
      callNames(h1, { action: 'reconcile', view: viewOf(h1, ports([c1], [])), config, times: 2 }),
      callNames(h2, { action: 'reconcile', view: viewOf(h2, ports([], [h1.ip])), config }),
    ]);
    expect(results[0].outcomes[1]).toMatchObject({ changes: [], failures: [] });
    const get = (host: LocalHost, to: string, enter = '') =>
      host.exec(`${enter} curl -s -m 2 http://${to}/`).then(({ stdout }) => stdout.trim());
    const answers = async (host: LocalHost, at: string, enter = '') =>
      Promise.all([8080, 8081, 8082, 8083].map((port) => get(host, `${at}:${port}`, enter)));
    // Connect from the host itself on both of its addresses, from another host, and from containers on the same host.
    expect(await answers(h1, h1.ip)).toEqual(['c1', 'c1', '', 'c1']);
    expect(await answers(h1, '127.0.0.1')).toEqual(['', 'c1', 'c1', 'c1']);
    expect(await answers(h2, h1.ip)).toEqual(['c1', 'c1', '', 'c1']);
    expect(await answers(h1, h1.ip, 'nsenter --net=/run/netns/c2')).toEqual(['c1', 'c1', '', 'c1']);
    expect(await answers(h1, h1.ip, 'nsenter --net=/run/netns/c1')).toEqual(['c1', 'c1', '', 'c1']);
    // The other host serves only the cluster-wide port, both to outside clients and to its own containers.
    expect(await answers(h1, h2.ip)).toEqual(['', '', '', 'c1']);
    expect(await answers(h2, h2.ip)).toEqual(['', '', '', 'c1']);
    expect(await answers(h2, h2.ip, 'nsenter --net=/run/netns/d1')).toEqual(['', '', '', 'c1']);
    // Move the service to the other host.
    await callNames(h1, { action: 'reconcile', view: viewOf(h1, ports([], [h2.ip])), config });
    await callNames(h2, { action: 'reconcile', view: viewOf(h2, ports([d1], [])), config });
    expect(await answers(h1, h1.ip)).toEqual(['', '', '', 'd1']);
    expect(await answers(h1, h2.ip)).toEqual(['d1', 'd1', '', 'd1']);
  });

  it("block containers from reaching processes that listen only on the host's 127.0.0.1", async () => {
    const fixed = { number: 8081, reach: 'host' as const, isPublic: true };
    const open = viewOf(h1, [portOf({ local: [c1], fixed })]);
    await callNames(h1, { action: 'reconcile', view: open, config });
    const secret = await h1.spawn([
      'busybox',
      'httpd',
      '-f',
      '-p',
      '127.0.0.1:9999',
      '-h',
      '/srv/c1',
    ]);
    const url = 'http://127.0.0.1:9999/';
    await eventually(async () => (await h1.exec(`curl -s -m 1 ${url}`)).code === 0, {
      withinMs: 10_000,
    });
    // Make this container route packets for 127.0.0.1 to its gateway.
    await h1.mustExec(`
      nsenter --net=/run/netns/c2 sh -c 'echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet'
      ip -n c2 addr del 127.0.0.1/8 dev lo
      ip -n c2 route add 127.0.0.0/8 via 172.31.${h1.index}.1 dev eth0`);
    onTestFinished(async () => {
      await secret.signal('KILL');
      await h1.mustExec(
        'ip -n c2 route del 127.0.0.0/8 dev eth0; ip -n c2 addr add 127.0.0.1/8 dev lo',
      );
    });
    const ask = `nsenter --net=/run/netns/c2 curl -s -m 2 ${url}`;
    expect((await h1.exec(ask)).code).toBe(28);
    // Check that the request would succeed without the Trellis rule.
    await h1.mustExec(`${iptables} -D INPUT -j TRELLIS-IN-00000000`);
    expect((await h1.exec(ask)).stdout).toBe('c1\n');
  });

  it('leave a published port to a process that had it first, and report a process that binds it later', async () => {
    const view = viewOf(h1, [
      portOf({ local: [c1], fixed: { number: 8085, reach: 'host', isPublic: true } }),
    ]);
    const open = async () => {
      const program = await h1.spawn(['busybox', 'httpd', '-f', '-p', '8085', '-h', '/tmp']);
      await eventually(
        async () => /:1F95 .* 0A /.test(await h1.mustExec('cat /proc/net/tcp /proc/net/tcp6')),
        { withinMs: 10_000 },
      );
      return program;
    };
    const status = `curl -s -m 2 -o /dev/null -w '%{http_code}' http://${h1.ip}:8085/`;
    const first = await open();
    const taken = await callNames(h1, { action: 'reconcile', view, config });
    const owner = expect.stringMatching(/^busybox \(process \d+\)$/);
    expect(taken.outcomes[0]?.failures).toMatchObject([
      { item: 'site/http', code: 'PORT_TAKEN', details: { port: 8085, owner } },
    ]);
    expect(await h2.mustExec(status)).toBe('404');
    await first.signal('KILL');
    await first.exited;
    const free = await callNames(h1, { action: 'reconcile', view, config });
    expect(free.outcomes[0]?.failures).toEqual([]);
    expect(await h2.mustExec(status)).toBe('200');
    // No daemon is running now, so another process can bind the port.
    const second = await open();
    const contested = await callNames(h1, { action: 'reconcile', view, config });
    // The service keeps the port, and the other process is the one that is unreachable.
    const reason = expect.stringMatching(
      /busybox \(process \d+\), which also listens on it, is unreachable/,
    ) as string;
    expect(contested.outcomes[0]?.failures).toMatchObject([
      { item: 'site/http', code: 'CONFLICT', details: { reason } },
    ]);
    expect(await h2.mustExec(status)).toBe('200');
    await second.signal('KILL');
    await second.exited;
  });

  it('redirect an existing UDP flow to a new target', async () => {
    const udp = portOf({ name: 'dns', protocol: 'udp', number: 20_002, container: 5300 });
    const answer = (name: string) =>
      `require('dgram').createSocket('udp4').on('message',function(m,r){this.send('${name}',r.port,r.address)}).bind(5300)`;
    for (const name of ['c1', 'c2'])
      await h1.spawn(['nsenter', `--net=/run/netns/${name}`, process.execPath, '-e', answer(name)]);
    // A client that uses one socket, and therefore one flow. It sends a request every 20 ms and prints each response.
    const client = (to: string) =>
      `const s=require('dgram').createSocket('udp4');s.on('message',m=>console.log(String(m)));s.bind(0);setInterval(()=>s.send('x',${to}),20)`;
    await callNames(h1, {
      action: 'reconcile',
      view: viewOf(h1, [{ ...udp, local: [c1] }]),
      config,
    });
    const asking = await Promise.all(
      [`20002,'${virtualAddress}'`, `5300,'${ownAddress}'`].map((to) =>
        h1.spawn([process.execPath, '-e', client(to)]),
      ),
    );
    const isAnsweredBy = (name: string) =>
      asking.every((one) => one.log().trimEnd().endsWith(name));
    await eventually(() => isAnsweredBy('c1'), { withinMs: 5_000 });
    await callNames(h1, {
      action: 'reconcile',
      view: viewOf(h1, [{ ...udp, local: [c2] }]),
      config,
    });
    await eventually(() => isAnsweredBy('c2'), { withinMs: 5_000 });
    for (const one of asking) await one.signal('KILL');
  });

  it('close connections to the previous host of an exclusive service, and no other connections', async () => {
    const exclusive = portOf({ name: 'sql', number: 20_003, container: 5400, isExclusive: true });
    const shared = portOf({ name: 'chat', number: 20_004, container: 5400 });
    const on = (address: string) =>
      viewOf(h1, [
        { ...exclusive, local: [address] },
        { ...shared, local: [address] },
      ]);
    const serve = (name: string) =>
      `require('net').createServer(s=>s.on('error',()=>0).on('data',d=>d.includes('?')&&s.write('${name}'))).listen(5400)`;
    for (const name of ['c1', 'c2'])
      await h1.spawn(['nsenter', `--net=/run/netns/${name}`, process.execPath, '-e', serve(name)]);
    for (const address of [c1, c2])
      await eventually(
        async () => (await h1.exec(`busybox nc -w 1 ${address} 5400 </dev/null`)).code === 0,
        {
          withinMs: 10_000,
          what: `the server listens on ${address}`,
        },
      );
    // A client that sends requests continuously without a timeout, and reconnects when its connection closes.
    const client = `const go=(n)=>{const s=require('net').connect(n,'${virtualAddress}');
      const t=setInterval(()=>s.write('?'),20);const say=(what)=>console.log(n+' '+what);
      s.on('data',say).on('error',e=>say(e.code)).on('close',()=>{clearInterval(t);setTimeout(go,20,n)})};
      go(20003);go(20004)`;
    // A client that only waits and sends nothing more, so only its own kernel can tell it that the connection has
    // closed.
    const waiting = (to: string) => `require('net').connect(${to}).on('connect',function(){
      this.write('.')}).on('error',e=>console.log(e.code))`;
    const inside = ['nsenter', '--net=/run/netns/c2'];
    const number = `20003,'${virtualAddress}'`;
    await callNames(h1, { action: 'reconcile', view: on(c1), config });
    const asking = await h1.spawn([process.execPath, '-e', client]);
    const output = () => asking.log().split('\n');
    const waiters = await Promise.all(
      [
        { enter: [], to: number },
        { enter: inside, to: number },
        { enter: inside, to: `5400,'${ownAddress}'` },
      ].map(({ enter, to }) => h1.spawn([...enter, process.execPath, '-e', waiting(to)])),
    );
    const isHeard = (port: number) =>
      `conntrack -L -p tcp --orig-port-dst ${port} --state ESTABLISHED | wc -l`;
    await eventually(async () => Number(await h1.mustExec(isHeard(20_003))) >= 3, {
      withinMs: 10_000,
    });
    await eventually(async () => Number(await h1.mustExec(isHeard(5_400))) >= 1, {
      withinMs: 10_000,
    });
    await eventually(() => output().includes('20003 c1') && output().includes('20004 c1'), {
      withinMs: 10_000,
    });
    // Simulate a host that has lost power, and therefore sends no TCP reset.
    await h1.mustExec('ip link set vc1 down');
    onTestFinished(async () => {
      await asking.signal('KILL');
      await h1.mustExec('ip link set vc1 up');
    });
    const none = viewOf(h1, [exclusive, shared]);
    await callNames(h1, { action: 'reconcile', view: none, config });
    await callNames(h1, { action: 'reconcile', view: on(c2), config });
    await eventually(() => output().includes('20003 c2'), { withinMs: 30_000 });
    expect(output()).toContain('20003 ECONNABORTED');
    await eventually(() => waiters.every((waiter) => waiter.log() === 'ECONNABORTED\n'), {
      withinMs: 10_000,
      what: 'idle clients on the host and in a container are disconnected',
    });
    const before = output().length;
    await h1.mustExec('ip link set vc1 up');
    await eventually(() => output().slice(before).includes('20004 c1'), { withinMs: 30_000 });
    expect(output().filter((line) => /^20004 (?!(c1)+$)/.test(line))).toEqual([]);
  });

  it('reset connections that the daemon proxies to the previous host of an exclusive service, and no others', async () => {
    const published = (number: number) => ({
      name: `p${number}`,
      number: 20_000 + number,
      fixed: { number, reach: 'cluster' as const, isPublic: true },
    });
    const on = (place: object) =>
      viewOf(h1, [
        portOf({ ...published(21), ...place, isExclusive: true }),
        portOf({ ...published(22), ...place }),
      ]);
    const [before, after] = [on({ remote: [h2.ip] }), on({ local: [c1] })];
    const echo = `for (const port of [20021, 20022])
      require('net').createServer(s=>s.on('error',()=>0).pipe(s)).listen(port,()=>console.log(port))`;
    const server = await h2.spawn([process.execPath, '-e', echo]);
    onTestFinished(() => server.signal('KILL'));
    await eventually(() => server.log().includes('20022'), { withinMs: 30_000 });
    const program = `
      import { once } from 'node:events';
      import { connect } from 'node:net';
      import { startNames } from '${new URL('../testbed/names-runner.ts', import.meta.url).href}';
      const [before, after, config] = ${JSON.stringify([before, after, config])};
      const names = await startNames({ view: before, config });
      await names.reconcile(before, AbortSignal.timeout(60_000));
      const clients = [connect(21, '127.0.0.1'), connect(22, '127.0.0.1')];
      const ask = (client) => {
        if (client.errored) return client.errored.code;
        client.write('open');
        return once(client, 'data').then(String, (error) => error.code);
      };
      for (const client of clients) client.on('error', () => undefined);
      console.log(...(await Promise.all(clients.map(ask))));
      await names.reconcile(after, AbortSignal.timeout(60_000));
      console.log(...(await Promise.all(clients.map(ask))));
      for (const client of clients) client.destroy();
      await names.stop();`;
    expect(await h1.mustExec([process.execPath, '--input-type=module', '-e', program])).toBe(
      'open open\nECONNRESET open\n',
    );
  });

  it('are restored from disk after a reboot', async () => {
    const sorted = async () => (await tablesOf(h1, iptables)).split('\n').toSorted();
    const own = viewOf(h1, [portOf({ local: [c1, c2] })]);
    await callNames(h1, { action: 'reconcile', view: own, config });
    const ownRules = await sorted();
    await callNames(h1, { action: 'reconcile', view: both(), config });
    const script = `${namesStateDir}/restore.sh`;
    const rules = await sorted();
    await h1.mustExec(`${loseAddresses}
      ${iptables} -t nat -F; ${iptables} -t nat -X; ${iptables} -F; ${iptables} -X
      ${engineRules(h1, iptables)}`);
    expect((await h1.exec(`curl -s -m 2 ${url}`)).code).not.toBe(0);
    await h1.mustExec(script);
    await h1.mustExec(script);
    // After booting, a host reaches only its local instances. Remote instances are added again once the daemon knows
    // about them.
    expect(await sorted()).toEqual(ownRules);
    for (const to of [url, plainUrl])
      for (const from of ['c1', undefined])
        expect((await ask(h1, to, from))['FAILED']).toBeUndefined();
    const after = await callNames(h1, { action: 'reconcile', view: both(), config });
    expect(after.outcomes[0]).toMatchObject({ changes: [expect.any(String)], failures: [] });
    expect(await sorted()).toEqual(rules);
  });

  it('are removed completely, and nothing else is removed', async () => {
    await callNames(h1, { action: 'purge', view: both(), config });
    await h1.mustExec(
      `${iptables} -A INPUT -s 9.9.9.9/32 -j DROP; ${iptables} -t nat -N MINE || true; ${iptables} -t nat -A MINE -p tcp --dport 20001 -j RETURN`,
    );
    h1.writeFile('/etc/hosts', '127.0.0.1 localhost\n# mine\n10.0.0.9 other.internal', 0o640);
    const tables = await tablesOf(h1, iptables);
    const hosts = h1.readFile('/etc/hosts');
    await callNames(h1, { action: 'reconcile', view: both(), config });
    expect(await tablesOf(h1, iptables)).not.toBe(tables);
    expect(h1.readFile('/etc/hosts')).toContain(`${virtualAddress} site.prod.internal`);
    expect(await h1.mustExec('stat -c %a /etc/hosts')).toBe('640\n');
    await callNames(h1, { action: 'purge', view: both(), config });
    expect(await tablesOf(h1, iptables)).toBe(tables);
    expect(h1.readFile('/etc/hosts')).toBe(hosts);
    expect(await h1.mustExec('ip addr show dev lo')).not.toContain(virtualAddress);
    expect(await h1.mustExec('ip route show table local')).not.toContain('169.254.');
    expect(await h1.mustExec(`ls ${namesStateDir}`)).toBe('');
    await callNames(h1, { action: 'purge', view: both(), config });
    await callNames(h2, { action: 'purge', view: second(), config });
  });
});

describe('service names on unusual hosts', () => {
  it('keep working if iptables is missing, and report what to install', async () => {
    const view = viewOf(h1, [portOf({ local: [c1] })]);
    const { outcomes } = await callNames(h1, {
      action: 'reconcile',
      view,
      config: { iptables: 'iptables-none' },
    });
    expect(outcomes[0]?.failures).toMatchObject([
      { item: 'rules', code: 'TOOL_MISSING', isTransient: true },
    ]);
    expect(h1.readFile('/etc/hosts')).toContain('site.prod.internal');
    await callNames(h1, { action: 'purge', view, config: { iptables: 'iptables-none' } });
    expect(h1.readFile('/etc/hosts')).not.toContain('site.prod.internal');
  });

  it('are written in place when the hosts file is a mount point', async () => {
    await h2.mustExec('cp /etc/hosts /tmp/hosts; mount --bind /tmp/hosts /etc/hosts');
    const view = viewOf(h2, [portOf({ local: [d1] })]);
    const { outcomes } = await callNames(h2, { action: 'reconcile', view });
    expect(outcomes[0]?.failures).toEqual([]);
    expect(await h2.mustExec('cat /tmp/hosts')).toContain('site.prod.internal');
    expect(await h2.mustExec("ls /etc | grep -c '^hosts.*[.]tmp$' || true")).toBe('0\n');
    await callNames(h2, { action: 'purge', view });
    expect(await h2.mustExec('cat /tmp/hosts')).not.toContain('site.prod.internal');
  });
});
