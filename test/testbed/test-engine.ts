/**
 * Selects the container engine of the test hosts. By default, they run the Docker that is installed. With
 * `TRELLIS_TEST_ENGINE=debian-13`, they run Debian 13's Docker with the containerd image store.
 */
import path from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { cached, unpackDebian13 } from './cached-files.ts';

export type TestEngine = 'installed' | 'debian-13';

export const containerdStore: Readonly<Record<string, unknown>> = {
  features: { 'containerd-snapshotter': true },
  'storage-driver': 'overlayfs',
};

export function selectedEngine(): TestEngine {
  const name = process.env['TRELLIS_TEST_ENGINE'] || 'installed';
  if (name === 'installed' || name === 'debian-13') return name;
  throw new Error(`TRELLIS_TEST_ENGINE must be installed or debian-13, not ${name}`);
}

/** Returns the directory with Debian 13's engine and client. Only runc needs newer libraries than Debian 12 has. */
export async function debian13Programs(): Promise<string> {
  const script = `${unpackDebian13('docker.io docker-cli containerd runc tini libc6 libseccomp2 patchelf')}
    libs=$(echo "$1"/usr/lib/*-linux-gnu); loader=$(echo "$libs"/ld-linux-*)
    "$loader" --library-path "$libs" usr/bin/patchelf --set-interpreter "$loader" --set-rpath "$libs" usr/sbin/runc
    mkdir programs; mv usr/sbin/docker* usr/sbin/runc usr/bin/docker* usr/bin/containerd* usr/bin/tini-static programs
    programs/runc --version`;
  return path.join(await cached('docker-debian-13', script), 'programs');
}

/** Rejects unless `docker info` shows Debian 13's engine, containerd and runc, and the containerd image store. */
export async function assertDebian13(docker: (args: string[]) => Promise<string>): Promise<void> {
  const format = '{{.ServerVersion}} {{.ContainerdCommit.ID}} {{.RuncCommit.ID}} {{.DriverStatus}}';
  const info = await docker(['info', '--format', format]);
  if (!/^26\.1\.\S+ 1\.7\.\S+ 1\.1\.15\S* .*io\.containerd\.snapshotter/.test(info))
    throw new Error(`expected Debian 13's engine with the containerd image store, found ${info}`);
}

/** Returns a host class that runs the selected engine. */
export function withSelectedEngine(base: typeof LocalHost): typeof LocalHost {
  if (selectedEngine() === 'installed') return base;
  return class extends base {
    protected override async finishBoot(isFresh: boolean): Promise<void> {
      await super.finishBoot(isFresh);
      if (!this.exists(replacedMarker)) await replaceEngine(this);
    }

    override async startEngine(): Promise<void> {
      await super.startEngine();
      await assertDebian13((args) => this.mustExec(['docker', ...args]));
    }
  };
}

const replacedMarker = '/etc/testbed-engine';

/** Replaces the engine's programs in the host's own root file system. */
async function replaceEngine(host: LocalHost): Promise<void> {
  if (!host.exists('/usr/sbin/dockerd'))
    throw new Error(`${host.name} has no docker.io to replace; unset TRELLIS_TEST_ENGINE`);
  const programs = await debian13Programs();
  if (!host.exists(programs))
    await mustRun('cp', ['-a', '--parents', path.dirname(programs), host.rootPath]);
  await host.mustExec(`for dir in bin sbin local/bin; do ln -sf ${programs}/* /usr/$dir; done`);
  if (!host.exists('/etc/docker/daemon.json')) host.writeFile('/etc/docker/daemon.json', '{}');
  host.configureEngine(containerdStore);
  host.writeFile(replacedMarker, '');
  if (!host.exists('/run/systemd/system')) return;
  await host.mustExec('systemctl restart containerd docker', { timeoutMs: 120_000 });
  await assertDebian13((args) => host.mustExec(['docker', ...args]));
}
