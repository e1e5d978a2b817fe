/** Copies this host's log to other hosts by file and offset. The log itself is the buffer while they are unreachable. */
import { hash } from 'node:crypto';
import { z } from 'zod';
import type { HostView } from '../../crdt/model.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { hasStoredLog, isInMemory } from './schema.ts';
import { segmentsSchema } from './search/protocol.ts';
import { allSeries } from './service.ts';
import { type LogStore, partSchema } from './store/store.ts';

export const copySchema = partSchema.extend({ kind: z.literal('copy') });

const copiesWanted = 2;
/** About the size of a closed file, so that a request does not time out on a slow link. */
const partBytesMax = 1 << 20;

export function takesCopies(host: HostView, role: string | undefined): boolean {
  const hasRole = role === undefined || host.roles.includes(role);
  return hasRole && host.liveness !== 'left' && hasStoredLog(host) && !isInMemory(host);
}

/**
 * Returns the hosts to copy to now, chosen by rendezvous hash. One that is down is replaced only if the other is down
 * too, so that a reboot does not move whole logs around.
 */
export function copyTargets(
  self: string,
  hosts: readonly HostView[],
  role: string | undefined,
): readonly HostView[] {
  const ranked = hosts
    .filter((host) => host.id !== self && !isWitness(host) && takesCopies(host, role))
    .map((host) => ({ host, rank: hash('sha256', `${self} ${host.id}`) }))
    .toSorted((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ host }) => host);
  return ranked
    .filter(({ liveness }) => liveness !== 'dead')
    .filter((host, index) => index === 0 || ranked.indexOf(host) < copiesWanted);
}

export class Copy {
  readonly #own: LogStore['own'];
  readonly #self: string;
  readonly #send: (request: object) => Promise<unknown>;
  /** What the host has, by segment ID, or null if it must be asked. */
  #held: Map<string, { readonly bytes: number; readonly isOpen: boolean }> | null = null;

  constructor(own: LogStore['own'], self: string, send: (request: object) => Promise<unknown>) {
    this.#own = own;
    this.#self = self;
    this.#send = send;
  }

  /** Sends the new lines and at most one closed file of each series. Returns whether the copy is complete. */
  async update(): Promise<boolean> {
    const held = this.#held ?? (await this.#list());
    this.#held = null;
    let isComplete = true;
    for (const series of allSeries) {
      const files = this.#own[series];
      const due = files.all().filter(({ id, bytes, isOpen }) => {
        const copy = held.get(id) ?? { bytes: 0, isOpen: true };
        // A copy can be longer than the original, if this host's disk was restored.
        return copy.isOpen && (isOpen ? bytes > copy.bytes : bytes >= copy.bytes);
      });
      const start = Math.max(
        0,
        due.findLastIndex(({ isOpen }) => !isOpen),
      );
      isComplete &&= start === 0;
      for (const segment of due.slice(start)) {
        const { id, name, isOpen } = segment;
        const offset = isOpen ? (held.get(id)?.bytes ?? 0) : 0;
        // An unreadable file must not hold up the others. Searches report it.
        const data = await (isOpen
          ? files.read(id, offset)
          : files.file(segment).catch(() => null));
        const part = isOpen ? data?.subarray(0, partBytesMax) : data;
        if (part) await this.#send({ kind: 'copy', series, name, offset, data: part });
        held.set(id, { isOpen, bytes: offset + (part?.length ?? 0) });
        isComplete &&= part?.length === data?.length;
      }
    }
    for (const id of held.keys())
      if (!allSeries.some((series) => this.#own[series].get(id))) held.delete(id);
    this.#held = held;
    return isComplete;
  }

  async #list(): Promise<Map<string, { bytes: number; isOpen: boolean }>> {
    const segments = segmentsSchema.parse(
      await this.#send({ kind: 'segments', owner: this.#self }),
    );
    return new Map(segments.map((one) => [one.id, one]));
  }
}
