/**
 * Tests a Debian VM with SELinux enforcing and firewalld. It creates the cluster, and two testbed hosts join it later.
 * The tests run in order, and each fails if SELinux denies anything.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { BundleVariants } from '../testbed/bundle-variants.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { guestAddress, SelinuxGuest, selinuxImage } from '../testbed/selinux-guest.ts';
import { Testbed } from '../testbed/testbed.ts';
import { tourLines } from '../testbed/tour.ts';
import { version } from '../../daemon/base/version.ts';

const floatingAddress = '10.44.0.101';
const timeoutFactor = '10';
const slow = { timeoutMs: 300_000 };
/** In emulation, the first deployment takes longer than the default timeout. */
const slowWait = '--wait --timeout 8m';

let cluster: TestCluster;
let guest: SelinuxGuest;
let deniedCount = 0;

/** Returns the denials since the last call. */
async function newDenials(): Promise<string[]> {
  const log = await guest.run(
    "grep -aE 'avc: +denied|SELINUX_ERR' /var/log/audit/audit.log || [ $? = 1 ]",
  );
  const denials = log.split('\n').slice(deniedCount, -1);
  deniedCount += denials.length;
  return denials;
}

async function waitFor(read: () => Promise<string>, pattern: RegExp): Promise<void> {
  const isMet = async (): Promise<boolean> => {
    expect(await read()).toMatch(pattern);
    return true;
  };
  await eventually(isMet, { withinMs: 360_000, everyMs: 3_000 });
}

const onPeer = (command: string): Promise<string> => cluster.bed.host(0).mustExec(command, slow);
const visit = (): Promise<string> =>
  onPeer(`curl -fsSm20 --noproxy '*' -H 'Host: sample.test' http://${guestAddress}/`);
const domainOf = (unit: string): Promise<string> =>
  guest.run(`ps -o label= -p $(systemctl show --value -p MainPID ${unit})`);

beforeAll(async () => {
  const image = await selinuxImage();
  const bed = await Testbed.create({ hosts: 2, engines: false });
  cluster = new TestCluster(bed, { TRELLIS_TIMEOUT_FACTOR: timeoutFactor });
  guest = new SelinuxGuest(image, bed);
  const bundles = await BundleVariants.build();
  try {
    const pack =
      'cd "$1"; tar -xzf "$2"; cp "$2" bundle.tar.gz; tar -cf files.tar trellis/share bundle.tar.gz -C "$3" bootstrap/sample';
    await mustRun('sh', ['-ec', pack, 'sh', bed.dir, await bundles.make(version), repoDir], slow);
  } finally {
    bundles.remove();
  }
  await guest.boot(`${bed.dir}/files.tar`);
  await guest.run(`tar -xf /dev/vdb; rm /usr/sbin/ufw; mkdir /etc/trellis
    echo TRELLIS_TIMEOUT_FACTOR=${timeoutFactor} >/etc/trellis/daemon.env`);
  // The denials of the boot are not those of Trellis, which is not installed yet.
  await newDenials();
}, 40 * 60_000);

afterEach(async () => expect(await newDenials()).toEqual([]), 120_000);

afterAll(async () => {
  await guest?.destroy();
  await cluster?.destroy();
});

