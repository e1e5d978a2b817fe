/**
 * Serves this host's sites with haproxy, which keeps running without the daemon or the container engine. See ADR 23.
 *
 * On a host without sites, the plugin runs no haproxy and publishes no status.
 */
import { unlessBug } from '../../../daemon/base/system-calls.ts';
import { existsSync } from 'node:fs';
import { mkdir, readFile, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  balancerListMax,
  balancerTopic,
  type BalancerFact,
  type BalancerTrial,
  type RejectedResponse,
  balancerOff,
  describePortConflict,
} from '../schema/balancer-fact.ts';
import { PluginError, type PluginKey } from '../../api.ts';
import type {
  DesiredView,
  ItemFailure,
  PluginContext,
  ReconcileOutcome,
  RunningPlugin,
} from '../../api.ts';
import type { DesiredBalancer } from '../schema/desired.ts';
import { isHere } from '../../shared/addresses.ts';
import { listenerOn } from '../../shared/port-owner.ts';
import { type Draft, type BalancerInput, tryOut, type Trial } from './config-validator.ts';
import { AdoptedHaproxy, readAdopted, isStartedWith } from './adopted-haproxy.ts';
import { chrootedLogSocket, fileStamp, socketDirectories } from './adopted-files.ts';
import { ConfigApplier } from './config-applier.ts';
import { listenedPorts } from './config.ts';
import { Control, type Running } from './control.ts';
import { parseFingerprint } from './draft.ts';
import {
  backendStats,
  readCheckResults,
  ErrorStreaks,
  type SiteCount,
  readCounts,
} from './stats.ts';
import { Generations } from './generations.ts';
import { readRejectedResponse } from './header-limits.ts';
import { files } from './labels.ts';
import { BalancerProcess, findHaproxy, unitName, type Program } from './process.ts';
import { programStamp } from '../../shared/find-program.ts';
import { Installation } from '../../shared/installation.ts';
import type { CertificateStore } from '../certificates/store.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** What the load balancer plugin needs from the daemon in addition to the desired state. */
interface BalancerPorts {
  /** The directory for sockets. Its path must be short, and it is cleared on reboot. */
  readonly runDir: string;
  readonly caPem?: string;
  readonly certificates: CertificateStore;
}

export const balancerKey: PluginKey<RunningBalancer> = balancerTopic;

const watchMs = 2_000;
/**
 * A shorter poll interval for right after a change, when health checks are still settling and a user may be waiting for
 * the result.
 */
const eagerMs = 150;
const eagerPollsMax = 20;

export class RunningBalancer implements RunningPlugin {
  readonly #context: PluginContext;
  readonly #ports: BalancerPorts;
  readonly #control: Control;
  readonly #generations: Generations;
  readonly #process: BalancerProcess;
  readonly #adopted: AdoptedHaproxy;
  readonly #installation: Installation;
  readonly #applier: ConfigApplier;
  readonly #streaks = new ErrorStreaks();
  #wanted: DesiredBalancer | null = null;
  #fact = balancerOff;
  /**
   * A fingerprint of the haproxy binary and the administrator's configuration files, and haproxy's process ID, as of
   * the last reconcile.
   */
  #stamp = '';
  #pid: number | undefined;
  /**
   * The certificates that haproxy is serving, by file name, or null until they have been read from disk. They stay in
   * use even if the daemon loses its own copies.
   */
  #activeCertificates: ReadonlyMap<string, string> | null = null;
  #eagerPolls = 0;
  #cancelWatch = (): void => {};
  #cancelReload = (): void => {};

