/** The periodic work of a host: answering network boots, keeping the mirror complete, and updating its own system. */
import type { Server } from 'node:http';
import { join } from 'node:path';
import type { HostContext } from '../../daemon/plugin.ts';
import type { PluginContext } from '../api.ts';
import { every } from '../../daemon/every.ts';
import { reasonOf } from '../shared/reason.ts';
import { JsonStateFile } from '../shared/state-file.ts';
import { readJson } from '../shared/atomic-file.ts';
import { Provisioner } from './netboot/provisioner.ts';
import { Partitions } from './systems/partitions.ts';
import { Readiness } from './systems/readiness.ts';
import { Updater, type UpdateProgress } from './systems/updater.ts';
import type { MetalFact } from './records.ts';
import { metalTopic } from './constants.ts';
import { mirrorPort } from '../../crdt/privileges/containers.ts';
import { completeMirror, mirroredVersions, readPackages } from './systems/mirror.ts';
import { listenHttp, sendFile } from './file-server.ts';

export class MetalAgent {
  readonly context: HostContext;
  readonly provisioner: Provisioner;
  /** Null unless this host runs a system. */
  readonly partitions: Partitions | null;
  readonly #stopping = new AbortController();
  readonly #stops: (() => void)[] = [];
  #fact: MetalFact = {};
  #mirror: Server | null = null;
  #completed = { versions: '', untilMs: Infinity };

  constructor(context: HostContext, own: PluginContext, isInstalled: boolean) {
    this.context = context;
    this.provisioner = new Provisioner(context, own);
    this.partitions = isInstalled ? new Partitions() : null;
    this.#repeat(async () => {
      if (!context.isSynced()) return;
      const provisioner = await this.provisioner.step();
      if (this.#stopping.signal.aborted) await this.provisioner.remove();
      else this.#publish({ provisioner });
    });
    this.#repeat(() => this.#completeMirror());
    if (this.partitions !== null)
      this.#startUpdater(this.partitions, join(own.stateDir, 'update.json'));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    for (const stop of this.#stops) stop();
    this.#mirror?.close().closeAllConnections();
    await this.provisioner.remove();
  }

  #repeat(work: () => Promise<unknown>): void {
    const { clock, log } = this.context;
    let [isRunning, last] = [false, ''];
    const warn = (error: unknown): void => {
      if (reasonOf(error) !== last)
        log.warn('metal.step-failed', { reason: (last = reasonOf(error)) });
    };
    this.#stops.push(
      every(clock, 1_000, () => {
        if (isRunning) return;
        isRunning = true;
        void work()
          .catch(warn)
          .finally(() => (isRunning = false));
      }),
    );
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
      signal: this.#stopping.signal,
    });
    const incomplete = rows.flatMap(({ version, missing }) => (missing.length > 0 ? version : []));
    this.#completed = {
      versions,
      untilMs: clock.monotonicMs() + (incomplete.length > 0 ? 30_000 : 3_600_000),
    };
    this.#publish({ incomplete });
  }

  #startUpdater(partitions: Partitions, file: string): void {
    const { context } = this;
    const { member, clock, blobs } = context;
    const slot = (name: 'a' | 'b') => {
      const found = partitions.versionOn(name);
      return found && { system: found.system, number: found.number, builtMs: found.builtMs };
    };
    const updater = new Updater({
      node: member.node,
      clock,
      partitions,
      readiness: new Readiness(context),
      state: new JsonStateFile<UpdateProgress>(
        file,
        { step: null },
        (readJson(file) as UpdateProgress | null) ?? undefined,
      ),
      fetch: async (hash) => {
        if (blobs.has(hash) && this.#fact.system?.step?.state === 'fetching')
          await blobs.verify(hash);
        return await blobs.fetch(hash, {});
      },
      report: (step) => {
        this.#publish({ system: { booted: partitions.booted, a: slot('a'), b: slot('b'), step } });
        member.ownFact.setDraining('system', step?.state === 'draining' || step?.state === 'trial');
      },
    });
    this.#repeat(() => updater.step(context.isSynced()));
    this.#repeat(async () => (this.#mirror ??= await this.#serveMirror(partitions)));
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
