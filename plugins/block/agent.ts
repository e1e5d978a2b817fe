/** A host's part in block storage: it serves its pools, and attaches the volumes whose leases it holds. */
import { existsSync, readdirSync } from 'node:fs';
import { join, basename, dirname } from 'node:path';
import { z } from 'zod';
import type { HostId, NodeId, ObjectId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginContext } from '../api.ts';
import type { Eligibility, LeasedStorage } from '../storage-api.ts';
import type { OpenCopy } from './attachment.ts';
import { InitiatorSupport } from './host/initiator-support.ts';
import { RaidArray } from './host/raid-array.ts';
import { Targets } from './host/targets.ts';
import { PoolServer } from './pool-server.ts';
import {
  blockRecords,
  blockSchemas,
  blockTopic,
  type CopyRequest,
  poolHost,
  type Volume,
  type VolumeCopy,
} from './records.ts';
import { portalAddress, volumeStorage } from './status.ts';
import { makeMountPoint, detach, type VolumeUse, VolumeUser, volumeState } from './volume-user.ts';
import { linkTargets } from '../../crdt/levels.ts';
import { readState } from '../../daemon/system/state.ts';
import type { Symptom } from '../../daemon/base/problem.ts';
import type { Parsed } from '../../crdt/shapes.ts';
import { unlessBug } from '../../daemon/base/system-calls.ts';
import { resolveProfile } from '../../daemon/lease/profiles.ts';
import { sendRequest, serveRequests } from '../../daemon/net/requests.ts';
import { rootVolumeFile } from '../../daemon/base/paths.ts';
import { storageLease } from '../../daemon/exclusive/storage-facts.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

const [requestMs, flushMs] = [5_000, 120_000];
/** The time that a takeover has after the lease has expired, before writes may go on without a lost copy. */
const takeoverMs = 6_000;

/** A root volume cannot be attached again while its host runs. */
const rootState = {
  ...volumeState,
  name: basename(rootVolumeFile),
  ifDamaged: { refuse: 'reboot the host' },
};

export class BlockAgent implements LeasedStorage {
  readonly pools: PoolServer;
  faults: readonly Symptom[] = [];
  readonly #context: HostContext;
  readonly #support: InitiatorSupport;
  readonly #runDir: string;
  /** The volumes in use, by the ID of their storage or machine. */
  readonly #users = new Map<string, VolumeUser>();
  /** The volumes that are being detached, by volume ID. */
  readonly #ending = new Map<string, Promise<unknown>>();