  constructor(context: PluginContext, ports: BalancerPorts) {
    const { stateDir } = context;
    this.#context = context;
    this.#ports = ports;
    const control = (this.#control = new Control(ports.runDir));
    const generations = (this.#generations = new Generations(stateDir));
    const process = (this.#process = new BalancerProcess({ stateDir, runDir: ports.runDir }));
    this.#adopted = new AdoptedHaproxy(stateDir);
    this.#installation = new Installation(context, {
      program: 'haproxy',
      purpose: 'serve sites',
      units: ['haproxy.service'],
    });
    this.#applier = new ConfigApplier({ context, control, generations, process });
  }

  async reconcile(view: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome> {
    try {
      if (view.isEarly === true) return await this.#resume();
      this.#wanted = view.balancer ?? null;
      if (view.balancer === undefined) return { changes: await this.#remove(), failures: [] };
      this.#stamp = await this.#stampOf(view.balancer);
      const program = await findHaproxy();
      if (program !== null)
        return await this.#apply({ ...view, balancer: view.balancer }, program, signal);
      this.#installation.begin();
      this.#publish({ ...balancerOff, state: 'installing' });
      return { changes: [], failures: [], pending: ['installing haproxy'] };
    } catch (error) {
      return { changes: [], failures: [await this.#failed(error)] };
    } finally {
      this.#watchIn(eagerMs);
    }
  }

  /**
   * Reports an error from updating the load balancer. Errors that only an administrator can fix are marked as
   * permanent, so that commands that wait for this host to finish its work do not wait for them.
   */
  async #failed(error: unknown): Promise<ItemFailure> {
    const running = await this.#control.running();
    this.#pid = running?.pid;
    const isKnown = error instanceof PluginError && error.code === 'CONFLICT';
    const words = isKnown
      ? { reason: error.message, todo: String(error.details['todo']) }
      : {
          reason: `load balancer error: ${reasonOf(error)}`,
          todo: `check ${this.#process.logPlace}`,
        };
    this.#publish({ ...this.#fact, state: running === null ? 'failed' : 'running', ...words });
    return failure('balancer', words, !isKnown);
  }

  /**
   * Returns a fingerprint of the haproxy binary, the administrator's own configuration file, and the files that this
   * configuration refers to.
   */
  async #stampOf({ adopted }: DesiredBalancer): Promise<string> {
    if (adopted === null) return `${programStamp('haproxy')}`;
    return `${programStamp('haproxy')} ${await fileStamp(adopted)} ${await this.#adopted.filesStamp(adopted)}`;
  }

  /**
   * Starts haproxy with its last configuration, which is needed after a boot without systemd. A freshly started daemon
   * cannot write a new one, because it does not yet know about instances on other hosts.
   */
  async #resume(): Promise<ReconcileOutcome> {
    if (!this.#process.isSetUp) return { changes: [], failures: [] };
    await this.#process.start();
    return { changes: [], failures: [], pending: ['waiting for the status of other hosts'] };
  }

  async #apply(
    { balancer, hostName }: { readonly balancer: DesiredBalancer; readonly hostName: string },
    program: Program,
    signal: AbortSignal,
  ): Promise<ReconcileOutcome> {
    const running = await this.#control.running();
    if (running !== null) await this.#applier.follow(running, balancer);
    const { adopted } = balancer;
    const taken = await this.#taken(listenedPorts(balancer.sites), running, adopted);
    this.#pid = running?.pid;
    const certificates = this.#ports.certificates.stamp;
    const input = await this.#buildInput(balancer, program, new Set(taken.map(({ port }) => port)));
    const read = adopted === null ? { text: '' } : await readAdopted(adopted);
    const config = 'text' in read ? read.text : (input.lastGood ?? '');
    for (const directory of socketDirectories(config)) await mkdir(directory, { recursive: true });
    await this.#process.prepare(chrootedLogSocket(config));
    const { draft, changes, waitMs } = await this.#applier.carry(running, input, signal);
    const failures = [
      ...taken.map(({ port, by }) =>
        failure(`port ${port}`, describePortConflict(port, by, hostName)),
      ),
      ...refusalFailures(draft, adopted),
    ];
    if (waitMs !== null) {
      this.#cancelReload();
      this.#cancelReload = this.#context.timers.after(waitMs, () =>
        this.#context.requestReconcile('haproxy reload pending'),
      );
      return { changes, failures, pending: ['haproxy reload pending'] };
    }
    this.#activeCertificates = draft.secure.certificates;
    await this.#adopted.keepGood(draft.adopted);
    const isFirst = changes.length > 0 || this.#fact.state !== 'running';
    const hasStoppedExisting =
      adopted !== null && isFirst && (await this.#adopted.stopExisting(adopted));
    const now = changes.length === 0 ? running : await this.#control.running();
    if (now !== null && now.pid !== running?.pid) await this.#applier.follow(now, balancer);
    this.#pid = now?.pid;
    if (now !== null && (await this.#process.lacksLogSocket(now.pid))) failures.push(logFailure);
    this.#eagerPolls = eagerPollsMax;
    this.#publish({
      ...balancerOff,
      state: 'running',
      version: now?.version ?? '',
      adopted: adopted ?? '',
      plan: balancer.plan,
      certificates,
      taken: taken.slice(0, balancerListMax),
      leftOut: [...(adopted === null ? [] : [adopted]), ...balancer.sites.map(({ name }) => name)]
        .map((site) => ({ site, reason: draft.refusals.get(site) ?? '' }))
        .filter(({ reason }) => reason !== '')
        .slice(0, balancerListMax),
      ...(await this.#health(balancer, now)),
    });
    const ended = hasStoppedExisting ? [`stopped the haproxy that was running ${adopted}`] : [];
    return { changes: [...changes, ...ended], failures };
  }

  async #health(
    balancer: DesiredBalancer,
    running: Running | null,
  ): Promise<Pick<BalancerFact, 'empty' | 'down' | 'failing'>> {
    const checks = await readCheckResults(this.#control, balancer.pools);
    const failing = this.#streaks.update(balancer, {
      pid: running?.pid ?? 0,
      rows: await backendStats(this.#control),
      empty: checks.empty,
      nowMs: this.#context.clock.monotonicMs(),
    });
    return { ...checks, failing };
  }

  /**
   * Names the other processes that listen on these ports. A second haproxy could bind the same port without an error,
   * and connections would then be split between the two at random.
   */
  async #taken(wanted: readonly number[], running: Running | null, adopted: string | null) {
    const { ports } = parseFingerprint(running?.description ?? '');
    const isOurs = (word: string): boolean => word.startsWith(`${this.#ports.runDir}/`);
    const taken: { port: number; by: string }[] = [];
    for (const port of new Set(wanted).difference(new Set(ports))) {
      const listener = await listenerOn(port);
      if (listener === null || listener.words.some(isOurs)) continue;
      // A haproxy that was started with the adopted file is about to be stopped, so its ports are no conflict.
      if (adopted === null || !isStartedWith(listener.words, adopted))
        taken.push({ port, by: listener.name });
    }
    return taken;
  }

  async #buildInput(
    balancer: DesiredBalancer,
    program: Program,
    taken: Set<number>,
  ): Promise<BalancerInput> {
    const active = (this.#activeCertificates ??= await this.#generations.certificates());
    const { caPem, certificates } = this.#ports;
    const hasIpv6 = (await readFile('/proc/net/if_inet6', 'utf8').catch(() => '')) !== '';
    return {
      balancer,
      machine: { ...program, socket: this.#control.socket, hasIpv6, taken, caPem },
      program:
        balancer.adopted === null
          ? program.stamp
          : `${program.stamp} ${await this.#adopted.filesStamp(balancer.adopted)}`,
      held: {
        pem: (file, id) => certificates.held.get(id)?.pem ?? active.get(file) ?? null,
        thumbprint: certificates.account?.thumbprint ?? null,
        isHere,
      },
      lastGood: balancer.adopted === null ? null : await this.#adopted.lastGood(),
    };
  }

  async #remove(): Promise<readonly string[]> {
    const { stateDir } = this.#context;
    if (this.#fact !== balancerOff) this.#publish(balancerOff);
    if (!existsSync(this.#generations.current) && !this.#process.isSetUp) return [];
    await this.#process.remove();
    const isBack = await this.#adopted.giveBack();
    for (const name of await readdir(stateDir))
      await rm(join(stateDir, name), { recursive: true, force: true });
    this.#activeCertificates = null;
    this.#publish(balancerOff);
    return [
      'load balancer stopped',
      ...(isBack ? ["re-enabled the distribution's haproxy service"] : []),
    ];
  }

  #publish(fact: BalancerFact): void {
    this.#fact = fact;
    this.#context.publish(balancerTopic, fact);
  }

  #watchIn(delayMs: number): void {
    this.#cancelWatch();
    if (this.#wanted === null) return;
    this.#cancelWatch = this.#context.timers.after(delayMs, async () => {
      const { log } = this.#context;
      await this.#watch().catch(
        unlessBug((error) => log.debug('balancer.not-watched', { reason: reasonOf(error) })),
      );
      const isEager = this.#fact.empty.length > 0 && this.#eagerPolls-- > 0;
      this.#watchIn(isEager ? eagerMs : watchMs);
    });
  }

