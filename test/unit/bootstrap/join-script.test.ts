/** Tests the join command and script against real TLS servers on loopback. End-to-end tests cover real installations. */
import { execFile, execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  installParts,
  pinnedScript,
  renderCloudInit,
  renderInvitation,
  renderJoinCommand,
  renderJoinCommandWithoutCurl,
  renderJoinScript,
} from '../../../bootstrap/install/join-script.ts';
import { hostMinimums } from '../../../crdt/facts/minimums.ts';
import type { ClusterId } from '../../../crdt/ids.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { leasePortDefault } from '../../../daemon/lease/guard-start.ts';
import {
  issueCertificate,
  createCertificateAuthority,
  pemOf,
} from '../../../daemon/trust/certificates.ts';
import { writeCode } from '../../../daemon/trust/codes.ts';
import { version } from '../../../daemon/base/version.ts';
import { parse } from 'yaml';

const served = '#!/bin/sh\necho "ran with $code and $# options"\n';
const root = path.resolve(import.meta.dirname, '../../..');
const code = 'ABCD-EFGH-2345';
const clusterId = 'a'.repeat(32) as ClusterId;

interface Member {
  readonly server: Server;
  readonly peer: string;
  readonly seen: { path: string; body: string }[];
}

let caPem: string;
let good: Member;
let foreign: Member;
let answer = { status: 200, body: '{}' };

