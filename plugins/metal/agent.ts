/** The periodic work of a host: answering network boots, keeping the mirror complete, and updating its own system. */
import type { Server } from 'node:http';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { type PluginContext, type ItemFailure, PluginError } from '../api.ts';
import { Provisioner } from './netboot/provisioner.ts';
import { Partitions } from './systems/partitions.ts';
import { Readiness } from './systems/readiness.ts';
import { Updater, updateState } from './systems/updater.ts';
import { type MetalFact, metalTopic, type UpdateStep } from './records.ts';
import { mirrorPort } from '../../crdt/privileges/containers.ts';
import { completeMirror, mirroredVersions, readPackages } from './systems/mirror.ts';
import { listenHttp, sendFile } from './file-server.ts';
import type { Hash } from '../../crdt/ids.ts';
import { StateFile } from '../../daemon/system/state.ts';
import { unlessBug } from '../../daemon/base/system-calls.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export class MetalAgent {
  readonly context: HostContext;
  readonly provisioner: Provisioner;
  /** Null unless this host runs a system. */
  readonly partitions: Partitions | null;
  readonly #own: PluginContext;
  #hasUpdater = false;
  #fact: MetalFact = {};
  #mirror: Server | null = null;
  #completed = { versions: '', untilMs: Infinity };

  constructor(context: HostContext, own: PluginContext, isInstalled: boolean) {
    this.context = context;
    this.#own = own;
    this.provisioner = new Provisioner(context, own);
    const partitions = (this.partitions = isInstalled ? new Partitions() : null);
    this.#repeat(async () => {
      if (!context.isSynced()) return;
      const provisioner = await this.provisioner.step();
      if (own.timers.stopped.aborted) await this.provisioner.remove();
      else this.#publish({ provisioner });
    });
    this.#repeat(() => this.#completeMirror());
    if (partitions !== null)
      this.#repeat(async () => (this.#mirror ??= await this.#serveMirror(partitions)));
    this.startUpdater();
  }

  async stop(): Promise<void> {
    this.#mirror?.close().closeAllConnections();
    await this.provisioner.remove();
  }

  #repeat(work: () => Promise<unknown>): void {
    const { log } = this.context;
    let last = '';
    const warn = (error: unknown): void => {
      if (reasonOf(error) !== last)
        log.warn('metal.step-failed', { reason: (last = reasonOf(error)) });
    };
    this.#own.timers.loop(1_000, () => work().catch(unlessBug(warn)));
  }

  #publish(changes: MetalFact): void {
    this.#fact = { ...this.#fact, ...changes };
    this.context.member.node.publishFact(
      metalTopic,
      JSON.parse(JSON.stringify({ v: 1, ...this.#fact })),
    );
  }

  async #completeMirror(): Promise<void> {
    const { member, clock } = this.context;
    const versions = mirroredVersions(member.node)
      .map(({ builtMs }) => builtMs)
      .join();
    if (versions === this.#completed.versions && clock.monotonicMs() < this.#completed.untilMs)
      return;
    const rows = await completeMirror(this.context, {
      isThorough: false,
      signal: this.#own.timers.stopped,
    });
    const incomplete = rows.flatMap(({ version, missing }) => (missing.length > 0 ? version : []));
    this.#completed = {
      versions,
      untilMs: clock.monotonicMs() + (incomplete.length > 0 ? 30_000 : 3_600_000),
    };
    this.#publish({ incomplete });
  }

  /** Starts the updater unless it runs already. If its state is damaged, the other work continues without it. */
  startUpdater(): readonly ItemFailure[] {
    const { context, partitions } = this;
    if (partitions === null || this.#hasUpdater) return [];
    const { member, clock, blobs } = context;
    const slot = (name: 'a' | 'b') => {
      const found = partitions.versionOn(name);
      return found && { system: found.system, number: found.number, builtMs: found.builtMs };
    };
    const fetch = async (hash: Hash): Promise<string> => {
      if (blobs.has(hash) && this.#fact.system?.step?.state === 'fetching')
        await blobs.verify(hash);
      return await blobs.fetch(hash, {});
    };
    const report = (step: UpdateStep | null): void => {
      this.#publish({ system: { booted: partitions.booted, a: slot('a'), b: slot('b'), step } });
      member.ownFact.setDraining('system', step?.state === 'draining' || step?.state === 'trial');
    };
    const [readiness, state] = [new Readiness(context), new StateFile(updateState, this.#own)];
    try {
      const { node } = member;
      const updater = new Updater({ node, clock, partitions, readiness, state, fetch, report });
      this.#repeat(() => updater.step(context.isSynced()));
      this.#hasUpdater = true;
      return [];
    } catch (error) {
      if (!(error instanceof PluginError)) throw error;
      report(null);
      const { code, message, details } = error;
      return [{ item: 'system update', code, message, details, isTransient: true }];
    }
  }

  /** Serves the packages of the running version to this host's apt. */
  #serveMirror(partitions: Partitions): Promise<Server> {
    const { blobs } = this.context;
    return listenHttp(mirrorPort, '127.0.0.1', async (request, response) => {
      const name = request.url?.split('/').at(-1);
      const index = await blobs.fetch(partitions.versionOn(partitions.booted)!.files.Packages, {});
      const found = readPackages(index).find(({ hash }) => name === `${hash}.deb`);
      if (name !== 'Packages' && found === undefined) response.writeHead(404).end();
      else await sendFile(found ? await blobs.fetch(found.hash, {}) : index, request, response);
    });
  }
}
