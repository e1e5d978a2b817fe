/**
 * Tests how the installers inspect the container engine and the system, using stubs. End-to-end tests cover real
 * installations.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { installCommand, packageManager, packageOf } from '../../../daemon/system/packages.ts';

const bootstrap = path.resolve(import.meta.dirname, '../../../bootstrap/install');

let dir: string;
let engine: Server;
let version = '';
let rootDir = '';

beforeAll(async () => {
  dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-engine-'));
  engine = createServer((request, response) => {
    // Mimic dockerd 26, whose response lists the component versions first.
    const parts = [{ Name: 'Engine', Version: version, Details: { ApiVersion: '1.45' } }];
    const answer = {
      Platform: { Name: '' },
      Components: [...parts, { Name: 'containerd', Version: '1.7.24', Details: {} }],
      Version: version,
      ApiVersion: '1.45',
    };
    response.end(
      request.url === '/version'
        ? `${JSON.stringify(answer)}\n`
        : JSON.stringify({ DockerRootDir: rootDir }),
    );
  });
  await new Promise<void>((resolve) => engine.listen(path.join(dir, 'engine.sock'), resolve));
});

afterAll(() => {
  engine.close();
  rmSync(dir, { recursive: true });
});

/** Runs a shell script after sourcing the installers' functions, with only the given programs in PATH. */
function withTools(tools: readonly string[], script: string, env = {}): Promise<string> {
  const bin = mkdtempSync(path.join(dir, 'bin-'));
  for (const tool of tools) symlinkSync(`/usr/bin/${tool}`, path.join(bin, tool));
  const read = ['common', 'engine'].map((part) => `. ${bootstrap}/install-${part}.sh`).join('\n');
  return new Promise((resolve) => {
    const child = execFile('/bin/sh', [], { env: { PATH: bin, ...env } }, (error, out, err) =>
      resolve(error === null ? out.trim() : `${out}${err}`),
    );
    child.stdin?.end(`set -eu\n${read}\n${script}\n`);
  });
}

describe("the installer queries the engine's version through its socket", () => {
  const basics = ['sed', 'head', 'timeout'];
  const at = () => ({ DOCKER_HOST: `unix://${dir}/engine.sock` });

  test('using curl', async () => {
    version = '26.1.5+dfsg1';
    expect(await withTools([...basics, 'curl'], 'engine_version', at())).toBe('26.1.5+dfsg1');
  });

  test("using the bundle's Node if curl is missing", async () => {
    version = '20.10.24+dfsg1';
    mkdirSync(path.join(dir, 'lib'), { recursive: true });
    symlinkSync(process.execPath, path.join(dir, 'lib/node'));
    expect(await withTools(basics, `home=${dir}\nengine_version`, at())).toBe('20.10.24+dfsg1');
  });

  test('and prints nothing if no engine responds', async () => {
    const env = { DOCKER_HOST: `unix://${dir}/nothing.sock` };
    expect(await withTools([...basics, 'curl'], 'engine_version', env)).toBe('');
  });
});

test.each([
  ['/var/snap/docker/common/var-lib-docker', 0, /snap remove docker/],
  ['/var/snap/docker/common/var-lib-docker', 1, /^$/],
  ['/var/lib/docker', 0, /^$/],
])('an engine in %s with no_engine=%d has the shortfall %s', async (root, noEngine, shortfall) => {
  [version, rootDir] = ['28.1.1', root];
  const script = `no_engine=${noEngine} min_engine=20.10 shortfalls=; find_engine_shortfall; echo "$shortfalls"`;
  const env = { DOCKER_HOST: `unix://${dir}/engine.sock` };
  expect(await withTools(['sed', 'head', 'awk', 'grep', 'curl'], script, env)).toMatch(shortfall);
});

describe('the packages that services need besides the engine', () => {
  const programs = ['iptables', 'ip', 'nft', 'conntrack', 'rsync'];

  test.each(['apt-get', 'dnf', 'yum', 'zypper', 'pacman', 'emerge'])(
    'have the same names in the installers and the daemon on %s',
    async (manager) => {
      const named = await withTools([], `missing_packages ${manager}`);
      expect(named.split(' ')).toEqual(programs.map((program) => packageOf(program, manager)));
    },
  );

  test("are installed with the distribution's package manager", () => {
    const bin = mkdtempSync(path.join(dir, 'system-'));
    expect(packageManager([bin])).toBe(null);
    expect(installCommand(['rsync', 'nft'], null)).toBe('install rsync nftables');
    writeFileSync(path.join(bin, 'dnf'), '');
    expect(installCommand(['conntrack', 'ip', 'bridge'], packageManager([bin]))).toBe(
      'dnf install conntrack-tools iproute',
    );
  });

  test('include btrfs-progs, whose absence from a distribution does not block other packages', async () => {
    const script = `
      no_engine=0
      package_manager() { echo apt-get; }
      install_programs() { echo "install $*"; [ "$1" != btrfs-progs ]; }
      ensure_programs 2>&1`;
    expect((await withTools([], script)).split('\n')).toEqual([
      'install iptables iproute2 nftables conntrack rsync',
      'install btrfs-progs',
      expect.stringContaining('replicated with rsync'),
    ]);
  });

  test('are kept on rollback if the installer only upgraded them', async () => {
    const simulated = [
      'Inst iptables [1.8.9-2] (1.8.9-3 Debian:12.1/stable [amd64])',
      'Inst docker.io (20.10.24+dfsg1-1+b3 Debian:12.1/stable [amd64])',
      'Conf docker.io (20.10.24+dfsg1-1+b3 Debian:12.1/stable [amd64])',
    ].join('\n');
    const script = `apt_quiet() { printf '%s\\n' "${simulated}"; }\nadded_by docker.io iptables`;
    expect(await withTools(['awk'], script)).toBe('docker.io');
  });
});
