/** Tests installing the engine on systems without apt, with stub package managers and a temporary root directory. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

const installer: string = ['common', 'engine']
  .map((part) =>
    readFileSync(new URL(`../../../bootstrap/install/install-${part}.sh`, import.meta.url), 'utf8'),
  )
  .join('\n');

/** Each installed package is a file in db/. Every package in $offered depends on runc. */
const stubs = `
stub() {
  case $1 in
    -qa | -Qq) ls db; return ;;
    -e | -R) (cd db; rm -f -- "$@"); return ;;
  esac
  for word; do
    case $word in -* | install) continue ;; esac
    case " $offered " in *" $word "*) ;; *) return 1 ;; esac
    case $* in *--download*) continue ;; esac
    touch db/runc
    [ ! -e disk-full ] || { echo 'no space left'; return 1; }
    touch "db/$word"
  done
}
rpm() { stub "$@"; }
start_engine() { echo started; }
no_engine=0 min_engine=20.10 shortfalls= prefix=. host_programs=rsync
touch db/bash`;

const install = 'begin; find_engine_shortfall; ensure_engine; ensure_programs';

function run(manager: string, offered: string, script: string): { stdout: string; stderr: string } {
  const root = mkdtempSync(`${tmpdir()}/trellis-distribution-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const dir of ['bin', 'db', 'etc/sysconfig'])
    mkdirSync(`${root}/${dir}`, { recursive: true });
  for (const tool of 'awk cat grep head ls mkdir mktemp rm rmdir sed tail touch tr'.split(' '))
    symlinkSync(`/usr/bin/${tool}`, `${root}/bin/${tool}`);
  const confined = installer.replaceAll(/(?<!\w)\/(etc|var|run|usr|sys)\//g, `${root}/$1/`);
  return spawnSync('/bin/sh', ['-eu'], {
    input: [confined, stubs, `${manager}() { stub "$@"; }`, script].join('\n'),
    cwd: root,
    env: { PATH: `${root}/bin`, offered },
    encoding: 'utf8',
  });
}

test.each([
  ['fedora', 'dnf', 'moby-engine'],
  ['rocky', 'dnf', 'docker-ce'],
  ['amzn', 'yum', 'docker'],
  ['opensuse-leap', 'zypper', 'docker'],
  ['arch', 'pacman', 'docker'],
])(
  'on %s, %s installs %s and the tools, and a rollback removes only those',
  (id, manager, name) => {
    const script = `echo 'ID="${id}"' >etc/os-release
    (${install}; cat engine-packages program-packages etc/docker/daemon.json; exit 1) & wait; ls db`;
    expect(run(manager, `docker ${name} rsync`, script).stdout).toBe(
      `started\n${name} runc \nrsync \n{ "live-restore": true }\nbash\n`,
    );
  },
);

test('RHEL is refused instead of getting Podman under the name docker', () => {
  const { stdout } = run('dnf', 'docker', 'find_engine_shortfall; echo "$shortfalls"');
  expect(stdout).toContain('dnf cannot download docker-ce');
});

test.each([
  ['19.03.15', 'container engine: found 19.03.15, need at least 20.10'],
  ['20.9.1', 'container engine: found 20.9.1, need at least 20.10'],
  ['20.10.24+dfsg1', ''],
])(
  'a running engine %s is compared with the minimum, and is never replaced',
  (version, shortfall) => {
    const script = `engine_version() { echo ${version}; }
    find_engine_shortfall; ensure_engine; echo $shortfalls; ls db`;
    expect(run('dnf', 'moby-engine', script).stdout).toBe(`${shortfall}\nbash\n`);
  },
);

test('checking the requirements installs nothing', () => {
  expect(run('zypper', 'docker', 'find_engine_shortfall; ls db').stdout).toBe('bash\n');
});

test('an installation that fails halfway shows the reason and is rolled back', () => {
  expect(run('dnf', 'moby-engine', `touch disk-full; (${install}) & wait; ls db`)).toMatchObject({
    stdout: 'bash\n',
    stderr: expect.stringContaining('no space left'),
  });
});

// NVIDIA/nvidia-docker#712
test('live-restore is not configured again if the package passes it as a flag', () => {
  const script = `echo 'OPTIONS="--live-restore"' >etc/sysconfig/docker; ${install}; ls etc`;
  expect(run('dnf', 'moby-engine', script).stdout).toBe('started\nsysconfig\n');
});

test('a missing tar is installed before the bundle is unpacked, or is named as the problem', () => {
  const script = 'work=. staging=.; (unpack bundle) || ls db';
  expect(run('dnf', 'tar', script).stdout).toContain('tar\n');
  expect(run('dnf', '', script).stderr).toContain('tar is missing');
});

test.each([
  ['Y', 'docker.io iptables ca-certificates apparmor rsync '],
  ['N', 'docker.io iptables ca-certificates rsync '],
])("with AppArmor enabled=%s, Debian's engine is installed as: %s", (enabled, packages) => {
  const dir = 'sys/module/apparmor/parameters';
  const script = `mkdir -p ${dir}; echo ${enabled} >${dir}/enabled; wanted_for_engine`;
  expect(run('apt', '', script).stdout).toBe(packages);
});
