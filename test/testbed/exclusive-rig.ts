/**
 * A cluster with one exclusive writer on a disk that all hosts share. Tests inject failures, and then check in the
 * writer's log which host was active when.
 */
import { expect } from 'vitest';
import { join } from 'node:path';
import { eventually } from '../await.ts';
import { TestCluster } from './cluster.ts';
import {
  monotonicMs,
  proofOf,
  ProofReader,
  sizeOf,
  writerImage,
  writerYaml,
  type Proof,
  type Tenure,
} from './exclusive-proof.ts';

export const lease = 'storage writer-disk';

export interface RigOptions {
  readonly hosts: number;
  /** Lease settings in YAML, for example '{ profile: fast, onLoss: freeze }'. */
  readonly lease?: string;
  /** The writer's stop grace period (default '1s'). The writer exits immediately unless it is paused. */
  readonly stopGrace?: string;
  /** Index of a host to which the writer also sends datagrams. That host gets no role and needs no container engine. */
  readonly probeOn?: number;
  /** Indexes of the hosts that get the writer's role. Defaults to all except the probe's host. */
  readonly candidates?: readonly number[];
  /** The number of voters to wait for. Defaults to what a cluster of this size chooses automatically. */
  readonly voters?: number;
}

export class ExclusiveRig {
  readonly cluster: TestCluster;
  readonly file: string;
  /** Indexes of the hosts with the writer's role. A test that adds or removes the role must update this set. */
  readonly candidates: Set<number>;

  readonly #written: ProofReader;

  private constructor(cluster: TestCluster, candidates: readonly number[]) {
    this.cluster = cluster;
    this.candidates = new Set(candidates);
    this.file = join(cluster.bed.dir, 'shared', 'writer.log');
    this.#written = new ProofReader(this.file);
  }

  static async create(options: RigOptions): Promise<ExclusiveRig> {
    const candidates = candidatesOf(options);
    const cluster = await TestCluster.create({
      hosts: options.hosts,
      roles: Array.from({ length: options.hosts }, (_, index) =>
        candidates.includes(index) ? ['data'] : [],
      ),
      hasSharedDisk: true,
    });
    return ExclusiveRig.on(cluster, options);
  }

  /**
   * Starts the writer on a cluster that has a shared disk, and whose candidates have the role 'data'. Resolves when the
   * writer is running and all other candidates can take over. Destroys the cluster on failure.
   */
  static async on(cluster: TestCluster, options: RigOptions): Promise<ExclusiveRig> {
    const rig = new ExclusiveRig(cluster, candidatesOf(options));
    try {
      await writerImage(cluster.bed.host(0), 'demo/writer:1');
      const { hosts } = options;
      await rig.waitVoters(options.voters ?? (hosts >= 5 ? 5 : hosts >= 3 ? 3 : 1));
      await rig.apply(options);
      await rig.waitWriting();
      await rig.waitReady();
      return rig;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  /** Applies the writer service. Can also be used to change the lease settings while the writer runs. */
  async apply({ lease: settings, stopGrace, probeOn }: Partial<RigOptions>): Promise<void> {
    const yaml = writerYaml({
      name: 'writer',
      role: 'data',
      image: 'demo/writer:1',
      ...(settings === undefined ? {} : { lease: settings }),
      ...(stopGrace === undefined ? {} : { stopGrace }),
      ...(probeOn === undefined ? {} : { probe: this.cluster.bed.host(probeOn).ip }),
    });
    await this.cluster.mustApply(0, `${yaml}roles: { data: {} }\n`, []);
  }

  async waitVoters(count: number): Promise<void> {
    await eventually(
      async () => {
        const { chosen } = await this.cluster.leaseStatus(0);
        return chosen?.config.voters.length === count;
      },
      { withinMs: 120_000, everyMs: 250, what: `${count} voters` },
    );
  }

  /** Waits until a host other than `notBy` has written after `sinceMs`, and returns its tenure. */
  async waitWriting(
    options: { notBy?: string; sinceMs?: number; withinMs?: number } = {},
  ): Promise<Tenure> {
    const sinceMs = options.sinceMs ?? monotonicMs();
    return eventually(
      () => {
        const last = this.proof().tenures.at(-1);
        return last !== undefined && last.lastMs > sinceMs && last.host !== options.notBy
          ? last
          : null;
      },
      { withinMs: options.withinMs ?? 60_000, everyMs: 20, what: 'the writer writes' },
    );
  }

  /** Waits until every running candidate reports that it could acquire the lease. */
  async waitReady(): Promise<void> {
    const ready = this.cluster.bed.hosts.filter(
      (host) => host.isOn && this.candidates.has(host.index),
    );
    for (const { index } of ready) {
      await eventually(
        async () => {
          const status = await this.cluster.leaseStatus(index);
          const row = status.leases.find(({ title }) => title === lease);
          if (row?.mayAcquire !== true || !status.hasQuorum || status.silentMs > 0)
            throw new Error(
              `h${index + 1}: ${row?.why ?? 'unknown'}, quorum ${status.hasQuorum}, silent ${status.silentMs}`,
            );
          return true;
        },
        { withinMs: 60_000, everyMs: 100, what: `h${index + 1} is ready to take over` },
      );
    }
  }

  /** Returns the index of the host whose workload is currently writing. */
  async holder(): Promise<number> {
    const { host } = await this.waitWriting();
    return this.cluster.bed.hosts.findIndex(({ name }) => name === host);
  }

  /**
   * Returns the ID, status, PID and start time of the writer's container. The result changes if the writer is
   * restarted, but not if it was only frozen.
   */
  async startOn(index: number): Promise<string> {
    const script = `docker inspect -f '{{.Id}} {{.State.Status}} {{.State.Pid}} {{.State.StartedAt}}' \
      $(docker ps -aq --filter label=trellis.service=writer)`;
    return this.cluster.bed.host(index).mustExec(script);
  }

  proof(offset = 0): Proof {
    return offset === 0 ? this.#written.read() : proofOf(this.file, offset);
  }

  get size(): number {
    return sizeOf(this.file);
  }

  /** Expects that no two hosts wrote at the same time, and that the epoch never decreased. */
  expectNoOverlap(offset = 0): void {
    const { overlaps, falls } = this.proof(offset);
    expect(overlaps).toEqual([]);
    expect(falls).toEqual([]);
  }

  /** Recovers a host after a power cut, and waits until it can take over again. */
  async restore(index: number): Promise<void> {
    const host = this.cluster.bed.host(index);
    await host.boot();
    await host.startEngine();
    await this.cluster.startDaemon(index);
    // Log in again, because the previous login was kept only in memory.
    await this.cluster.login(index);
    await this.waitReady();
  }
}

function candidatesOf({ hosts, probeOn, candidates }: RigOptions): readonly number[] {
  const all = Array.from({ length: hosts }, (_, index) => index);
  return candidates ?? all.filter((index) => index !== probeOn);
}
