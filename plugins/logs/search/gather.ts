/** Searches the logs of an environment: each on its own host if possible, and otherwise in its copies. */
import type { ZodType } from 'zod';
import { when } from '../../../daemon/commands/layout.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { Limiter } from '../../docker/queues.ts';
import type { LogNotice } from '../answers.ts';
import { hasStoredLog, isInMemory } from '../schema.ts';
import type { FoundLine } from '../service.ts';
import {
  ownersSchema,
  pageSchema,
  segmentsSchema,
  trimPage,
  type Filter,
  type ReadRequest,
} from './protocol.ts';
import { scanMsMax } from './scan.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';

/** Rejects with a reason that follows the host's name. */
export type Ask = (host: HostView, request: ReadRequest, waitMs: number) => Promise<unknown>;

export interface Gathered {
  /** Newest first. */
  lines: (FoundLine & { readonly id: string })[];
  next: string;
  readonly notices: LogNotice[];
}

type Owner = Pick<HostView, 'id' | 'name'>;

const listMsMax = 5_000;
const ownersAtOnce = 16;

/** Asks with the operator's signature, so that each host checks the permissions itself. */
export function askAs(context: OperationContext): Ask {
  return async (host, request, waitMs) => {
    const call = callOf('log/read', { request });
    if (host.id === context.node?.self.host) return await context.remote(host.id, call);
    if (context.caller.session === null) throw new Error('requires `trellis login`');
    const { answers, unheard } = await askHosts(context, [host], call, waitMs);
    if (unheard[0] !== undefined) throw new Error(unheard[0].reason);
    return answers[0];
  };
}

export async function gather(
  node: Pick<NodeApi, 'hosts' | 'formerHosts'>,
  ask: Ask,
  filter: Filter,
  only?: readonly HostId[],
): Promise<Gathered> {
  const members = node.hosts().filter(({ liveness }) => liveness !== 'left');
  const search = new Search(ask, filter, only !== undefined);
  await Promise.all(members.map((host) => search.contact(host)));
  const owners = new Map([...node.formerHosts(), ...node.hosts()].map((one) => [one.id, one]));
  const limiter = new Limiter(ownersAtOnce);
  const wanted = [...owners.values()].filter(({ id }) => only?.includes(id) ?? true);
  await Promise.all(wanted.map((owner) => limiter.run(() => search.read(owner))));
  search.found.notices.sort((a, b) => (a.host < b.host ? -1 : 1));
  return search.found;
}

class Search {
  readonly found: Gathered = { lines: [], next: '', notices: [] };
  readonly #ask: Ask;
  readonly #filter: Filter;
  /** Whether the caller named the hosts. Their copies are then searched too, for lines that they have lost. */
  readonly #isNamed: boolean;
  readonly #holders: { readonly host: HostView; readonly owners: readonly string[] }[] = [];
  readonly #failures = new Map<HostId, string>();

  constructor(ask: Ask, filter: Filter, isNamed: boolean) {
    this.#ask = ask;
    this.#filter = filter;
    this.#isNamed = isNamed;
  }

  /** Learns whose logs a host has. The short timeout keeps a host that has just failed from delaying the search. */
  async contact(host: HostView): Promise<void> {
    if (host.liveness === 'dead') this.#failures.set(host.id, 'is not responding');
    else if (!hasStoredLog(host)) this.#failures.set(host.id, 'runs an older release');
    const owners = await this.#request(host, { kind: 'owners' }, ownersSchema);
    if (owners !== null) this.#holders.push({ host, owners });
  }

  async read(owner: Owner): Promise<void> {
    const holders = this.#holders
      .filter(({ owners }) => owners.includes(owner.id))
      .map(({ host }) => host)
      .toSorted((a, b) => Number(b.id === owner.id) - Number(a.id === owner.id));
    const self = holders.find(({ id }) => id === owner.id);
    if (self && !this.#isNamed && !isInMemory(self) && (await this.#scan(owner, self))) return;
    const { parts, endMs } = await this.#locate(owner, holders);
    const results = await Promise.all(parts.map(({ host, ids }) => this.#scan(owner, host, ids)));
    const failure = this.#failures.get(owner.id);
    const state = `${owner.name} ${failure ?? 'is no longer a member'}`;
    if (results.includes(false))
      this.#note(
        owner,
        'unread',
        `a host failed while reading the log of ${owner.name}; try again`,
      );
    else if (failure === undefined && (self !== undefined || !this.#isNamed)) return;
    else if (parts.length === 0)
      this.#note(owner, 'unread', `${state}, and no copy of its log is available`);
    else {
      const [names, end] = [parts.map(({ host }) => host.name), new Date(endMs).toISOString()];
      const copy = `the copy on ${names.join(' and ')}, which ends at ${when(end)}`;
      this.#note(owner, 'copy', `${state}; showing ${copy}`);
    }
  }

  /** Assigns each segment to the first holder that has the most of it. */
  async #locate({ id: owner }: Owner, holders: readonly HostView[]) {
    const lists = await Promise.all(
      holders.map((host) => this.#request(host, { kind: 'segments', owner }, segmentsSchema)),
    );
    const best = new Map<string, { host: HostView; bytes: number }>();
    let endMs = 0;
    for (const [index, host] of holders.entries()) {
      for (const { id, bytes, lastMs } of lists[index] ?? []) {
        if (bytes > (best.get(id)?.bytes ?? 0)) best.set(id, { host, bytes });
        endMs = Math.max(endMs, lastMs);
      }
    }
    const byHost = Map.groupBy(best.keys(), (id) => best.get(id)!.host);
    return { parts: [...byHost].map(([host, ids]) => ({ host, ids })), endMs };
  }

  async #scan(owner: Owner, holder: HostView, ids?: string[]): Promise<boolean> {
    const request = { kind: 'lines', owner: owner.id, filter: this.#filter, ids } as const;
    const page = await this.#request(holder, request, pageSchema);
    if (page === null) return false;
    const { found } = this;
    for (const line of page.lines)
      found.lines.push({ ...line, host: owner.name, hostId: owner.id });
    if (page.next > found.next && page.next < this.#filter.before) found.next = page.next;
    trimPage(found, this.#filter.limit);
    for (const name of page.damaged)
      this.#note(owner, 'damaged', `skipped the damaged file ${name} on ${holder.name}`);
    return true;
  }

  /** Returns null if the host fails, or has failed earlier in this search. */
  async #request<Reply>(
    host: HostView,
    request: ReadRequest,
    schema: ZodType<Reply>,
  ): Promise<Reply | null> {
    if (this.#failures.has(host.id)) return null;
    const waitMs = request.kind === 'lines' ? scanMsMax + 2 * listMsMax : listMsMax;
    try {
      const reply = schema.safeParse(await this.#ask(host, request, waitMs));
      if (reply.success) return reply.data;
      this.#failures.set(host.id, 'sent an invalid response');
    } catch (error) {
      const isCoded = error instanceof ClusterError;
      this.#failures.set(host.id, isCoded ? `failed with ${error.code}` : reasonOf(error));
    }
    return null;
  }

  #note({ name }: Owner, kind: LogNotice['kind'], text: string): void {
    this.found.notices.push({ host: name, kind, text });
  }
}