describe('a host with SELinux and firewalld', { timeout: 1_200_000 }, () => {
  test('enforces the policy, and records a denial', async () => {
    expect(await guest.run('getenforce; firewall-cmd --state')).toBe('Enforcing\nrunning\n');
    const confined = 'touch /var/lib/rules; systemd-run -q --wait nft -f /var/lib/rules';
    await expect(guest.run(confined)).rejects.toThrow('exit code 1');
    expect((await newDenials()).join()).toMatch(/comm="nft".*permissive=0/);
  });

  test('is refused while the policy forbids executable memory', async () => {
    const script = `trap 'setsebool allow_execmem on' EXIT; setsebool allow_execmem off
      sh trellis/share/install.sh`;
    await expect(guest.run(script)).rejects.toThrow('setsebool -P allow_execmem on');
  });

  test('is installed from a bundle, with a command that sudo finds', async () => {
    await guest.run(
      'sh trellis/share/install.sh --bundle bundle.tar.gz --name testbed; sudo trellis --version',
    );
    expect(await guest.run('stat -Lc %C /usr/local/bin/trellis')).toContain(':bin_t:');
    for (const unit of ['trellis', 'trellis-guard'])
      expect(await domainOf(unit)).toContain(':system_r:unconfined_t:');
  });

  test('runs the README tour', async () => {
    const tour = tourLines().join('\n').replaceAll('npx ', '');
    const printed = await guest.run(tour.replaceAll('--wait', slowWait));
    expect(printed).toContain('Hello from Trellis, visitor 1\n');
    expect(printed).toContain('Welcome from Trellis, visitor 2\n');
    expect(await guest.run('grep sample /etc/hosts; stat -c %C /etc/hosts')).toContain(
      ':net_conf_t:',
    );
  });

  test('backs up a project and restores it', async () => {
    await guest.run(`echo long-password | trellis secret put password
      trellis repository add disk /srv/backups --password-secret password
      echo 'x-trellis: { backup: { repository: disk } }' >>sample/compose.yaml
      trellis apply -f sample/compose.yaml ${slowWait}
      trellis backup run sample
      curl -fsS http://127.0.0.1:8080/ | grep 'visitor 3'
      trellis backup restore sample --yes`);
    await waitFor(() => guest.run('curl -fsS http://127.0.0.1:8080/'), /visitor 3\n/);
  });

  test('responds to probes and relays packets in the private network', async () => {
    const ticket = await guest.run(
      'trellis role create peer >&2; trellis invite --role peer --uses 2 --json',
    );
    for (const host of cluster.bed.hosts) {
      await host.mustExec(`iptables -A INPUT -p udp --dport 7442 ! -s ${guestAddress} -j DROP`);
      await cluster.startDaemon(host.index);
      host.writeFile('/run/ticket', ticket, 0o600);
      await cluster.json(host.index, ['join', '--code-file', '/run/ticket']);
    }
    const doctor = async (): Promise<string> =>
      (await cluster.trellis(0, ['doctor', '--verbose'])).stdout;
    await waitFor(doctor, /tunnel to h2 .*relayed through guest; packets/);
    await waitFor(doctor, /tunnel to guest .*direct; packets/);
  });

  test("keeps packets with Tailscale's mark out of the tunnel", async () => {
    const send = (mark: number): Promise<string> =>
      guest.run(`peer=$(ip route | awk '/^10.212/ { print $1; exit }'); test -n "$peer"
      python3 -c "from socket import *; s = socket(type=SOCK_DGRAM); s.setsockopt(SOL_SOCKET, SO_MARK, ${mark}); s.sendto(b'', ('$peer', 41641))"`);
    await send(0);
    await expect(send(0x8_00_00)).rejects.toThrow('not permitted');
  });

  test('runs keepalived, dnsmasq and tgtd', async () => {
    await guest.run(`trellis env set dns.upstream ${cluster.bed.host(0).ip}; trellis env set dns.role main
      trellis address set main ${floatingAddress}
      trellis pool add guest --size 128Mi --yes`);
    await waitFor(() => guest.run(`ip address show to ${floatingAddress}`), /eth0/);
    for (const program of [/"dnsmasq"/, /"tgtd"/])
      await waitFor(() => guest.run('ss -ltnp'), program);
  });

  // From here on the daemon polls firewalld, which takes much of the emulated CPU.
  test('serves a site to the LAN', async () => {
    await guest.run(
      'trellis site add sample.test --service sample-site --tls off --yes --timeout 13m',
    );
    await waitFor(visit, /Welcome/);
  });

  test('restores its rules and the tunnel with the boot units alone', async () => {
    const restored = await guest.run(`systemctl stop trellis
      tunnel=$(wg show interfaces)
      firewall-cmd -q --zone=trusted --remove-interface=$tunnel; ip link delete $tunnel
      nft delete $(nft list tables | grep trellis_fw)
      systemctl restart trellis-firewall trellis-forwarding
      nft list tables; wg show $tunnel listen-port; firewall-cmd --get-zone-of-interface=$tunnel`);
    expect(restored).toMatch(/trellis_fw.*\n7442\ntrusted\n/s);
  });

  test('leaves no link, unit or firewalld setting when it is uninstalled', async () => {
    const left = await guest.run(`sh /usr/local/lib/trellis/install.sh uninstall --force
      ls /usr/bin /etc/systemd/system; firewall-cmd --list-ports; firewall-cmd --zone=trusted --list-interfaces`);
    expect(left).not.toMatch(/trellis|\d\/(tcp|udp)/);
  });
});
