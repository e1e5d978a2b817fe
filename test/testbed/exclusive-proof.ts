/**
 * Reads the log that the exclusive test workload writes, and checks that no two hosts wrote at the same time and that
 * the epoch never decreased. All hosts run on one machine, so they share a monotonic clock.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { makeImage } from './image.ts';

export interface Tenure {
  readonly host: string;
  readonly epoch: number;
  /** The time of the first write, in milliseconds on this machine's monotonic clock. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly writes: number;
}

export interface Proof {
  /** One entry per host and epoch, ordered by first write. */
  readonly tenures: readonly Tenure[];
  /** Pairs of tenures whose writes overlap in time. */
  readonly overlaps: readonly string[];
  /** Writes that have a lower epoch than an earlier write. */
  readonly falls: readonly string[];
}

const readBytes = 1 << 20;
const fallsMax = 20;
const program = 'exclusive-writer';

/**
 * Builds an image that contains the writer program. The writer logs to a file in `/srv/shared`, and tags each line with
 * its host's name.
 */
export async function writerImage(host: LocalHost, reference: string): Promise<string> {
  const binary = `/run/testbed/${program}`;
  const source = join(import.meta.dirname, `${program}.c`);
  await host.mustExec(
    `mkdir -p /run/testbed && gcc -O2 -static -o ${binary} ${source} && test -x ${binary}`,
    { timeoutMs: 60_000 },
  );
  return makeImage(host, reference, { programs: [binary], command: ['sh'] });
}

/** Returns the YAML for an exclusive writer service, and for the storage on the shared disk that it writes to. */
export function writerYaml(options: {
  readonly name: string;
  readonly role: string;
  readonly image: string;
  readonly lease?: string;
  readonly placement?: string;
  /** The stop grace period. Defaults to '1s'. */
  readonly stopGrace?: string;
  /** An address to which every line is also sent as a datagram. */
  readonly probe?: string;
}): string {
  const { name, role, image, lease, placement } = options;
  const probe = options.probe === undefined ? '' : `, "${options.probe}"`;
  return `apiVersion: trellis/v1
services:
  ${name}:
    role: ${role}
    image: ${image}
    exclusive: true
    follows: ${name}-disk
    command: ["/run/testbed/${program}", "/srv/shared/${name}.log", "{{host.name}}"${probe}]
    stopGrace: ${options.stopGrace ?? '1s'}
    ports: [ { name: http, container: 80 } ]
storage:
  ${name}-disk:
    role: ${role}
    driver: local
    shared: true
    exclusive: true
    path: /srv/shared${lease === undefined ? '' : `\n    lease: ${lease}`}${placement === undefined ? '' : `\n    placement: ${placement}`}
`;
}

/** Analyzes all writes after the byte `offset`, in the order in which they reached the disk. */
export function proofOf(file: string, offset = 0): Proof {
  return new ProofReader(file, offset).read();
}

/** Reads the writer's log incrementally, because it grows by 2 MB per minute and is polled every few milliseconds. */
export class ProofReader {
  readonly #file: string;
  #offset: number;
  /** The start of a line that was incomplete at the last read. */
  #rest = '';
  #highest = 0;
  readonly #tenures = new Map<string, { -readonly [Key in keyof Tenure]: Tenure[Key] }>();
  readonly #falls: string[] = [];

  constructor(file: string, offset = 0) {
    this.#file = file;
    this.#offset = offset;
  }

  /** Reads new lines and returns the result so far. Throws if the file does not exist yet. */
  read(): Proof {
    const bytes = Buffer.allocUnsafe(readBytes);
    const fd = openSync(this.#file, 'r');
    try {
      let count: number;
      do {
        count = readSync(fd, bytes, 0, bytes.length, this.#offset);
        this.#offset += count;
        const lines = (this.#rest + bytes.toString('latin1', 0, count)).split('\n');
        this.#rest = lines.pop() ?? '';
        for (const line of lines) this.#add(line);
      } while (count === bytes.length);
    } finally {
      closeSync(fd);
    }
    const tenures = [...this.#tenures.values()].map((one) => ({ ...one }));
    return { tenures, overlaps: overlapsOf(tenures), falls: [...this.#falls] };
  }

  #add(line: string): void {
    const [epochText = '', nsText = '', host = ''] = line.split(' ');
    if (host === '') return;
    const epoch = Number(epochText);
    const atMs = Number(BigInt(nsText)) / 1e6;
    if (epoch < this.#highest && this.#falls.length < fallsMax)
      this.#falls.push(`${host} wrote under ${epoch} after ${this.#highest}`);
    this.#highest = Math.max(this.#highest, epoch);
    const key = `${host}@${epoch}`;
    const known = this.#tenures.get(key);
    if (known === undefined) {
      this.#tenures.set(key, { host, epoch, firstMs: atMs, lastMs: atMs, writes: 1 });
    } else {
      known.lastMs = Math.max(known.lastMs, atMs);
      known.writes++;
    }
  }
}

export function sizeOf(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? 0;
}

function overlapsOf(tenures: readonly Tenure[]): string[] {
  const found: string[] = [];
  for (const [index, one] of tenures.entries()) {
    for (const other of tenures.slice(index + 1)) {
      if (one.firstMs <= other.lastMs && other.firstMs <= one.lastMs)
        found.push(`${one.host}@${one.epoch} and ${other.host}@${other.epoch}`);
    }
  }
  return found;
}

/** Returns this machine's monotonic clock in milliseconds, which is the clock used in the writer's log. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
