/** Tests accounts on Debian hosts with the real sshd, ssh and sudo, and with the daemon under its systemd unit. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { AccountRow } from '../../plugins/accounts/operations/answers.ts';
import { eventually } from '../await.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const managedFiles = [
  '/etc/ssh/trellis',
  '/etc/ssh/sshd_config.d/00-trellis.conf',
  '/etc/sudoers.d/trellis-accounts',
];
const sshOptions = ['BatchMode=yes', 'StrictHostKeyChecking=no', 'IdentitiesOnly=yes'].flatMap(
  (option) => ['-o', option],
);
const timeoutMs = 180_000;

let cluster: SystemdCluster;
let sshdConfig: string;

/** Runs a shell script on h2, the host that is logged in to. */
const onServer = (script: string): Promise<string> => cluster.host(1).mustExec(script);
const publicKey = (key: string): string => cluster.host(0).readFile(`/root/${key}.pub`);
const account = (...words: string[]): Promise<{ warnings: string[]; hash: string }> =>
  cluster.json(0, ['account', ...words, '--wait', '--yes']);
const presentFiles = (index: number): string[] =>
  managedFiles.filter((file) => cluster.host(index).exists(file));

function sshCommand(user: string, key: string, command: string): string[] {
  return ['ssh', ...sshOptions, '-i', `/root/${key}`, `${user}@${cluster.host(1).ip}`, command];
}

/** Logs in from h1 to h2. Returns the command's output, or 'denied' if sshd rejects the key. */
async function ssh(user: string, key: string, command = 'whoami'): Promise<string> {
  const { code, stdout, stderr } = await cluster.host(0).exec(sshCommand(user, key, command));
  if (code === 255 && stderr.includes('Permission denied')) return 'denied';
  return code === 0 ? stdout.trim() : `exit ${code}: ${stderr}`;
}

async function expectUnmanagedLogins(): Promise<void> {
  expect([await ssh('root', 'own'), await ssh('olga', 'own')]).toEqual(['root', 'olga']);
}

async function setSshdConfig(text: string): Promise<void> {
  cluster.host(1).writeFile('/etc/ssh/sshd_config', text);
  await onServer('systemctl restart ssh');
}