  constructor(context: HostContext, own: PluginContext) {
    this.#context = context;
    this.#runDir = join(context.runDir, 'volumes');
    this.pools = new PoolServer(context, new Targets(own, join(context.runDir, 'iscsi')));
    this.#support = new InitiatorSupport(own);
    const schema = z.union([blockSchemas().request, z.object({ flush: z.string() })]);
    serveRequests(context.member.network, 'volumes', schema, (from, request) =>
      this.#answer(from, request as Parsed<typeof schema>),
    );
    const warn = (error: unknown) => own.log.warn('block.step-failed', { reason: reasonOf(error) });
    own.timers.loop(1_000, () => this.#step().catch(unlessBug(warn)));
  }

  /** Leaves the volumes mounted, and the targets running. */
  stop(): void {
    for (const user of this.#users.values()) void user.stop();
  }

  async purge(): Promise<void> {
    this.stop();
    for (const id of this.#users.keys()) this.#end(id);
    await Promise.all([...this.#ending.values(), this.pools.remove()]);
  }

  async activate(id: ObjectId, epoch: number): Promise<void> {
    const { leases, member, timers } = this.#context;
    const storage = this.#storage(id)!;
    const lease = storageLease(member.node.env, id);
    const confirmMs = resolveProfile(storage.lease?.profile ?? 'fast').exclusionMs + takeoverMs;
    if (this.#users.get(id)?.use.epoch !== epoch) this.#end(id);
    if (!this.#users.has(id))
      this.#start(storage.name, confirmMs, {
        owner: id,
        epoch,
        path: storage.path,
        confirmMs,
        assertHeld: async () => {
          await leases.link.look(timers.timeout(requestMs));
          if (leases.link.gates().get(lease)?.epoch !== epoch) throw new Error('the lease is lost');
        },
        whileStopped: (work) => leases.workload.whileStopped(lease, work),
      });
    await this.#users.get(id)!.ready;
  }

  /** Detaches the volumes whose leases have ended. While the guard is restarting, their services may still run. */
  ended(): void {
    const { leases, member } = this.#context;
    const status = leases.link.status();
    if (status === null) return;
    // Services that are frozen for a moment continue with their open files.
    const own = status.leases.filter(({ state }) => ['active', 'frozen', 'parked'].includes(state));
    const held = new Set([...leases.link.gates().keys(), ...own.map(({ name }) => name)]);
    const isHeld = (id: string): boolean => held.has(storageLease(member.node.env, id));
    for (const id of this.#users.keys()) if (!isHeld(id)) this.#end(id);
    // A lease may also have ended while the daemon was stopped.
    for (const id of existsSync(this.#runDir) ? readdirSync(this.#runDir) : []) {
      const owner =
        readState({ ...volumeState, name: id }, { stateDir: this.#runDir }).owner ||
        volumeStorage(member.node).find(({ name }) => this.#volumes().get(name)?.id === id)?.id;
      if (/^\w+$/.test(id) && owner && !isHeld(owner) && !this.#ending.has(id))
        this.#detach(id, Promise.resolve());
    }
  }

  #end(id: string): void {
    const user = this.#users.get(id);
    if (user === undefined || user.use.path === null) return;
    this.#users.delete(id);
    this.#detach(user.use.volume().id, user.stop());
  }

  /** Has the previous holder write out its cache, so that a planned move also keeps writes that were not flushed. */
  async settle(id: ObjectId, holder: HostId): Promise<Eligibility> {
    const why = await this.flush(holder, id).then(() => '', reasonOf);
    return { isFit: why === '', why };
  }

  async flush(host: HostId, owner: string): Promise<void> {
    await this.#send(host, { flush: owner }, z.literal(true), flushMs);
  }

  problemOf(id: ObjectId): string | null {
    const storage = this.#storage(id);
    if (storage === undefined || this.#users.has(id)) return null;
    const { name, path } = storage;
    const volume = this.#volumes().get(name);
    if (volume === undefined)
      return `${name} has no volume; run \`trellis storage repair ${name}\``;
    const isAttached = existsSync(new RaidArray(volume.id, 0).device);
    if (!isAttached && existsSync(path) && readdirSync(path).length > 0)
      return `${path} must be empty, because volume ${name} is mounted there`;
    return this.#support.problem;
  }

  fitness(id: ObjectId): Eligibility {
    const why = this.problemOf(id) ?? '';
    return { isFit: why === '', why };
  }

  /** Sends a request to a copy's pool host. Returns the reason if that fails. */
  async ask(
    { id, pool }: VolumeCopy,
    request: Omit<CopyRequest, 'copy'>,
    addressOf = (host: HostView) => portalAddress(this.#context.member.node, host),
  ): Promise<OpenCopy | string> {
    const host = poolHost(this.#context.member.node, pool);
    if (host === undefined) return `pool ${pool} was removed`;
    const address = addressOf(host);
    if (!address || host.liveness === 'dead') return `pool ${pool} is unreachable`;
    const schema = z.union([blockSchemas().reply, z.string().max(300)]);
    const reply = await this.#send(host.id, { ...request, copy: id }, schema, requestMs).catch(
      () => null,
    );
    if (reply === null) return `pool ${pool} is unreachable`;
    return typeof reply === 'string' ? `pool ${pool}: ${reply}` : { ...reply, address };
  }

  async #step(): Promise<void> {
    const { node } = this.#context.member;
    const { roles = [] } = node.hosts().find(({ id }) => id === node.self.host) ?? {};
    const own = volumeStorage(node).filter(({ role }) => roles.includes(role));
    const { problem } = this.#support;
    if (own.length > 0) await this.#support.check();
    // An idle standby has no other reason to tell its guard that it can take over now.
    if (this.#support.problem !== problem) this.#context.leases.refresh();
    // Containers are created before their host has the lease, and need the mount point for that.
    for (const { path } of this.#support.problem === null ? own : [])
      if (!existsSync(path) && (await makeMountPoint(path, linkTargets(node.envView()))))
        this.#context.requestReconcile();
    try {
      this.#adoptRootVolume();
      this.faults = [];
    } catch (error) {
      const text = `the root volume is not repaired or grown, because ${reasonOf(error)}`;
      this.faults = [
        { subject: rootVolumeFile, text, todo: 'check `trellis pool ls` after the reboot' },
      ];
    }
    this.ended();
    const status = await this.pools.step();
    const volumes = [...this.#users.values()].map((user) => user.report());
    node.publishFact(blockTopic, { v: 1, ...status, volumes });
  }

  #adoptRootVolume(): void {
    if (!existsSync(rootVolumeFile)) return;
    const { owner, epoch } = readState(rootState, { stateDir: dirname(rootVolumeFile) });
    const [name] = [...this.#volumes()].find(([, { machine }]) => owner && machine === owner) ?? [];
    if (name === undefined || this.#users.has(owner)) return;
    this.#start(name, 15_000, {
      owner,
      epoch,
      path: null,
      file: rootVolumeFile,
      confirmMs: 0,
      assertHeld: () => Promise.resolve(),
      whileStopped: (work) => work(),
    });
  }

  #start(
    name: string,
    timeoutMs: number,
    use: Pick<VolumeUse, 'owner' | 'epoch' | 'path' | 'confirmMs' | 'assertHeld' | 'whileStopped'> &
      Partial<Pick<VolumeUse, 'file'>>,
  ): void {
    const { owner, epoch, path } = use;
    let volume = this.#volumes().get(name)!;
    const { id } = volume;
    // A diskless host cannot reach its root through a tunnel that it has to start first.
    const addressOf = path === null ? ({ address }: HostView) => address : undefined;
    const user = new VolumeUser(
      {
        name,
        file: join(this.#runDir, id),
        array: new RaidArray(id, timeoutMs),
        volume: () =>
          (volume = [...this.#volumes().values()].find((one) => one.id === id) ?? volume),
        ask: (copy, request) => this.ask(copy, { ...request, owner, epoch }, addressOf),
        timers: this.#context.timers,
        monotonicMs: () => this.#context.clock.monotonicMs(),
        allowedPaths: () => linkTargets(this.#context.member.node.envView()),
        ...use,
      },
      this.#ending.get(id) ?? Promise.resolve(),
    );
    this.#users.set(owner, user);
  }

  #detach(id: string, stopped: Promise<void>): void {
    const done = Promise.all([stopped, this.#ending.get(id)])
      .then(() => detach(new RaidArray(id, 0), join(this.#runDir, id)))
      .catch((error: unknown) =>
        this.#context.log.warn('volume.not-detached', { id, reason: reasonOf(error) }),
      )
      .finally(() => this.#ending.get(id) === done && this.#ending.delete(id));
    this.#ending.set(id, done);
  }

  async #answer(from: NodeId, request: CopyRequest | { flush: string }): Promise<unknown> {
    if ('flush' in request) await this.#users.get(request.flush)?.flush();
    try {
      return 'flush' in request || (await this.pools.answer(from, request));
    } catch (error) {
      return reasonOf(error).slice(0, 300);
    }
  }

  async #send<Reply>(
    host: HostId,
    request: CopyRequest | { flush: string },
    schema: z.ZodType<Reply>,
    timeoutMs: number,
  ): Promise<Reply> {
    const { node, network } = this.#context.member;
    if (host === node.self.host) return schema.parse(await this.#answer(node.self.node, request));
    const peer = node.hosts().find(({ id }) => id === host)!.node;
    const signal = this.#context.timers.timeout(timeoutMs);
    return await sendRequest(network, { node: peer, purpose: 'volumes', signal }, request, schema);
  }

  #storage(id: string): Storage | undefined {
    return volumeStorage(this.#context.member.node).find((one) => one.id === id);
  }

  #volumes(): ReadonlyMap<string, Volume> {
    return blockRecords(this.#context.member.node.envView()).volumes;
  }
}
