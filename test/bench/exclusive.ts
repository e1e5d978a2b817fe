/**
 * Benchmarks power cuts and planned handovers of one exclusive service on three hosts with container engines. The
 * service appends "<epoch> <monotonic ns> <host>" to a shared disk every millisecond, and responds to requests with the
 * same line. Its own log therefore shows whether it ever ran twice.
 */
import { join } from 'node:path';
import { eventually, measureFor } from '../await.ts';
import {
  monotonicMs,
  proofOf,
  sizeOf,
  writerImage,
  writerYaml,
  type Proof,
} from '../testbed/exclusive-proof.ts';
import { requestLoop, type RequestLoop, type RequestLoopResult } from '../testbed/request-loop.ts';
import type { BenchContext, Measured } from './context.ts';
import { ask, call, type BundleCluster } from './daemons.ts';
import { engineSocket } from './engine-api.ts';
import { GuardWatch, type ReceivedNotice } from './guard-watch.ts';
import { formatOverlaps } from './leases.ts';
import { figureOf, type Figure } from './row.ts';

const service = 'writer';
const image = 'demo/writer:1';
const title = `storage ${service}-disk`;
const withinMs = 60_000;
const askEveryMs = 20;
const engineStarts = 5;
/** The lease renewal interval. Power cuts and switchovers happen at a random point within it. */
const renewMs = 400;

/**
 * Returns the offset between the wall clock, which request loops use, and the monotonic clock, which guard notices and
 * the service's log use.
 */
const wallMinusMonotonicMs = (): number => Date.now() - monotonicMs();

interface Holder {
  readonly index: number;
  readonly epoch: number;
  readonly name: string;
}

export class ExclusiveService {
  readonly #cluster: BundleCluster;
  readonly #role: string;
  readonly #file: string;
  #url = '';

  private constructor(cluster: BundleCluster, role: string) {
    this.#cluster = cluster;
    this.#role = role;
    this.#file = join(cluster.bed.dir, 'shared', `${service}.log`);
  }

  /**
   * Starts the service on one host of the role, and waits until the others can take over. Replaces anything that was
   * applied before.
   */
  static async start(cluster: BundleCluster, role: string): Promise<ExclusiveService> {
    const created = new ExclusiveService(cluster, role);
    await writerImage(cluster.bed.host(0), image);
    await cluster.waitVoters(cluster.bed.hosts.length);
    const yaml = writerYaml({ name: service, role, image });
    await cluster.mustApply(0, `${yaml}roles: { ${role}: {} }\n`, ['--prune', '--yes']);
    const shown = await call<{ address: string; ports: { number: number }[] }>(
      cluster.socket(0),
      'service/show',
      { service },
    );
    created.#url = `http://${shown.address}:${shown.ports[0]?.number}/`;
    await created.whole();
    return created;
  }

