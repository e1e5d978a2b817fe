/**
 * An exclusive service that increments a counter in replicated storage, and logs each value with its epoch and the
 * time. The container logs prove where and when it ran, and that it continued from its previous data.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { makeImage } from './image.ts';

const program = `#!/bin/sh
trap exit TERM
mkdir -p /srv/counter
n=$(cat /srv/counter/n || echo 0)
while read -r up rest </proc/uptime; do
  read -r epoch </run/trellis/lease/epoch
  n=$((n + 1))
  echo $n >/srv/counter/new && mv /srv/counter/new /srv/counter/n
  echo "count $1 $epoch $up $n"
  sleep 0.1
done
`;

export const counterImage = (host: LocalHost): Promise<string> =>
  makeImage(host, 'demo/counter:1', { files: { '/bin/count': program } });

/** Returns the YAML of the counter service. With `isStored`, the same file must also contain `counterStorage`. */
export const counterService = (options: {
  readonly isStored: boolean;
  /** The service's role. Defaults to 'data', which is also the role of the storage. */
  readonly role?: string;
}): string => `
  counter:
    role: ${options.role ?? 'data'}
    image: demo/counter:1
    exclusive: true${options.isStored ? '\n    follows: numbers' : ''}
    command: [/bin/count, "{{host.name}}"]
    stopGrace: 1s`;
export const counterStorage = `
  numbers: { role: data, driver: sync, exclusive: true, path: /srv/counter }`;

/** A period in which one host ran the counter under one epoch. */
export interface Tenure {
  readonly host: string;
  readonly epoch: number;
  /** The time of the first log line, in milliseconds since this machine booted. All testbed hosts share that clock. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly from: number;
  readonly to: number;
}

/**
 * Collects tenures from container logs and remembers them, because a log is removed with its container. Call `look`
 * before a host that was offline comes back and removes its containers.
 */
export class Tenures {
  readonly #hosts: readonly LocalHost[];
  readonly #known = new Map<string, Tenure>();

  constructor(hosts: readonly LocalHost[]) {
    this.#hosts = hosts;
  }

  /** Returns all tenures, sorted by epoch. Reads the hosts' disks directly, so it includes hosts that are powered off. */
  look(): readonly Tenure[] {
    for (const host of this.#hosts)
      for (const line of linesOn(host)) {
        const [name = '', ...numbers] = line.split(' ');
        const [epoch = 0, up = 0, n = 0] = numbers.map(Number);
        const key = `${name}@${epoch}`;
        const atMs = up * 1_000;
        const one = this.#known.get(key) ?? { firstMs: atMs, lastMs: atMs, from: n, to: n };
        this.#known.set(key, {
          host: name,
          epoch,
          firstMs: Math.min(one.firstMs, atMs),
          lastMs: Math.max(one.lastMs, atMs),
          from: Math.min(one.from, n),
          to: Math.max(one.to, n),
        });
      }
    return [...this.#known.values()].toSorted((a, b) => a.epoch - b.epoch);
  }

  /** Expects that no tenures overlap, and that each has a higher epoch than the previous one. */
  expectNoOverlap(): void {
    const all = this.look();
    for (const [index, next] of all.slice(1).entries()) {
      const one = all[index] as Tenure;
      expect(next.epoch, `${next.host} after ${one.host}`).toBeGreaterThan(one.epoch);
      expect(next.firstMs, `${next.host}@${next.epoch}`).toBeGreaterThan(one.lastMs);
    }
  }
}

/** Returns the counter's lines from the Docker log files on the host. */
function linesOn(host: LocalHost): string[] {
  const dir = join(host.dir, 'docker', 'containers');
  if (!existsSync(dir)) return [];
  return readdirSync(dir).flatMap((id) => {
    const file = join(dir, id, `${id}-json.log`);
    // The container may have been removed since the directory was listed.
    const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
    return [...text.matchAll(/^\{"log":"count ([^"\\]+)\\n"/gm)].map(([, output = '']) => output);
  });
}
