/** Tests the installers' service definitions, and certificate verification with old versions of openssl. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const readBootstrapFile = (name: string): string =>
  readFileSync(path.resolve(import.meta.dirname, '../../../bootstrap/install', name), 'utf8');

test('the OpenRC script starts the daemon with the flags given to the installer', () => {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-openrc-'));
  try {
    const made = /write_openrc_script\(\) \{\n[^\n]*<<'UNIT'\n([\s\S]*?)\nUNIT\n/.exec(
      readBootstrapFile('install-service.sh'),
    )?.[1];
    const flags = path.join(dir, 'daemon.env');
    writeFileSync(flags, 'TRELLIS_DAEMON_FLAGS="--advertise 10.0.0.7"\n');
    const script = path.join(dir, 'trellis');
    writeFileSync(script, (made ?? '').replaceAll('/etc/trellis/daemon.env', flags));
    const says = execFileSync('sh', ['-c', '. "$1"; echo "$command_args"', 'sh', script]);
    expect(says.toString()).toBe('daemon --advertise 10.0.0.7\n');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('the installer replaces its flags in daemon.env, and keeps other variables', () => {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-flags-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const script = `${readBootstrapFile('install-service.sh')}
    etc=$0 daemon_flags=--no-ui; save_daemon_flags
    printf 'NO_PROXY="a *"' >>$etc/daemon.env
    daemon_flags=--no-api; save_daemon_flags; cat $etc/daemon.env`;
  expect(execFileSync('sh', ['-euc', script, dir]).toString()).toBe(
    'NO_PROXY="a *"\nTRELLIS_DAEMON_FLAGS="--no-api"\n',
  );
});

test('a failed upgrade restores the systemd units of the previous release', () => {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-units-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const units = path.join(dir, 'units');
  mkdirSync(units);
  writeFileSync(path.join(units, 'trellis.service'), 'previous\n');
  const script = `
    (
      set -eu
      ${readBootstrapFile('install-common.sh')}
      ${readBootstrapFile('install-service.sh')}
      units=$1/units state=$1/state etc=$1/etc run=$1/run sudo_link=$1/link prefix=$1 daemon_flags=
      service_kind() { echo systemd; }
      systemctl() { :; }
      wait_until() { ls "$units"; exit 1; }
      begin
      start_service
    ) 2>&1 || :`;
  const printed = execFileSync('sh', ['-c', script, 'sh', dir]).toString();
  expect(printed).toContain('trellis-containers.service');
  expect(readdirSync(units)).toEqual(['trellis.service']);
  expect(readFileSync(path.join(units, 'trellis.service'), 'utf8')).toBe('previous\n');
});

test('uses verification options that openssl before 1.1.1b supports', () => {
  for (const file of ['join-script.ts', 'join.sh.template']) {
    const calls = readBootstrapFile(file).split('openssl s_client').slice(1);
    const checking = calls.filter((call) => call.includes('-verify_return_error'));
    expect(checking.length, file).toBeGreaterThan(0);
    for (const call of checking) expect(call).toMatch(/-verify 4\s+-verify_return_error/);
  }
});

/** Runs a script with the installer's functions in an empty directory, and returns its output. */
function withInstaller(script: string): string {
  const cwd = mkdtempSync(path.join(os.tmpdir(), 'trellis-installer-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const parts = ['install-common.sh', 'install-service.sh'].map(readBootstrapFile);
  const places = 'prefix=p state=s etc=e log=log units=u here=. daemon_flags=';
  const input = [...parts, places, `(${script}) 2>&1 || :`].join('\n');
  return execFileSync('sh', ['-u'], { cwd, input, encoding: 'utf8' });
}

test("without systemd, other users cannot read the daemon's log", () => {
  const script = `service_kind() { echo none; }; link_for_sudo() { :; }; wait_until() { :; }
    start_detached() { echo started >>"$log"; }
    umask 022; start_service; stat -c %a log`;
  expect(withInstaller(script)).toBe('600\n');
});

test('the checksum beside a bundle must be that of the bundle', () => {
  const [unpackBundle] = /^unpack_bundle\(\) \{.*?^\}/ms.exec(readBootstrapFile('../install.sh'))!;
  const script = (listed: string): string => `${unpackBundle}
    unpack() { echo unpacked; }
    echo a >new; echo b >old; sha256sum ${listed} >new.sha256; bundle=new; unpack_bundle`;
  expect(withInstaller(script('new'))).toBe('unpacked\n');
  expect(withInstaller(script('old'))).toContain('does not match the checksum');
});
