/** This host's pools. It alone decides on reservations, and on who may use a copy. */
import { randomBytes } from 'node:crypto';
import type { NodeId } from '../../crdt/ids.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { formatSize } from './format.ts';
import { CopyGate } from './copy-gate.ts';
import type { Targets } from './host/targets.ts';
import { PoolFiles } from './pool-files.ts';
import {
  blockRecords,
  copiesPerPoolMax,
  freeStepBytes,
  type BlockFact,
  type CopyReply,
  type CopyRequest,
  type CopyState,
  type PoolRecord,
} from './records.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

export interface Reservation {
  readonly pool: string;
  readonly volume: string;
  readonly volumeId: string;
  readonly copy: string;
  readonly sizeBytes: number;
  /** Whether this is one of a new volume's first copies, which may be formatted. */
  readonly isFresh: boolean;
  /** The copy in the same pool to start from. */
  readonly cloneOf?: string | undefined;
  readonly isSourceInUse?: boolean;
}

const unusedReservationMs = 600_000;

export class PoolServer {
  readonly #context: HostContext;
  readonly #targets: Targets;
  readonly #files = new Map<string, Promise<PoolFiles>>();
  readonly #gates = new Map<string, { gate: CopyGate; queue: ReturnType<typeof oneAtATime> }>();
  readonly #reserving = oneAtATime();

  constructor(context: HostContext, targets: Targets) {
    this.#context = context;
    this.#targets = targets;
  }

  /** Keeps tgtd running and removes what no volume needs. Returns the status to publish. */
  async step(): Promise<Pick<BlockFact, 'pools' | 'copies'>> {
    const pools: BlockFact['pools'][number][] = [];
    const copies: BlockFact['copies'][number][] = [];
    const own = this.#own();
    if (own.length === 0) return await this.remove().then(() => ({ pools, copies }));
    const { volumes } = blockRecords(this.#context.member.node.envView());
    const used = new Set(volumes.values().flatMap((one) => one.copies.map(({ id }) => id)));
    for (const [name, pool] of own) {
      try {
        const files = await this.#filesOf(pool);
        for (const copy of files.copies.values()) {
          const { id, volume, sizeBytes, epoch, isFresh, generation, attached } = copy;
          const row = { id, volume, pool: name, sizeBytes, epoch, isFresh, generation, attached };
          const isExpired = this.#context.clock.wallMs() > copy.createdMs + unusedReservationMs;
          if (epoch === 0 && isExpired && !used.has(id)) await files.delete(id);
          else copies.push(row);
        }
        if (!(await this.#targets.keep())) throw new Error('tgt is being installed or started');
        await this.#targets.retain((id) => used.has(id));
        const exact = await files.freeBytes(pool.sizeBytes);
        const freeBytes = exact - (exact % freeStepBytes);
        pools.push({ name, freeBytes, error: '' });
      } catch (error) {
        pools.push({ name, freeBytes: 0, error: reasonOf(error) });
      }
    }
    return { pools, copies };
  }

  remove(): Promise<void> {
    return this.#targets.remove();
  }

  /** Creates a copy, or enlarges it. Rejects if the pool cannot hold it. */
  reserve(wanted: Reservation): Promise<void> {
    const { copy: id, volume, sizeBytes, cloneOf } = wanted;
    return this.#reserving(async () => {
      const pool = this.#own().find(([name]) => name === wanted.pool)?.[1];
      if (pool === undefined) throw new Error('its host does not know it yet');
      const files = await this.#filesOf(pool);
      const fromBytes = files.copies.get(id)?.sizeBytes ?? 0;
      if (fromBytes >= sizeBytes) return;
      const freeBytes = await files.freeBytes(pool.sizeBytes);
      if (sizeBytes - fromBytes > freeBytes)
        throw new Error(`only ${formatSize(freeBytes)} is free`);
      if (fromBytes > 0) {
        await files.allocate(id, fromBytes, sizeBytes);
        return await this.#gateOf(id).queue(() =>
          files.save({ ...files.copies.get(id)!, sizeBytes }),
        );
      }
      if (files.copies.size >= copiesPerPoolMax)
        throw new Error(`it already has ${copiesPerPoolMax} copies`);
      // The state comes first, so that a file from an interrupted reservation expires with it.
      const state = this.#newState(wanted);
      await files.save(state);
      try {
        if (cloneOf === undefined) return await files.allocate(id, 0, sizeBytes);
        await files.clone(cloneOf, id, wanted.isSourceInUse === true);
        await files.save({ ...state, generation: 1, attached: [id] });
      } catch (error) {
        await files.delete(id);
        throw error;
      }
      this.#context.log.info('pool.cloned', { volume, copy: id });
    });
  }