  /**
   * Polls for changes outside the desired state: a new haproxy process, an edit by the administrator, a port becoming
   * free, or new health check results.
   */
  async #watch(): Promise<void> {
    const [wanted, fact] = [this.#wanted, this.#fact];
    if (wanted === null || fact.state === 'installing') return;
    const running = await this.#control.running();
    const held = fact.taken.map(({ port }) => port);
    const isOther =
      this.#applier.isSwapDue ||
      running?.pid !== this.#pid ||
      (await this.#stampOf(wanted)) !== this.#stamp ||
      (await this.#taken(held, running, wanted.adopted)).length < held.length;
    if (isOther)
      return this.#context.requestReconcile("the load balancer's process, files or ports changed");
    await this.#process.limitLog();
    if (running === null || fact.plan !== wanted.plan) return;
    const checks = await this.#health(wanted, running);
    if (this.#fact === fact && this.#wanted === wanted) this.#publish({ ...fact, ...checks });
  }

  /** Returns request counts per site, or an empty list if the Trellis haproxy is not running. */
  async counts(): Promise<readonly SiteCount[]> {
    if (this.#wanted === null || (await this.#control.running()) === null) return [];
    return await readCounts(this.#control, this.#wanted.sites, this.#applier.counted);
  }

  async rejectedResponse(site: string): Promise<RejectedResponse | null> {
    if ((await this.#control.running()) === null) return null;
    return await readRejectedResponse(this.#control, site);
  }

  /** Returns the path and text of the most recently written configuration, or null if there is none. */
  async configuration(): Promise<{ readonly path: string; readonly text: string } | null> {
    const text = await this.#generations.read(files.config);
    return text === null ? null : { path: join(this.#generations.current, files.config), text };
  }

  /** Reports whether haproxy is installed and which other processes listen on these ports. */
  async readiness(
    ports: readonly number[],
  ): Promise<{ readonly isInstalled: boolean; readonly taken: BalancerFact['taken'] }> {
    const running = await this.#control.running();
    const taken = await this.#taken(ports, running, this.#wanted?.adopted ?? null);
    return { isInstalled: programStamp('haproxy') !== null, taken };
  }

  tryOut(trial: Trial): Promise<BalancerTrial> {
    return tryOut(this.#context.stateDir, trial);
  }

  async stop(): Promise<void> {}

  async purge(): Promise<void> {
    await this.#remove();
  }
}

const logFailure = failure('request log', {
  reason:
    'haproxy cannot reach /dev/log from the chroot of the adopted configuration, so requests are not logged',
  todo: `run \`systemctl restart ${unitName}\`, which interrupts the sites for up to 15 seconds`,
});

function refusalFailures({ refusals }: Draft, adopted: string | null): readonly ItemFailure[] {
  return [...refusals].map(([name, reason]) => {
    if (name === adopted)
      return failure(name, {
        reason: `${name} was rejected, and its last valid version remains active: ${reason}`,
        todo: 'fix the file',
      });
    if (name.startsWith('certificates/') && name.endsWith('.pem'))
      return failure(name, {
        reason: `skipped a certificate that haproxy rejected: ${reason}`,
        todo: 'upload a different certificate with `trellis cert put`',
      });
    return failure(`site ${name}`, {
      reason: `site ${name} is disabled because haproxy rejected its include lines: ${reason}`,
      todo: 'fix the lines, or revert the change with `trellis history undo`',
    });
  });
}

function failure(
  item: string,
  details: { readonly reason: string; readonly todo: string },
  isTransient = false,
): ItemFailure {
  return { item, code: 'CONFLICT', message: details.reason, details, isTransient };
}