async function member(
  clusterName: string,
  authority: Awaited<ReturnType<typeof createCertificateAuthority>>,
): Promise<Member> {
  const dnsNames = [`${clusterName}.trellis.internal`];
  const issued = await issueCertificate({
    authority,
    dnsNames,
    addresses: ['127.0.0.1'],
    nowWallMs: Date.now(),
  });
  const seen: { path: string; body: string }[] = [];
  const server = createServer({ key: issued.keyPem, cert: issued.certPem }, (request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => (body += chunk.toString()));
    request.on('end', () => {
      seen.push({ path: request.url ?? '', body });
      if (request.url?.startsWith('/join') === true) return response.end(served);
      response.statusCode = answer.status;
      return response.end(answer.body);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { server, peer: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen };
}

beforeAll(async () => {
  const made = { clusterName: 'demo', clusterId: 'a'.repeat(32), nowWallMs: Date.now() };
  const authority = await createCertificateAuthority(made);
  const other = await createCertificateAuthority({ ...made, clusterId: 'b'.repeat(32) });
  caPem = pemOf(authority.certificateDer);
  good = await member('demo', authority);
  foreign = await member('demo', other);
});

afterAll(() => {
  good.server.close();
  foreign.server.close();
});

function target(peers: readonly string[]): {
  caPem: string;
  clusterName: string;
  peers: readonly string[];
  code: string;
} {
  return { caPem, clusterName: 'demo', peers, code };
}

function sh(
  script: string,
  options: { shell?: string; env?: Record<string, string> } = {},
): Promise<{ exit: number; out: string; err: string }> {
  return new Promise((resolve) => {
    const env = { PATH: process.env['PATH'], ...options.env };
    const child = execFile(options.shell ?? 'sh', [], { env, timeout: 20_000 }, (error, out, err) =>
      resolve({ exit: error === null ? 0 : Number(error.code), out, err }),
    );
    child.stdin?.end(script);
  });
}

const dead = '127.0.0.1:1';
const name = os.hostname();
const release = { version, level: knownLevel };

describe.each([
  ['curl', renderJoinCommand],
  ['openssl', renderJoinCommandWithoutCurl],
] as const)('the join command for %s', (_, render) => {
  test.each(['dash', 'bash'])(
    "runs a member's script in %s with the invitation code",
    async (shell) => {
      const { out, exit } = await sh(render(target([good.peer])), { shell });
      expect({ out, exit }).toEqual({ out: `ran with ${code} and 0 options\n`, exit: 0 });
    },
  );

  test('fits on one line, forwards options, and tries the next peer if one is down', async () => {
    const line = render({ ...target([dead, good.peer]), options: ['--name', 'h2'] });
    expect(line).not.toContain('\n');
    expect((await sh(line)).out).toBe(`ran with ${code} and 2 options\n`);
  });

  test('omits peer addresses that could break the shell command', () => {
    const line = render(target(['fe80::1%eth0:8443', '$(reboot):1', '[fd00::2]:8443']));
    expect(line).toContain('[fd00::2]:8443');
    expect(line).not.toMatch(/eth0|reboot/);
    expect(() => render(target(['fe80::1%eth0:8443']))).toThrow('is not in the form ADDRESS:PORT');
  });

  test('runs nothing from a server outside the cluster', async () => {
    const before = foreign.seen.length;
    const { out, exit, err } = await sh(render(target([foreign.peer])));
    expect(out).toBe('');
    // A wrong clock also makes certificate verification fail, so the error mentions the time.
    expect(err).toMatch(
      /the clock on this host shows \d{4}-\d\d-\d\d .*; if that is wrong, correct it/,
    );
    expect(exit).not.toBe(0);
    expect(foreign.seen).toHaveLength(before);
  });

  test('skips a server outside the cluster and tries the next peer', async () => {
    expect((await sh(render(target([foreign.peer, good.peer])))).out).toContain('ran with');
  });

  test('runs the script only if it matches the pinned hash', async () => {
    const script = createHash('sha256').update(served).digest('hex');
    const pins = { script, bundle: { arch: 'x64', sha256: 'ab'.repeat(32) }, codeKey: 'cd' };
    good.seen.length = 0;
    for (const shell of ['dash', 'bash']) {
      const line = render({ ...target([dead, good.peer]), pins, invite: '3f2a' });
      expect(line).not.toContain('\n');
      expect(await sh(line, { shell })).toMatchObject({
        out: `ran with ${code} and 0 options\n`,
        exit: 0,
      });
    }
    expect(good.seen.map((one) => one.path)).toEqual(Array(2).fill('/join/script?invite=3f2a'));
    const other = render({ ...target([good.peer]), pins: { script: 'ef'.repeat(32) } });
    const { out, err, exit } = await sh(other);
    expect([out, exit]).toEqual(['', 1]);
    expect(err).toContain('no cluster host served the installer');
  });

  test('does not leave the invitation code in a shell variable', async () => {
    const { out } = await sh(`${render(target([good.peer]))}\nset | grep -c ${code} || true\n`);
    expect(out).toContain('\n0\n');
  });
});

describe('the join script', () => {
  const needy = {
    ...hostMinimums,
    cpuCount: 9999,
    memoryBytes: 2 ** 60,
    diskFreeBytes: 2 ** 60,
    kernel: '99.1',
  };

  /**
   * Point the script at a temporary directory, so that the test does not depend on whether this machine is in a
   * cluster.
   */
  let place: string;
  beforeAll(() => void (place = mkdtempSync(path.join(os.tmpdir(), 'trellis-place-'))));
  afterAll(() => rmSync(place, { recursive: true }));

  function placed(script: string): string {
    const places = {
      state: 'state',
      link: 'trellis',
      run: 'run',
      prefix: 'lib',
      package_home: 'package',
    };
    return Object.entries(places).reduce((text, [name, at]) => {
      const line = new RegExp(`^${name}=/.*$`, 'm');
      expect(text).toMatch(line);
      return text.replace(line, `${name}=${path.join(place, at)}`);
    }, script);
  }

  /** Runs the script with --check, which stops after the checks and installs nothing. */
  async function check(options: {
    peers: readonly string[];
    minimums?: typeof needy;
    path?: string;
    given?: string;
    ports?: number[];
  }) {
    // Check no ports by default, so that the test does not depend on which are free on this machine.
    const { peers, minimums, ports = [] } = options;
    const script = renderJoinScript({
      caPem,
      clusterName: 'demo',
      peers,
      ports,
      ...(minimums && { minimums }),
    });
    const env = options.path === undefined ? {} : { PATH: options.path };
    const first = `set -- --check --no-engine\ncode=${options.given ?? code}\n`;
    return sh(first + placed(script), { env });
  }

  test('uses an installed daemon, unless it is stopped or already a member', async () => {
    answer = { status: 200, body: '{}' };
    writeFileSync(path.join(place, 'trellis'), '');
    const installed = await check({ peers: [good.peer] });
    chmodSync(path.join(place, 'trellis'), 0o755);
    expect((await check({ peers: [good.peer] })).exit).toBe(0);
    mkdirSync(path.join(place, 'state'));
    writeFileSync(path.join(place, 'state', 'cluster.json'), '{}');
    const member = await check({ peers: [good.peer] });
    for (const name of ['trellis', 'state']) rmSync(path.join(place, name), { recursive: true });
    expect([installed.exit, installed.err]).toEqual([
      3,
      expect.stringMatching(/already installed, but its daemon is not running/),
    ]);
    expect([member.exit, member.err]).toEqual([3, expect.stringContaining('belongs to a cluster')]);
  });

  test('is valid for sh, dash and busybox', () => {
    const script = renderJoinScript({ caPem, clusterName: 'demo', peers: [good.peer] });
    for (const [command, ...args] of [
      ['sh', '-n'],
      ['dash', '-n'],
      ['busybox', 'sh', '-n'],
    ] as const) {
      execFileSync(command, args, { input: script });
    }
    expect(script).not.toMatch(/@[A-Z_]+@/);
  });

  test('validates the code with a member first, without putting it on a command line', async () => {
    answer = { status: 200, body: '{}' };
    good.seen.length = 0;
    const { err, exit } = await check({ peers: [dead, good.peer] });
    expect(err).toContain('can join demo; nothing was installed');
    expect(exit).toBe(0);
    expect(good.seen).toEqual([
      { path: '/api/v1/join/check', body: JSON.stringify({ code, name, ...release }) },
    ]);
  });

  test('validates the code without curl', async () => {
    answer = { status: 200, body: '{}' };
    good.seen.length = 0;
    const bin = mkdtempSync(path.join(os.tmpdir(), 'no-curl-'));
    const tools =
      'sh mktemp id uname cat awk getconf df grep head sed tr openssl date timeout rm tar';
    for (const tool of tools.split(' ')) symlinkSync(`/usr/bin/${tool}`, path.join(bin, tool));
    const { exit, err } = await check({ peers: [good.peer], path: bin });
    rmSync(bin, { recursive: true });
    expect({ exit, err }).toMatchObject({ exit: 0 });
    expect(good.seen).toEqual([
      { path: '/api/v1/join/check', body: JSON.stringify({ code, name, ...release }) },
    ]);
  });

  test('exits with 3 and a clear message if the code is rejected, and installs nothing', async () => {
    const message =
      'the invitation code was rejected: it has expired; create a new one with `trellis invite` on a cluster host';
    answer = { status: 403, body: JSON.stringify({ error: { code: 'INVITE_REFUSED', message } }) };
    const { err, exit } = await check({ peers: [good.peer] });
    expect(err).toContain(`${message}. Nothing was installed`);
    expect(exit).toBe(3);
  });

  test('lists all unmet requirements at once and exits with 3', async () => {
    answer = { status: 200, body: '{}' };
    const { err, exit } = await check({ peers: [good.peer], minimums: needy });
    expect(err).toMatch(/cpu: found \d+, need at least 9999/);
    expect(err).toMatch(/memory: found \d+ MiB, need at least 1099511627776 MiB/);
    expect(err).toMatch(/disk: found \d+ MiB free/);
    expect(err).toMatch(/kernel: found \S+, need at least 99\.1/);
    expect(exit).toBe(3);
    // The failure is also reported to the cluster, because the inviting operator may not see this host's terminal.
    const { trouble: problem } = JSON.parse(good.seen.at(-1)?.body ?? '') as { trouble: string };
    expect(problem).toMatch(
      /^this host does not meet the minimum requirements; nothing was installed: cpu: found \d+, need at least 9999; memory: /,
    );
    answer = { status: 403, body: '{}' };
    good.seen.length = 0;
    await check({ peers: [good.peer], minimums: needy });
    expect(good.seen).toHaveLength(1);
  });

  test('rejects a host on which a required port is in use', async () => {
    answer = { status: 200, body: '{}' };
    const port = Number(good.peer.split(':')[1]);
    const { err, exit } = await check({ peers: [good.peer], ports: [port] });
    expect(err).toContain(`port ${port}: in use by another process, must be free`);
    expect(exit).toBe(3);
  });

  test('sends nothing and exits with 1 if no server of the cluster responds', async () => {
    const before = foreign.seen.length;
    const { err, exit } = await check({ peers: [dead, foreign.peer] });
    expect(err).toContain('no member of demo responded');
    expect(exit).toBe(1);
    expect(foreign.seen).toHaveLength(before);
  });

  test('rejects a malformed code before contacting any member', async () => {
    const { exit, err } = await check({ peers: [good.peer], given: "'a\"b'" });
    expect({ exit, err }).toMatchObject({
      exit: 2,
      err: expect.stringContaining('the invitation code is not valid'),
    });
  });

  test('allows the lease port to be in use by the guard of an existing installation', async () => {
    const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-run-'));
    mkdirSync(path.join(dir, 'guard'));
    const look = `
      . ${path.join(root, 'bootstrap/install/install-common.sh')}
      run=${dir} ports=${leasePortDefault} no_engine=1
      min_cpus=1 min_memory_mib=1 min_disk_mib=1 min_kernel=1.0 min_engine=1.0
      is_listening() { true; }
      find_engine_shortfall() { true; }
      find_shortfalls
      printf '%s' "$shortfalls"`;
    const free = await sh(look);
    writeFileSync(path.join(dir, 'guard/guard.pid'), '99999999\n');
    const gone = await sh(look);
    // Any process with "guard" in its command line can stand in for the guard.
    const guard = `tail -f ${dir}/guard/guard.pid >/dev/null 2>&1 & echo $! >${dir}/guard/guard.pid`;
    const ours = await sh(`${guard}\n${look}\nkill $!`);
    rmSync(dir, { recursive: true });
    expect(free.out).toContain(`port ${leasePortDefault}: in use`);
    expect(gone).toMatchObject({ out: expect.stringContaining('in use'), err: '' });
    expect(ours).toMatchObject({ out: '', err: '' });
  });

  test("sends the code's key instead of the code, and uses the bundle hash from the invitation", async () => {
    answer = { status: 200, body: '{}' };
    good.seen.length = 0;
    const known = [
      'cluster=demo',
      `peers=${good.peer}`,
      `ca='${caPem.trim()}'`,
      `code_key=${'ab'.repeat(32)}`,
      `code=${writeCode(clusterId, randomBytes(16), true)}`,
      'set -- --check --no-engine',
    ];
    const script = placed(pinnedScript({ ports: [] }));
    const { exit } = await sh(`${known.join('\n')}\n${script}`);
    expect(exit).toBe(0);
    expect(good.seen).toEqual([
      {
        path: '/api/v1/join/check',
        body: JSON.stringify({ codeKey: 'ab'.repeat(32), name, ...release }),
      },
    ]);
    const functions = script.slice(0, script.lastIndexOf('code=${code-}'));
    const look = `work=$(mktemp -d) arch=x64 bundle=x64:${'12'.repeat(32)}\nbundle_hash && cat "$work/sha256"; rm -r "$work"`;
    expect((await sh(`${known.join('\n')}\n${functions}\n${look}`)).out).toContain('12'.repeat(32));
  });

  test.each(['dash', 'bash'])(
    'detects a mistyped code before installing anything, in %s',
    async (shell) => {
      const script = pinnedScript({ ports: [] });
      const functions = script.slice(0, script.lastIndexOf('code=${code-}'));
      const read = (given: string): ReturnType<typeof sh> =>
        sh(`cluster=demo code_key=ab code_file= code=${given}\n${functions}\nread_code`, { shell });
      // These bytes include a NUL, a percent sign, a backslash and a line feed.
      const valid = writeCode(clusterId, Buffer.from('00255c0aff80317f'.repeat(2), 'hex'), true);
      for (const given of [
        valid,
        valid.toUpperCase().replaceAll('0', 'O'),
        valid.replaceAll('-', ''),
      ])
        expect(await read(given)).toMatchObject({ exit: 0, err: '' });
      for (const given of [
        `${valid.slice(0, 10)}x${valid.slice(11)}`,
        valid.slice(0, -1),
        `${valid}0`,
      ])
        expect(await read(given)).toMatchObject({
          exit: 2,
          err: expect.stringContaining('mistyped'),
        });
    },
  );

  test('rejects an --advertise address that the host does not have, unless NAT may forward it', async () => {
    const advertise = (address: string, force = 0): ReturnType<typeof sh> =>
      sh(`unshare -rn sh -eu <<'END'
        ip link set lo up; ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up
        ip address add 10.0.0.5/24 dev eth0; ip route add default via 10.0.0.1
        . ${path.join(root, 'bootstrap/install/install-common.sh')}
        advertise=${address} force=${force}
        check_advertise\nEND`);
    const warned = { exit: 0, err: expect.stringContaining('only if NAT forwards it') };
    expect(await advertise('10.0.0.5')).toMatchObject({ exit: 0, err: '' });
    expect(await advertise('203.0.113.9')).toMatchObject(warned);
    expect(await advertise('10.0.0.6', 1)).toMatchObject(warned);
    expect(await advertise('10.0.0.6')).toMatchObject({
      exit: 2,
      err: expect.stringContaining('which has 10.0.0.5;'),
    });
    for (const address of ['10.0.5', '10.0.0.256', '0.0.0.0', '10.0.0.5:7440', 'fd00::9'])
      expect((await advertise(address)).exit, address).toBe(2);
  });

  test('does nothing if the download was truncated', async () => {
    const script = renderJoinScript({ caPem, clusterName: 'demo', peers: [good.peer] });
    const before = good.seen.length;
    for (const end of [script.lastIndexOf('code=${code-}'), script.lastIndexOf(' "$@"')])
      expect((await sh(`code=${code}\n${script.slice(0, end)}`)).out).toBe('');
    expect(good.seen).toHaveLength(before);
  });

  test('has the same minimum requirements as the inventory and install.sh', () => {
    const script = renderJoinScript({ caPem, clusterName: 'demo', peers: [good.peer] });
    const install = readFileSync(path.join(root, 'bootstrap/install.sh'), 'utf8');
    const lines = [
      `min_cpus=${hostMinimums.cpuCount}`,
      `min_memory_mib=${hostMinimums.memoryBytes / 2 ** 20}`,
      `min_disk_mib=${hostMinimums.diskFreeBytes / 2 ** 20}`,
      `min_kernel=${hostMinimums.kernel}`,
      `min_engine=${hostMinimums.engine}`,
      // The ports for peer traffic, lease traffic and the API.
      `ports='7440 ${leasePortDefault} 8443'`,
    ];
    for (const line of lines) {
      expect(script).toContain(`\n${line}\n`);
      expect(install).toContain(`\n${line}\n`);
    }
  });
});

test('the cloud-init user data runs the same join command', () => {
  const line = renderJoinCommand(target(['10.0.0.1:8443']));
  const data = parse(renderCloudInit(target(['10.0.0.1:8443']))) as {
    write_files: { path: string; permissions: string; content: string }[];
    runcmd: string[][];
  };
  expect(data.write_files[0]).toEqual({
    path: '/run/trellis-join.sh',
    permissions: '0700',
    content: expect.stringContaining(`\n${line}\n`) as string,
  });
  expect(data.runcmd).toHaveLength(2);
});

test.each([
  [{ peers: [] }, 'no cluster host has a known address'],
  [{ peers: ['10.0.0.1;reboot:1'] }, 'ADDRESS:PORT'],
  [{ clusterName: 'a b' }, 'DNS label'],
  [{ caPem: "'; reboot" }, 'PEM'],
  [{ code: '$(reboot)' }, 'the invitation code is malformed'],
  [{ options: ['--name', '`x`'] }, 'not allowed in a join command'],
])('rejects values that could inject shell code into the join command: %j', (change, reason) => {
  expect(() => renderJoinCommand({ ...target(['10.0.0.1:8443']), ...change })).toThrow(reason);
});

test('install.sh is valid for sh, dash and busybox', () => {
  for (const file of [
    'install.sh',
    ...installParts.map((one) => `install/${one}`),
    'release/trellis.sh',
  ]) {
    const input = readFileSync(path.join(root, 'bootstrap', file));
    for (const [command, ...args] of [
      ['sh', '-n'],
      ['dash', '-n'],
      ['busybox', 'sh', '-n'],
    ] as const) {
      execFileSync(command, args, { input });
    }
  }
});

test('the cloud-init user data retries until it succeeds or the code expires', async () => {
  const run = (expiresAtWallMs: number) => {
    const text = renderCloudInit({ ...target([good.peer]), expiresAtWallMs });
    const data = parse(text) as { write_files: { content: string }[] };
    // The network comes up during the first pause, and this machine's own state must not matter.
    const script = data.write_files[0]!.content.replace('/var/lib/', '/nonexistent/');
    return sh(`curl() { return 7; }; \n${script.replace('sleep 10', 'unset -f curl')}`);
  };
  expect(await run(Date.now() + 60_000)).toMatchObject({
    exit: 0,
    out: `ran with ${code} and 0 options\n`,
  });
  expect(await run(Date.now() - 1_000)).toMatchObject({ exit: 1, out: '' });
});

test('renders an invitation as a curl command, an openssl command or cloud-init user data', () => {
  const of = target(['10.0.0.1:8443']);
  expect(renderInvitation(of, 'curl')).toBe(renderJoinCommand(of));
  expect(renderInvitation(of, 'openssl')).toBe(renderJoinCommandWithoutCurl(of));
  expect(renderInvitation(of, 'cloud-init')).toBe(renderCloudInit(of));
});