beforeAll(async () => {
  const packages = ['openssh-server', 'openssh-client', 'sudo'];
  cluster = await SystemdCluster.install({ hosts: 2, packages });
  await cluster.host(0).mustExec(`cd /root; for key in own laptop desktop; do
    ssh-keygen -q -t ed25519 -N '' -C "$key" -f "$key"; done`);
  cluster.host(1).writeFile('/root/own.pub', publicKey('own'));
  await onServer(`set -e; useradd -m -s /bin/bash olga; for user in root olga; do
    dir=$(eval echo "~$user")/.ssh; install -d -m 700 -o $user "$dir"
    install -m 600 -o $user /root/own.pub "$dir/authorized_keys"; done`);
  sshdConfig = cluster.host(1).readFile('/etc/ssh/sshd_config');
  await cluster.json(0, ['role', 'create', 'web']);
  await cluster.json(0, ['role', 'add', 'web', '--host', 'h2']);
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

test(
  'an account logs in and uses sudo on the hosts of its role, also while the daemon is dead',
  async () => {
    await expectUnmanagedLogins();
    const state = await onServer('systemctl show trellis -p SystemCallFilter');
    expect(state).toMatch(/SystemCallFilter=~\w/);
    await cluster
      .host(0)
      .mustExec("cd /root; ssh-keygen -e -f desktop.pub | sed 's/$/\\r/' >putty");
    await account('add', 'anna', '/root/laptop.pub', '--role', 'web', '--sudo');
    await account('add', 'anna', '/root/putty');
    expect(await ssh('anna', 'laptop', 'sudo -n whoami')).toBe('root');
    expect(await ssh('anna', 'own')).toBe('denied');
    expect(presentFiles(1)).toEqual(managedFiles);
    expect(presentFiles(0)).toEqual([]);
    expect((await cluster.host(0).exec(['id', 'anna'])).code).toBe(1);

    const [row] = await cluster.ask<AccountRow[]>(0, 'account/ls');
    expect(row?.hosts).toMatchObject([{ name: 'h2', state: 'ready' }]);
    const printed = await cluster.host(0).mustExec('ssh-keygen -l -f /root/laptop.pub');
    expect(row?.keys[0]?.fingerprint).toBe(printed.split(' ')[1]);

    const words = ['ssh', ...sshOptions, '-i', '/root/laptop', 'anna@h2', '--', 'hostname; exit 7'];
    expect(await cluster.trellis(0, words)).toMatchObject({ code: 7, stdout: 'h2\n' });

    await onServer('systemctl stop trellis; systemctl restart ssh');
    try {
      expect(await ssh('anna', 'desktop', 'sudo -n whoami')).toBe('root');
      await expectUnmanagedLogins();
    } finally {
      await onServer('systemctl start trellis');
      await cluster.waitReady(2);
    }
  },
  timeoutMs,
);

test(
  'a removed key stops working, its open session is listed, and undo restores it',
  async () => {
    const session = await cluster
      .host(0)
      .spawn(sshCommand('anna', 'laptop', 'exec tail -f /dev/null'));
    await eventually(() => onServer('pgrep -u anna -x tail'), {
      withinMs: 30_000,
      what: 'the session is open',
    });
    const { warnings, hash } = await account('rm', 'anna', '--key', 'laptop');
    expect([await ssh('anna', 'laptop'), await ssh('anna', 'desktop')]).toEqual(['denied', 'anna']);
    const [, kill = ''] = /1 open SSH session on h2.*`(kill \d+)`/.exec(warnings.join('\n')) ?? [];
    expect(kill, warnings.join('\n')).not.toBe('');
    await onServer(kill);
    await session.exited;

    await cluster.json(0, ['history', 'undo', hash, '--wait', '--yes']);
    expect(await ssh('anna', 'laptop')).toBe('anna');
    await account('set', 'anna', '--sudo', 'off');
    expect(await ssh('anna', 'laptop', 'sudo -n whoami')).toContain('password is required');
  },
  timeoutMs,
);

test(
  'a broken sshd_config locks nobody out, keys are still removed, and new accounts wait',
  async () => {
    cluster.host(1).writeFile('/etc/ssh/sshd_config', `${sshdConfig}\nNoSuchSetting yes\n`);
    try {
      const add = ['account', 'add', 'ben', '/root/laptop.pub', '--role', 'web', '--wait'];
      const { code, stderr } = await cluster.trellis(0, add);
      expect(stderr).toMatch(/on h2, sshd rejects its configuration.*NoSuchSetting/);
      expect(code).toBe(1);
      await account('rm', 'anna', '--key', 'laptop');
      expect(await ssh('anna', 'laptop')).toBe('denied');
      expect(await ssh('anna', 'desktop')).toBe('anna');
      await expectUnmanagedLogins();
      expect((await cluster.trellis(1, ['doctor'])).stdout).toContain('NoSuchSetting');
    } finally {
      cluster.host(1).writeFile('/etc/ssh/sshd_config', sshdConfig);
    }
    await eventually(async () => (await ssh('ben', 'laptop')) === 'ben', {
      withinMs: 60_000,
      everyMs: 2_000,
      what: 'ben logs in after the configuration is corrected',
    });
  },
  timeoutMs,
);

test(
  "an existing user keeps their own keys, even after the host's AuthorizedKeysFile changes",
  async () => {
    await account('add', 'olga', '/root/laptop.pub', '--role', 'web');
    expect([await ssh('olga', 'laptop'), await ssh('olga', 'own')]).toEqual(['olga', 'olga']);
    await onServer('install -m 644 /root/own.pub /etc/ssh/own-anna');
    await setSshdConfig(`AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/own-%u\n${sshdConfig}`);
    await account('add', 'olga', '/root/desktop.pub');
    expect([await ssh('anna', 'own'), await ssh('anna', 'desktop')]).toEqual(['anna', 'anna']);
    expect(cluster.host(1).readFile('/home/olga/.ssh/authorized_keys')).toBe(publicKey('own'));
    await expectUnmanagedLogins();
  },
  timeoutMs,
);

test(
  'a locked password is reported if sshd does not use PAM',
  async () => {
    await setSshdConfig(`UsePAM no\n${sshdConfig}`);
    await onServer('useradd -m -s /bin/bash lena');
    const add = ['account', 'add', 'lena', '/root/laptop.pub', '--role', 'web', '--wait'];
    expect((await cluster.trellis(0, add)).stderr).toMatch(/on h2, lena cannot log in.*UsePAM/);
    expect(await ssh('lena', 'laptop')).toBe('denied');
    await onServer("usermod --password '*' lena");
    expect(await ssh('lena', 'laptop')).toBe('lena');
    await setSshdConfig(sshdConfig);
    await account('rm', 'lena');
  },
  timeoutMs,
);

test(
  'a socket-activated sshd survives a new account, and is left alone when a key changes',
  async () => {
    const mainPid = (): Promise<string> => onServer('systemctl show -p MainPID ssh.service');
    await onServer('systemctl disable --now ssh.service; systemctl enable --now ssh.socket');
    try {
      await expectUnmanagedLogins();
      await account('add', 'sven', '/root/laptop.pub', '--role', 'web');
      expect((await onServer('systemctl is-active ssh.service')).trim()).toBe('active');
      expect(await ssh('sven', 'laptop')).toBe('sven');
      const before = await mainPid();
      await account('add', 'sven', '/root/desktop.pub');
      expect([await ssh('sven', 'desktop'), await mainPid()]).toEqual(['sven', before]);
      await account('rm', 'sven');
      await expectUnmanagedLogins();
    } finally {
      await onServer(`systemctl disable --now ssh.socket; systemctl stop ssh.service
        systemctl enable --now ssh.service`);
    }
  },
  timeoutMs,
);

test(
  "keys go to the user's own file if sshd ignores the drop-in, and AllowUsers is reported",
  async () => {
    await setSshdConfig(`AllowUsers root olga anna\n${sshdConfig.replace(/^Include .*$/m, '')}`);
    await account('rm', 'olga', '--key', 'desktop');
    expect([await ssh('olga', 'laptop'), await ssh('olga', 'desktop')]).toEqual(['olga', 'denied']);
    expect(await ssh('anna', 'desktop', 'stat -c "%U %a" .ssh/*')).toBe('anna 600');
    await expectUnmanagedLogins();
    expect((await cluster.trellis(0, ['account', 'ls'])).stdout).toMatch(/h2: ben .*AllowUsers/);

    await account('rm', 'olga');
    expect(await ssh('olga', 'laptop')).toBe('denied');
    expect(cluster.host(1).readFile('/home/olga/.ssh/authorized_keys')).toBe(publicKey('own'));
  },
  timeoutMs,
);

test(
  'a host that leaves loses all managed keys and files, and keeps its users',
  async () => {
    await account('set', 'anna', '--sudo', 'on');
    expect(presentFiles(1)).toEqual(managedFiles);
    await cluster.json(1, ['leave', '--yes']);
    expect(presentFiles(1)).toEqual([]);
    expect(await ssh('anna', 'desktop')).toBe('denied');
    expect(await onServer('stat -c %U /home/anna')).toContain('anna');
    await expectUnmanagedLogins();
  },
  timeoutMs,
);
