/** Helpers for the tests of floating addresses and of the DNS, time and mail servers. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { FloatingAddressRow } from '../../plugins/address/service.ts';
import { eventually } from '../await.ts';
import { summarize } from './request-loop.ts';
import type { SystemdCluster } from './systemd-cluster.ts';

export const networkPackages = {
  packages: ['systemd-timesyncd', 'bind9-dnsutils', 'swaks'],
  cached: ['keepalived', 'dnsmasq-base', 'chrony', 'exim4-daemon-light', 'firewalld'],
};

export interface LanProcess extends AsyncDisposable {
  output(): string;
}

/** Starts a script from this folder on the LAN, outside all hosts. */
export function spawnOnLan(cluster: SystemdCluster, script: string, ...args: string[]): LanProcess {
  const [program, ...words] = cluster.lanCommand([
    process.execPath,
    join(import.meta.dirname, script),
    ...args,
  ]);
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  let output = '';
  child.stdout.on('data', (bytes: Buffer) => (output += bytes.toString()));
  return {
    output: () => output,
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Returns the longest time in milliseconds for which a URL did not respond because of `fault`. */
export async function outageOf(
  cluster: SystemdCluster,
  url: string,
  fault: () => Promise<unknown>,
): Promise<number> {
  const settings = {
    url,
    everyMs: 25,
    timeoutMs: 900,
    requestsMax: 20_000,
    durationMaxMs: 300_000,
  };
  await using client = spawnOnLan(cluster, 'request-client.mjs', JSON.stringify(settings));
  const answered = () => summarize(client.output()).samples.filter(({ isOk }) => isOk);
  const responds = (sinceMs: number) =>
    eventually(() => answered().filter(({ atMs }) => atMs > sinceMs).length >= 10, {
      withinMs: 60_000,
      everyMs: 200,
      what: `${url} responds`,
    });
  await responds(0);
  await fault();
  await responds(Date.now());
  const times = answered()
    .map(({ atMs, tookMs }) => atMs + tookMs)
    .toSorted((a, b) => a - b);
  return Math.max(...times.slice(1).map((ms, index) => ms - times[index]!));
}

/** Asks the kernels of the running hosts which of them have an address. */
export async function holdersOf(cluster: SystemdCluster, address: string): Promise<number[]> {
  const hosts = cluster.bed.hosts.filter(({ isOn }) => isOn);
  const shown = await Promise.all(
    hosts.map((host) => host.mustExec(['ip', '-o', 'address', 'show', 'to', address])),
  );
  return hosts.flatMap(({ index }, at) => (shown[at] === '' ? [] : index));
}

/** Waits until exactly one host, other than `not`, has the address. */
export async function soleHolder(
  cluster: SystemdCluster,
  address: string,
  not?: number,
): Promise<number> {
  const [holder] = await eventually(
    async () => {
      const holders = await holdersOf(cluster, address);
      if (holders.length === 1 && holders[0] !== not) return holders;
      throw new Error(`${address} is on the hosts [${holders.join()}]`);
    },
    { withinMs: 60_000, everyMs: 250 },
  );
  return holder!;
}

/** Waits until both hosts of a pair report one holder and one standby, and returns their indexes in that order. */
export async function settledPair(
  cluster: SystemdCluster,
  address: string,
): Promise<[number, number]> {
  for (const index of [0, 1])
    await eventually(
      async () => {
        const rows = await cluster.ask<FloatingAddressRow[]>(index, 'address/ls');
        const states = rows.find((row) => row.address === address)?.hosts.map(({ state }) => state);
        if (states?.toSorted().join() === 'holding,standby') return true;
        throw new Error(JSON.stringify(rows));
      },
      { withinMs: 120_000, everyMs: 250 },
    );
  const holder = await soleHolder(cluster, address);
  return [holder, 1 - holder];
}