  async remove(): Promise<void> {
    await this.#cluster.mustApply(0, `apiVersion: trellis/v1\nroles: { ${this.#role}: {} }\n`, [
      '--prune',
      '--yes',
    ]);
  }

  /** Waits until one host holds the lease and is writing, and every other host could take over. */
  async whole(): Promise<Holder> {
    for (const { index } of this.#cluster.bed.hosts) await this.#untilReady(index);
    const holder = await eventually(
      async () => {
        const found = await this.#cluster.holders(title);
        return found.length === 1 ? found[0] : null;
      },
      { withinMs, everyMs: 100, what: 'one holder' },
    );
    const since = sizeOf(this.#file);
    await this.#firstLine(since, holder.epoch);
    return holder;
  }

  async #untilReady(index: number): Promise<void> {
    await eventually(
      async () => {
        const status = await this.#cluster.leaseStatus(index);
        const lease = status.leases.find((one) => one.title === title);
        if (lease?.mayAcquire !== true || !status.hasQuorum || status.silentMs > 0)
          throw new Error(`h${index + 1}: ${lease?.why ?? 'the lease is unknown'}`);
        return true;
      },
      { withinMs, everyMs: 100, what: `h${index + 1} is ready to take over` },
    );
  }

  /** Returns the time of the first line written under this epoch or a later one. */
  async #firstLine(offset: number, epochMin: number): Promise<number> {
    return eventually(
      () => proofOf(this.#file, offset).tenures.find(({ epoch }) => epoch >= epochMin)?.firstMs,
      { withinMs, everyMs: 20, what: 'the service writes' },
    );
  }

  /** Measures how long Docker alone takes to start an existing container of this image. */
  async engineStartsMs(): Promise<number[]> {
    const host = this.#cluster.bed.host(0);
    const samples: number[] = [];
    for (let round = 0; round < engineStarts; round++) {
      await host.mustExec(`docker create --name bench-start --network bridge ${image}`);
      const startMs = monotonicMs();
      const { status, text } = await ask(engineSocket(host), '/containers/bench-start/start', {
        method: 'POST',
      });
      samples.push(monotonicMs() - startMs);
      await host.mustExec('docker rm -f bench-start');
      if (status !== 204) throw new Error(`cannot start a container: ${status} ${text}`);
    }
    return samples;
  }

  proof(): Proof {
    return proofOf(this.#file);
  }

  // ---- Power cuts ----

  /** Cuts the power of the lease holder and times the failover. Resolves when that host is back and ready. */
  async cutOnce(): Promise<CutTimes> {
    const cluster = this.#cluster;
    const holder = await this.whole();
    const left = cluster.bed.hosts.filter(({ index }) => index !== holder.index);
    const watch = await GuardWatch.on(left);
    const loop = await this.#ask(left[Math.floor(Math.random() * left.length)]?.index ?? 0);
    try {
      await measureFor(Math.random() * renewMs);
      const offset = sizeOf(this.#file);
      const cutMs = monotonicMs();
      await cluster.bed.host(holder.index).powerCut();
      const lapsed = await Promise.all(left.map(({ index }) => this.#lapseMs(index)));
      const next = holder.epoch + 1;
      const openMs = await waitForGateOpen(watch, cutMs, next);
      const electedMs = watch.find(cutMs, isAcquired(holder.name))?.atMs ?? openMs;
      const writtenMs = await this.#firstLine(offset, next);
      const answeredMs = await answered(loop, next);
      const from = (atMs: number): number => atMs - cutMs;
      return {
        answered: from(answeredMs),
        lapsed: from(Math.max(...lapsed)),
        elected: from(electedMs),
        open: from(openMs),
        written: from(writtenMs),
      };
    } finally {
      watch.close();
      await loop.stop();
      await this.#restore(holder.index);
    }
  }

  /** Returns the time at which this voter's grant to the dead host expires. */
  async #lapseMs(index: number): Promise<number> {
    const { leases } = await this.#cluster.leaseStatus(index);
    const lease = leases.find((one) => one.title === title);
    return monotonicMs() + (lease?.holder?.remainMs ?? 0);
  }

  async #restore(index: number): Promise<void> {
    const host = this.#cluster.bed.host(index);
    if (!host.isOn) await host.boot();
    await host.startEngine();
    await this.#cluster.startDaemon(index);
    await this.#cluster.waitReady(this.#cluster.bed.hosts.length);
    // Log in again, because edits need a session and the reboot has ended it.
    if (index === 0) await this.#cluster.login(0);
  }

  // ---- Handovers ----

  async switchOnce(): Promise<SwitchTimes> {
    const cluster = this.#cluster;
    const holder = await this.whole();
    const hosts = cluster.bed.hosts;
    const to = hosts[(holder.index + 1) % hosts.length] as (typeof hosts)[number];
    const observer = hosts[(holder.index + 2) % hosts.length] as (typeof hosts)[number];
    const watch = await GuardWatch.on(hosts);
    const loop = await this.#ask(observer.index);
    try {
      await measureFor(Math.random() * renewMs);
      const offset = sizeOf(this.#file);
      const startMs = monotonicMs();
      const command = ['lease', 'switch', service, '--to', to.name, '--yes'];
      const done = cluster.json(0, command);
      const next = holder.epoch + 1;
      const openMs = await waitForGateOpen(watch, startMs, next);
      const stopMs = watch.find(startMs, ({ notice }) => notice.kind === 'stop')?.atMs ?? startMs;
      const emptyMs = watch.find(startMs, isClosed(holder))?.atMs;
      if (emptyMs === undefined)
        throw new Error('no guard reported that the previous gate was closed');
      const writtenMs = await this.#firstLine(offset, next);
      await answered(loop, next);
      await done;
      const { longestGapMs, failed } = await loop.stop();
      return {
        without: openMs - emptyMs,
        prepared: stopMs - startMs,
        stopped: emptyMs - stopMs,
        started: writtenMs - openMs,
        gap: longestGapMs,
        failed,
      };
    } finally {
      watch.close();
      await loop.stop();
    }
  }

  /** Starts a request loop to the service's name and cluster port, and waits for its first response. */
  async #ask(from: number): Promise<RequestLoop> {
    const settings = { url: this.#url, everyMs: askEveryMs, timeoutMs: 500 };
    const loop = await requestLoop(this.#cluster.bed.host(from), settings);
    await eventually(() => loop.peek().ok > 0, { withinMs, what: 'a first response' });
    return loop;
  }
}

/** The phases of a failover, each in milliseconds after the power cut. */
interface CutTimes {
  readonly answered: number;
  readonly lapsed: number;
  readonly elected: number;
  readonly open: number;
  readonly written: number;
}

/** The phases of a handover in milliseconds. `without` is the time during which no host's gate is open. */
interface SwitchTimes {
  readonly without: number;
  readonly prepared: number;
  readonly stopped: number;
  readonly started: number;
  /** The longest time between two responses. */
  readonly gap: number;
  readonly failed: number;
}

const isAcquired =
  (name: string) =>
  ({ notice }: ReceivedNotice): boolean =>
    notice.kind === 'event' && notice.event === 'lease.acquired' && notice.name === name;

const isClosed =
  ({ index, name }: Holder) =>
  (received: ReceivedNotice): boolean =>
    received.index === index &&
    received.notice.kind === 'closed' &&
    received.notice.name === name &&
    received.notice.isKilled;

async function waitForGateOpen(
  watch: GuardWatch,
  sinceMs: number,
  epochMin: number,
): Promise<number> {
  const { atMs } = await eventually(
    () =>
      watch.find(
        sinceMs,
        ({ notice }) =>
          notice.kind === 'open' && isStorage(notice.name) && notice.epoch >= epochMin,
      ),
    { withinMs, everyMs: 10, what: 'the gate of the next holder opens' },
  );
  return atMs;
}

/** Whether this is a storage lease, as opposed to the planner lease, which also moves when a host dies. */
function isStorage(name: string): boolean {
  return name.startsWith('storage/');
}

/** Returns the time of the first response from a holder with this epoch or a later one. */
async function answered(loop: RequestLoop, epochMin: number): Promise<number> {
  return eventually(
    () => {
      const first = successfulSamples(loop.peek()).find(
        ({ answer }) => Number.parseInt(answer) >= epochMin,
      );
      return first === undefined ? null : first.atMs + first.tookMs - wallMinusMonotonicMs();
    },
    { withinMs, everyMs: 50, what: 'a response from the next holder' },
  );
}

function successfulSamples(result: RequestLoopResult): RequestLoopResult['samples'] {
  return result.samples
    .filter(({ isOk }) => isOk)
    .toSorted((a, b) => a.atMs + a.tookMs - (b.atMs + b.tookMs));
}

// ---- Rows ----

const medianLimitMs = 2_000;
const maximumLimitMs = 4_000;
const switchLimitMs = 100;

/** Measures the failover of an exclusive service. Other products are measured later on the same engines. */
export async function failoverExclusive(
  context: BenchContext,
  exclusive: ExclusiveService,
): Promise<Measured> {
  const engine = figureOf(await exclusive.engineStartsMs());
  const times: CutTimes[] = [];
  for (let round = 0; round < (context.cuts ?? context.pick(10, 3)); round++) {
    times.push(await exclusive.cutOnce());
    context.say(`exclusive ${formatFailoverPhases(times.slice(-1))}`);
  }
  const ours = figureOf(times.map((time) => time.answered));
  const { overlaps, falls } = exclusive.proof();
  const isSafe = overlaps.length === 0 && falls.length === 0;
  const isQuick = (ours.median ?? Infinity) <= medianLimitMs && (ours.max ?? 0) <= maximumLimitMs;
  const note = [
    `polled every ${askEveryMs} ms by the service's name and cluster port; median (maximum) of each phase: ${formatFailoverPhases(times)}`,
    `Docker alone starts such a container in ${formatMs(engine)} on an idle machine`,
    formatOverlaps([...overlaps, ...falls]),
  ].join('; ');
  return { ours, ok: isSafe && isQuick, note };
}

function formatFailoverPhases(times: readonly CutTimes[]): string {
  const part = (words: string, of: (time: CutTimes) => number): string =>
    `${words} ${formatMs(figureOf(times.map(of)))}`;
  return [
    part('last grant expired', ({ lapsed }) => lapsed),
    part('elected', ({ lapsed, elected }) => elected - lapsed),
    part('gate cleared and open', ({ elected, open }) => open - elected),
    part('container start until its first write', ({ open, written }) => written - open),
    part('first response', ({ written, answered }) => answered - written),
    part('all', ({ answered }) => answered),
  ].join(', ');
}

function formatMs({ median, max, n }: Figure): string {
  return n === 1 ? `${median} ms` : `${median} (${max}) ms`;
}

export async function switchover(
  context: BenchContext,
  exclusive: ExclusiveService,
): Promise<Measured> {
  const times: SwitchTimes[] = [];
  for (let round = 0; round < context.pick(10, 3); round++) {
    times.push(await exclusive.switchOnce());
    context.say(`switch ${formatSwitchPhases(times.slice(-1))}`);
  }
  const ours = figureOf(times.map(({ without }) => without));
  const { overlaps, falls } = exclusive.proof();
  const isSafe = overlaps.length === 0 && falls.length === 0;
  const note = [
    `from the old gate being verified empty until the new one opens; median (maximum) of each phase: ${formatSwitchPhases(times)}`,
    'Docker Swarm has no planned handover: it can only drain a node, which stops the old container and then starts a new one on any node',
    formatOverlaps([...overlaps, ...falls]),
  ].join('; ');
  return { ours, ok: isSafe && (ours.median ?? Infinity) <= switchLimitMs, note };
}

function formatSwitchPhases(times: readonly SwitchTimes[]): string {
  const part = (words: string, of: (time: SwitchTimes) => number): string =>
    `${words} ${formatMs(figureOf(times.map(of)))}`;
  const failed = times.reduce((sum, time) => sum + time.failed, 0);
  return [
    part('without a holder', ({ without }) => without),
    part('command until the stop', ({ prepared }) => prepared),
    part('stop of the container and its gate', ({ stopped }) => stopped),
    part('start until its first write', ({ started }) => started),
    part('longest gap between responses', ({ gap }) => gap),
    `${failed} requests failed (one every ${askEveryMs} ms)`,
  ].join(', ');
}