  /** Deletes a copy. Rejects if a volume still lists it. */
  async discard(id: string): Promise<void> {
    const { volumes } = blockRecords(this.#context.member.node.envView());
    if (volumes.values().some(({ copies }) => copies.some((one) => one.id === id)))
      throw new Error('the copy is still in use');
    await this.#targets.retain((other) => other !== id);
    await (await this.#holding(id)).delete(id);
  }

  /** Declares a copy to be the only one that counts. */
  accept(id: string): Promise<void> {
    return this.#gateOf(id).queue(async () => {
      const files = await this.#holding(id);
      const state = files.copies.get(id)!;
      if (!(await files.hasSuperblock(id))) throw new Error('the copy has never received data');
      await files.save({ ...state, generation: state.generation + 1, attached: [id] });
    });
  }

  /** Answers the host that uses a copy. A higher epoch disconnects the previous user before the reply. */
  answer(from: NodeId, request: CopyRequest): Promise<CopyReply> {
    const { copy: id } = request;
    const { clock } = this.#context;
    const initiator = this.#authorize(from, request);
    const { gate, queue } = this.#gateOf(id);
    return queue(async () => {
      const files = await this.#holding(id);
      const state = gate.admit(files.copies.get(id)!, request, initiator, clock.monotonicMs());
      await files.save(state);
      await this.#targets.open(state, files.fileOf(id));
      if (request.wipe) await files.wipe(id);
      return gate.reply(state, await files.hasSuperblock(id), clock.monotonicMs());
    });
  }

  /** Returns the initiator name of the volume's user. Throws if the host has no business with the volume. */
  #authorize(from: NodeId, { copy, owner }: CopyRequest): string {
    const { node } = this.#context.member;
    const host = node.hosts().find((one) => one.node === from && one.liveness !== 'left');
    const [name, volume] =
      [...blockRecords(node.envView()).volumes].find(([, { copies }]) =>
        copies.some(({ id }) => id === copy),
      ) ?? [];
    if (host === undefined || volume === undefined) throw new Error('the copy is not known yet');
    const { storage = [], netboot = [] } = node.committedPlan()?.inputs ?? {};
    const isAllowed =
      volume.machine === undefined
        ? storage.some(
            ({ id, role, ...one }) =>
              one.name === name && id === owner && host.roles.includes(role),
          )
        : owner === volume.machine &&
          (host.meta['machine'] === owner ||
            netboot.some(({ role, isPrivate }) => isPrivate && host.roles.includes(role)));
    if (!isAllowed) throw new Error(`${host.name} may not use the volume`);
    return `iqn.2026-12.internal.trellis:${volume.machine ? volume.id : host.id.slice(0, 12)}`;
  }

  #newState({ copy: id, volume, volumeId, pool, sizeBytes, isFresh }: Reservation): CopyState {
    const { clock, member } = this.#context;
    const createdMs = clock.wallMs();
    const month = new Date(createdMs).toISOString().slice(0, 7);
    const name = `${member.node.clusterName.slice(0, 40)}:${pool.slice(0, 60)}.${volume}`;
    return {
      id,
      volume,
      target: `iqn.${month}.${name.replaceAll(/[^a-z0-9.:-]/g, '-')}.${volumeId}.${id}`,
      sizeBytes,
      createdMs,
      isFresh,
      generation: 0,
      attached: [],
      owner: '',
      epoch: 0,
      initiator: '',
      password: '',
      wasAttached: false,
    };
  }

  #own(): readonly (readonly [string, PoolRecord])[] {
    const { node } = this.#context.member;
    const { pools } = blockRecords(node.envView());
    return [...pools].filter(([, { host }]) => host === node.self.host);
  }

  async #filesOf({ path }: PoolRecord): Promise<PoolFiles> {
    try {
      if (!this.#files.has(path)) this.#files.set(path, PoolFiles.read(path));
      const files = await this.#files.get(path)!;
      files.assertMounted();
      return files;
    } catch (error) {
      this.#files.delete(path);
      throw error;
    }
  }

  async #holding(id: string): Promise<PoolFiles> {
    const all = await Promise.allSettled(this.#own().map(([, pool]) => this.#filesOf(pool)));
    for (const one of all)
      if (one.status === 'fulfilled' && one.value.copies.has(id)) return one.value;
    throw all.find((one) => one.status === 'rejected')?.reason ?? new Error('the copy is missing');
  }

  #gateOf(id: string): { gate: CopyGate; queue: ReturnType<typeof oneAtATime> } {
    if (!this.#gates.has(id)) {
      const gate = new CopyGate(() => randomBytes(16).toString('hex'));
      this.#gates.set(id, { gate, queue: oneAtATime() });
    }
    return this.#gates.get(id)!;
  }
}
