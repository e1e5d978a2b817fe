/**
 * Installs, joins and uninstalls Trellis on real hosts that have never had it, with no network except the bridge
 * between them. Everything a host writes ends up in its overlay upper directory, so the test can check file by file
 * that nothing is left behind.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildBundle } from '../../bootstrap/release/build.ts';
import { repoDir, type LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { Testbed } from '../testbed/testbed.ts';

let bed: Testbed;
let dir: string;
let bundle: string;
/** Paths of this machine's own Trellis installation, which are hidden from the test hosts. */
let hidden: readonly string[];

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-install-');
  bundle = (await buildBundle(dir)).file;
  bed = await Testbed.create({ hosts: 4, engines: true, hasTrellis: false });
  hidden = written(bed.host(3)).filter((file) => file.includes('trellis'));
}, 240_000);

afterAll(async () => {
  await bed?.destroy();
  rmSync(dir, { recursive: true, force: true });
});

/** Lists the files that the host has written to its disk, except those from the container engine, caches and apt. */
function written(host: LocalHost): string[] {
  const upper = path.join(host.dir, 'upper');
  const files = readdirSync(upper, { recursive: true, withFileTypes: true });
  return files
    .filter((entry) => !entry.isDirectory())
    .map((entry) => path.relative(upper, path.join(entry.parentPath, entry.name)))
    .filter(
      (file) =>
        !/^(var\/lib\/docker|var\/lib\/containerd|var\/cache|var\/lib\/apt|etc\/hosts$)/.test(file),
    )
    .sort();
}

async function json<T>(host: LocalHost, ...args: string[]): Promise<T> {
  return JSON.parse(await host.mustExec(['trellis', ...args, '--json'])) as T;
}

interface Host {
  readonly name: string;
  readonly state: string;
}

async function states(host: LocalHost): Promise<string[]> {
  const found = await json<readonly Host[] | { hosts: readonly Host[] }>(host, 'host', 'ls');
  const hosts = 'hosts' in found ? found.hosts : found;
  return hosts.map(({ name, state }) => `${name} ${state}`).sort();
}

function invite(
  host: LocalHost,
  ...args: string[]
): Promise<{ id: string; command: string; code: string }> {
  return json(host, 'invite', ...args);
}

const paste = (host: LocalHost, line: string) =>
  host.exec(['sh', '-c', line], { timeoutMs: 180_000 });

