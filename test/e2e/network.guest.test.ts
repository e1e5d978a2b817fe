/** The kernel's WireGuard in an emulated machine, whose three network namespaces stand for hosts. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DiskGuest } from '../testbed/disk-guest.ts';

let guest: DiskGuest;
const tunnel = async (action: string, n: number) =>
  JSON.parse(await guest.run(`ip netns exec h${n} node /root/tunnel.mjs ${action} ${n}`));
const ping = (seconds: number) =>
  guest.run(
    `ip netns exec h2 timeout ${seconds} sh -c 'until ping -c 1 -W 1 -s 1392 -M do 10.212.0.3; do :; done' | tail -3`,
  );
const recreate = (n: number) =>
  `ip -n h${n} link delete trellis-000000${n}; ip netns exec h${n} sh /root/h${n}/restore.sh boot`;

beforeAll(async () => {
  const dir = mkdtempSync(path.join(tmpdir(), 'trellis-guest-code-'));
  try {
    const entryPoints = [path.join(import.meta.dirname, '../testbed/guest-tunnel.ts')];
    await build({
      entryPoints,
      outfile: path.join(dir, 'tunnel.mjs'),
      bundle: true,
      platform: 'node',
      format: 'esm',
    });
    guest = await DiskGuest.create(dir, ['tunnel.mjs']);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  await guest.boot();
  await guest.run(`tar -C /root -xf /dev/vdb
    for n in 1 2 3; do ip netns add h$n; ip -n h$n link set lo up; done
    ip netns exec h1 iptables -P FORWARD DROP
    for n in 2 3; do
      ip -n h1 link add to$n up type veth peer eth0 netns h$n
      ip -n h1 address add 10.44.$n.1/24 dev to$n
      ip -n h$n address add 10.44.$n.2/24 dev eth0
      ip -n h$n link set eth0 up
    done`);
}, 1_500_000);

afterAll(() => guest?.destroy());

describe("the kernel's WireGuard", { timeout: 300_000 }, () => {
  it('relays full-size packets', async () => {
    for (const n of [1, 2, 3]) await tunnel('create', n);
    expect(await ping(60)).toContain(' 1 received');
    expect(await tunnel('probe', 2)).toEqual({
      driver: 'kernel',
      handshakes: [true, false],
      mtu: 1_420,
    });
  });

  it('is restored by the boot script', async () => {
    await guest.run(recreate(2));
    expect(await ping(60)).toContain(' 1 received');
  });

  it('accepts a peer whose clock was set back only after its entry is recreated', async () => {
    // As behind NAT, only the peer can start a handshake.
    await guest.run(`ip netns exec h2 iptables -A INPUT -i eth0 -p udp -m length --length 176 -j DROP
      date -s '-1 day'; ${recreate(2)}`);
    expect(await ping(8)).not.toContain(' 1 received');
    await tunnel('reset', 1);
    await guest.run(recreate(3));
    expect(await ping(60)).toContain(' 1 received');
  });

  it('is removed completely', async () => {
    const left = await guest.run(
      "ip netns exec h1 sh -c 'sh /root/h1/remove.sh; ip link; ip route; iptables-save'",
    );
    expect(left).not.toMatch(/trellis|10\.212|240\./);
  });
});
