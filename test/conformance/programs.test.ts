/** Tests how programs are found and checked. Scripts stand in for the builds of other distributions. */
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { linkStatus, trialText } from '../../plugins/address/static/networkd.ts';
import type { PluginContext } from '../../plugins/api.ts';
import { resticCheck } from '../../plugins/backups/hooks.ts';
import { prepareDirectory, prepareDisk } from '../../plugins/block/host/prepare-pool.ts';
import { mustRun, thisMachine } from '../../plugins/firewall/host/machine.ts';
import { sendMail } from '../../plugins/notifications/delivery/mail.ts';
import { checkSignature } from '../../plugins/packages/signature.ts';
import { findProgram } from '../../plugins/shared/find-program.ts';
import { Installation, requireProgram } from '../../plugins/shared/installation.ts';
import { installCommand, packageOf, programTable } from '../../daemon/system/packages.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { findHaproxy } from '../../plugins/sites/host/process.ts';
import { unsuitableTypes } from '../../plugins/storage/host/btrfs/support.ts';
import { messageWith } from '../unit/notifications/samples.ts';
import { rsyncFault } from '../../plugins/storage/host/programs.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-programs-`);
// The launcher's shells keep the PATH that they start with, so it is set once for this process.
process.env['PATH'] = `${dir}:${process.env['PATH']}`;

afterEach(() => readdirSync(dir).forEach((name) => rmSync(`${dir}/${name}`)));
afterAll(() => rmSync(dir, { recursive: true }));

function install(program: string, script: string): void {
  writeFileSync(`${dir}/new`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  renameSync(`${dir}/new`, `${dir}/${program}`);
}

const need = (program: string) =>
  requireProgram({ program, purpose: 'test' }, { mayInstall: false });

test('the manual has the same programs, packages and minimum versions as the table', () => {
  const page = readFileSync(
    `${import.meta.dirname}/../../daemon/docs/reference/programs.md`,
    'utf8',
  );
  const rows = page.split('\n').filter((line) => line.startsWith('| `'));
  const cells = rows.map((line) => line.replaceAll('`', '').split(/ *\| */));
  expect(cells.map(([, program, , ...rest]) => [program, ...rest.slice(0, 3)])).toEqual(
    Object.entries(programTable).map(([program, { minimum, isInEpel }]) => [
      program,
      packageOf(program, 'apt-get'),
      packageOf(program, 'dnf') + (isInEpel ? ' (EPEL)' : ''),
      minimum?.join(', for ') ?? '',
    ]),
  );
});

test('the install command names EPEL only where it is needed', () => {
  expect(installCommand(['restic'], 'dnf')).toContain('dnf install epel-release');
  expect(installCommand(['restic'], 'apt-get')).toBe('apt-get install restic');
  expect(installCommand(['haproxy'], 'dnf')).toBe('dnf install haproxy');
});

test.each(['curl', 'haproxy', 'ip', 'nft', 'rsync', 'ssh'])(
  'the real %s reports its version',
  async (program) => {
    expect((await findProgram(program))?.version).toMatch(/^\d+\.\d+/);
  },
);

describe('a program', () => {
  test.each([
    ['haproxy', 'HA-Proxy version %s 2020/11/06', '1.8.27-493ce0b', '3.0.5-8e879a5'],
    ['keepalived', 'Keepalived v%s (10/19,2019)', '2.0.19', '2.1.5'],
    ['rsync', 'rsync  version %s  protocol version 31', '3.1.2', '3.1.3'],
  ])('such as %s is refused while it is too old', async (program, format, old, recent) => {
    install(program, `printf '${format}' ${old}`);
    await expect(need(program)).rejects.toThrow(`${program} ${old} is too old`);
    install(program, `printf '${format}' ${recent}`);
    await expect(need(program)).resolves.toBeUndefined();
  });

  test.each(['echo custom build', 'echo cannot load libssl.so.1.1; exit 1'])(
    'is used if its version is unknown: %s',
    async (script) => {
      install('haproxy', script);
      expect(await findHaproxy()).toMatchObject({ release: 204 });
    },
  );

  test('takes over from one that comes later in PATH and has already run', async () => {
    await runTool('rsync', ['--version']);
    install('rsync', 'echo 9.0');
    expect((await runTool('rsync', ['--version'])).stdout).toBe('9.0\n');
  });
});

describe('an old version is named', () => {
  test('in a warning for restic, which keeps making backups', async () => {
    install('restic', 'echo restic 0.9.6 compiled with go1.12.12 on linux/amd64');
    await expect(need('restic')).resolves.toBeUndefined();
    expect(await resticCheck()).toMatchObject({
      result: 'warn',
      todo: expect.stringContaining('restic.net'),
    });
    install('restic', 'echo restic 0.14.0');
    expect(await resticCheck()).toMatchObject({ result: 'ok' });
  });

  test('before a server starts', async () => {
    install('keepalived', 'echo Keepalived v2.0.19 >&2');
    const installation = new Installation({} as PluginContext, {
      program: 'keepalived',
      purpose: 'test',
    });
    await expect(installation.isReady()).rejects.toThrow('2.1 or later');
  });

  test('before storage is replicated', async () => {
    install('rsync', 'echo rsync version 3.1.2');
    expect((await rsyncFault())?.message).toContain('3.1.3 or later');
  });

  test('before an address is changed', async () => {
    install('systemctl', 'exit 0');
    install('networkctl', 'echo "systemd 245 (245.4-4ubuntu3)"');
    await expect(trialText('eth0')).rejects.toThrow('networkctl 245 is too old');
  });

  test('if nft rejects rules', async () => {
    install('nft', '[ "$1" = --version ] && echo nftables v0.9.0');
    await expect(mustRun(thisMachine(), ['nft', '-c', ''])).rejects.toThrow('0.9.2 or later');
  });

  test('if ssh-keygen rejects a signature', async () => {
    install('ssh', 'echo OpenSSH_8.0p1, OpenSSL 1.1.1k >&2');
    install('ssh-keygen', 'exit 1');
    const given = { name: 'shop', content: 'YQ==', signature: 'YQ==' };
    await expect(checkSignature(given as never)).rejects.toThrow('8.2 or later');
  });
});

test.each(['SetupState', 'AdministrativeState'])(
  'networkctl may report a link in %s',
  async (field) => {
    install('networkctl', `echo '{"${field}": "configured"}'`);
    expect((await linkStatus('eth0')).isConfigured).toBe(true);
  },
);

test('a curl without SMTP is not mistaken for a failing mail server', async () => {
  install('curl', '[ "$2" = --version ] && echo Protocols: file ftp ftps http https');
  const channel = { to: ['ops@a.test'] };
  const failure = await sendMail(new URL('smtp://mail.test'), channel, messageWith('text'), dir);
  expect(failure?.reason).toContain('curl-full');
});

test('ZFS holds neither volumes nor a btrfs image', async () => {
  install('stat', 'echo zfs');
  await expect(prepareDirectory(dir, true)).rejects.toThrow('of type zfs');
  expect('zfs').toMatch(unsuitableTypes);
});

test('without btrfs, a pool on a disk is refused before the confirmation', async () => {
  install('btrfs', 'exit 127');
  await expect(prepareDisk('absent')).rejects.toThrow(/btrfs-progs is not installed.*--path/);
});