describe('machines without Trellis', { timeout: 240_000 }, () => {
  test('install.sh sets up the first host from a bundle file', async () => {
    await bed.host(0).mustExec('echo trellis:x:4321: >>/etc/group');
    const command = `umask 077; sh ${repoDir}/bootstrap/install.sh --bundle ${bundle} --name shop`;
    const { code, stderr } = await bed.host(0).exec(command, { timeoutMs: 180_000 });
    expect({ code, stderr }).toMatchObject({ code: 0 });
    await eventually(async () => (await states(bed.host(0))).join() === 'h1 ready', {
      withinMs: 30_000,
    });
  });

  test('members of the `trellis` group do not need sudo, and other users are told to use it', async () => {
    const as = (groups: string) =>
      bed
        .host(0)
        .exec(
          `cd /; HOME=/home/ada setpriv --reuid 1234 --regid 1234 ${groups} trellis host ls --json`,
        );
    const member = await as('--groups 4321');
    expect({ code: member.code, stderr: member.stderr }).toEqual({ code: 0, stderr: '' });
    expect(member.stdout).toContain('"h1"');
    const other = await as('--clear-groups');
    expect(other.code).not.toBe(0);
    expect(other.stdout + other.stderr).toContain('use sudo');
  });

  test('a second host joins with a single command, and both hosts list each other', async () => {
    const { command } = await invite(bed.host(0));
    const started = performance.now();
    const { code, stderr } = await paste(bed.host(1), command);
    expect({ code, stderr }).toMatchObject({ code: 0 });
    console.log(`from line to ready: ${Math.round(performance.now() - started)} ms`);
    for (const host of [bed.host(0), bed.host(1)]) {
      await eventually(
        async () => expect(await states(host)).toEqual(['h1 ready', 'h2 ready']) ?? true,
        {
          withinMs: 30_000,
        },
      );
    }
  });

  test('a revoked invitation code installs nothing and reports why', async () => {
    const { command, id } = await invite(bed.host(0));
    await bed.host(0).mustExec(['trellis', 'invite', 'revoke', id, '--yes']);
    const before = written(bed.host(2));
    const { code, stderr } = await paste(bed.host(2), command);
    expect(code).toBe(3);
    expect(stderr).toContain('the invitation code was rejected');
    expect(stderr).toContain('Nothing was installed');
    expect(written(bed.host(2))).toEqual(before);
  });

  test('a host that is already a member is not installed again', async () => {
    const { command } = await invite(bed.host(0));
    const before = written(bed.host(1)).filter((file) => file.startsWith('usr/local'));
    const { code, stderr } = await paste(bed.host(1), command);
    expect(code).toBe(3);
    expect(stderr).toContain('already belongs to cluster shop');
    const used = await invite(bed.host(0));
    await bed.host(0).mustExec(['trellis', 'invite', 'revoke', used.id, '--yes']);
    expect((await paste(bed.host(1), used.command)).stderr).toContain('belongs to cluster shop');
    expect(written(bed.host(1)).filter((file) => file.startsWith('usr/local'))).toEqual(before);
    expect((await states(bed.host(1))).sort()).toEqual(['h1 ready', 'h2 ready']);
  });

  test('any user can run the CLI, although root installed it with a strict umask', async () => {
    const asNobody =
      'setpriv --reuid 65534 --regid 65534 --clear-groups /usr/local/bin/trellis --version';
    expect(await bed.host(0).exec(asNobody)).toMatchObject({ code: 0 });
  });

  test('install.sh explains how to install over a running daemon, and rejects a file that is not a bundle', async () => {
    const install = (host: LocalHost, file: string) =>
      host.exec(['sh', `${repoDir}/bootstrap/install.sh`, '--bundle', file]);
    const again = await install(bed.host(0), bundle);
    expect([again.code, again.stderr]).toEqual([
      3,
      expect.stringContaining('stop the daemon (containers keep running) and'),
    ]);
    const wrong = await install(bed.host(2), '/etc/hostname');
    expect([wrong.code, wrong.stderr]).toEqual([
      2,
      expect.stringContaining('/etc/hostname is not a complete Trellis bundle'),
    ]);
  });

  test('a port that another process uses is reported, and that process is left alone', async () => {
    const { command } = await invite(bed.host(0));
    const host = bed.host(2);
    const squatter = await host.spawn(['busybox', 'nc', '-l', '-p', '7440']);
    const listens = 'grep -h ":1D10 .* 0A " /proc/net/tcp /proc/net/tcp6';
    await eventually(async () => (await host.exec(listens)).stdout !== '', {
      withinMs: 10_000,
      what: 'somebody listens on 7440',
    });
    const before = written(host);
    const { code, stderr } = await paste(host, command);
    expect(code).toBe(3);
    expect(stderr).toContain('port 7440: in use by another process');
    expect(written(host)).toEqual(before);
    expect((await host.exec(['kill', '-0', String(squatter.pid)])).code).toBe(0);
    await squatter.signal('KILL');
  });

  test('an installation that fails halfway is fully reverted', async () => {
    const { command } = await invite(bed.host(0), '--host-name', 'h1');
    const host = bed.host(2);
    const before = written(host);
    const { code, stderr } = await paste(host, command);
    expect(code).not.toBe(0);
    expect(stderr).toContain('a host named h1 already exists');
    expect(stderr).toContain('the installation was rolled back');
    expect(written(host)).toEqual(before);
    expect((await host.exec('pgrep -f [d]aemon.mjs')).stdout).toBe('');
  });

  test('a witness joins and leaves without a container engine', async () => {
    const host = bed.host(2);
    await host.stopEngine();
    const { command } = await invite(bed.host(0), '--witness');
    expect(await paste(host, command)).toMatchObject({ code: 0 });
    const { code, stdout, stderr } = await paste(host, 'trellis leave --yes');
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(stdout + stderr).not.toContain('could not remove');
  });

  test('a third host joins through the second after the first is powered off', async () => {
    const { command } = await invite(bed.host(0));
    expect(command).toContain(`${bed.host(1).ip}:8443`);
    await bed.host(0).powerCut();
    const { code, stderr } = await paste(bed.host(3), command);
    expect({ code, stderr }).toMatchObject({ code: 0 });
    await eventually(async () => (await states(bed.host(3))).includes('h4 ready'), {
      withinMs: 30_000,
    });
  });

  test('uninstalling refuses to delete the files of a mount below the state directory', async () => {
    const host = bed.host(3);
    await host.mustExec(
      'mkdir /root/keep /var/lib/trellis/mnt; echo x >/root/keep/f; mount --bind /root/keep /var/lib/trellis/mnt',
    );
    const { code, stderr } = await host.exec(
      'sh /usr/local/lib/trellis/install.sh uninstall --force',
    );
    expect({ code, stderr }).toMatchObject({
      code: 3,
      stderr: expect.stringContaining("umount '/var/lib/trellis/mnt'"),
    });
    expect(await host.mustExec('umount /var/lib/trellis/mnt; cat /root/keep/f')).toBe('x\n');
  });

  test('uninstalling leaves nothing behind', async () => {
    const host = bed.host(3);
    const script = 'sh /usr/local/lib/trellis/*/share/install.sh uninstall';
    const { code, stderr } = await host.exec(script, { timeoutMs: 120_000 });
    expect({ code, stderr }).toMatchObject({ code: 0 });
    expect(written(host).filter((file) => file.includes('trellis'))).toEqual(hidden);
    expect((await host.exec('pgrep -f [d]aemon.mjs')).stdout).toBe('');
    expect((await host.exec('iptables-save')).stdout.toLowerCase()).not.toContain('trellis');
    expect((await host.exec('docker network ls')).stdout).not.toContain('trellis');
  });
});
