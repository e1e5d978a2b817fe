/** Transfers values between hosts over their encrypted connection, and opens the vault after a login. */
import { z } from 'zod';
import type { NodeId } from '../../../crdt/ids.ts';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { needsProofToOpen, withheldReason, type Boots } from '../../reboots/service.ts';
import { bytesSchema, entryForHost, entrySchema, versionOf, type Entry } from './entry.ts';
import type { Memory } from './memory.ts';
import { entriesFor, versionsInUse } from './needs.ts';
import type { VaultFiles } from './vault-files.ts';
import type { Timers } from '../../timers.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { Log } from '../../../daemon/base/ports.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { sendRequest, serveRequests, type Streams } from '../../../daemon/net/requests.ts';

/** The number of values per request. Even at the size limit, they fit into one message. */
export const idsMax = 48;
const filesMax = 500;
const exchangeMsMax = 5_000;
/** A host may know a new plan before the vault host does. A request is reported only if it is still wrong after this time. */
const reportAfterMs = 10_000;
/** A host that has just booted or been acknowledged needs a moment to collect its votes. */
const votesWaitMs = 3_000;
const votesRetryMs = 200;

const requestSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('values'), ids: z.string().array().max(idsMax), proof: bytesSchema }),
  z.object({ kind: z.literal('headers') }),
  z.object({ kind: z.literal('proof') }),
  z.object({
    kind: z.literal('open'),
    keys: z.object({ name: z.string(), key: bytesSchema }).array().max(filesMax),
  }),
]);

const valuesSchema = z.object({
  entries: entrySchema.array().max(idsMax),
  refusal: z.string().max(400).optional(),
});
const proofSchema = z.object({ proof: bytesSchema }).or(z.object({ refusal: z.string().max(400) }));
const headersSchema = z.object({ name: z.string(), header: bytesSchema }).array().max(filesMax);

type Request = z.infer<typeof requestSchema>;
export type Values = z.infer<typeof valuesSchema>;

export interface ExchangeOptions {
  readonly node: NodeApi;
  readonly streams: Streams;
  readonly timers: Timers;
  readonly log: Log;
  readonly memory: Memory;
  readonly files: VaultFiles;
  boots(): Boots;
  vaultHosts(): readonly HostView[] | null;
  /** Receives the values that a login has decrypted. */
  onOpened(entries: readonly Entry[]): Promise<void>;
}

export class Exchange {
  readonly #options: ExchangeOptions;
  /** The hosts whose refused request is waiting to be reported. */
  readonly #suspects = new Set<NodeId>();

  constructor(options: ExchangeOptions) {
    this.#options = options;
    serveRequests(options.streams, 'secrets', requestSchema, (from, request) =>
      this.#answer(from, request),
    );
  }

  /** Asks a host for values. It returns those that it has and that this host may receive. */
  async fetch(from: HostView, ids: readonly string[], signal: AbortSignal): Promise<Values> {
    const boot = await this.#options.boots().proofFor(from.node);
    if ('refusal' in boot) return { entries: [], refusal: boot.refusal };
    const request: Request = { kind: 'values', ids: [...ids], ...boot };
    return await this.#ask(from.node, request, valuesSchema, signal);
  }

  /**
   * Opens a host's vault files with the key of an operator or the recovery key. The key stays on this host, which sees
   * only the headers of the files. Rejects if the host is unreachable, or its boot is not accepted.
   */
  async open(host: NodeId, seed: Uint8Array): Promise<void> {
    const headers = await this.#ask(host, { kind: 'headers' }, headersSchema);
    if (headers.length === 0) return;
    const { fileKeyOf } = await import('./age.ts');
    const results = await Promise.allSettled(
      headers.map(async ({ name, header }) => ({ name, key: await fileKeyOf(header, seed) })),
    );
    // The others were encrypted before this operator was added, or the operator is only a viewer.
    const keys = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    if (keys.length === 0) return;
    await this.#requireAcceptedBoot(host);
    await this.#ask(host, { kind: 'open', keys }, z.unknown());
  }

  async #requireAcceptedBoot(host: NodeId): Promise<void> {
    const { node, timers } = this.#options;
    if (host === node.self.node || !needsProofToOpen(node)) return;
    const isProven = await timers.poll(
      { everyMs: votesRetryMs, timeoutMs: votesWaitMs },
      async () => {
        const reply = await this.#ask(host, { kind: 'proof' }, proofSchema);
        return 'proof' in reply && this.#options.boots().isProven(host, reply.proof);
      },
    );
    if (!isProven) throw new Error(`no quorum of voters has accepted the boot of node ${host}`);
  }

  async #ask<Reply>(
    node: NodeId,
    request: Request,
    schema: z.ZodType<Reply>,
    canceled?: AbortSignal,
  ): Promise<Reply> {
    if (node === this.#options.node.self.node)
      return schema.parse(await this.#answer(node, request));
    const { streams, timers } = this.#options;
    const signal = timers.timeout(exchangeMsMax, canceled);
    return await sendRequest(streams, { node, purpose: 'secrets', signal }, request, schema);
  }

  async #answer(from: NodeId, request: Request): Promise<unknown> {
    const { node, files, memory } = this.#options;
    const asker = envMembers(node).find((host) => host.node === from);
    if (request.kind === 'values')
      return asker === undefined ? { entries: [] } : await this.#release(asker, request);
    if (request.kind === 'proof') return await this.#options.boots().proofFor(from);
    if (withheldReason(node, node.self.host) !== null) return [];
    if (request.kind === 'headers')
      return (await files.headers((one) => !memory.has(one))).slice(0, filesMax);
    for (const { name, key } of request.keys)
      await files.open(name, key).then(
        (entries) => this.#options.onOpened(entries),
        (error: unknown) =>
          this.#options.log.warn('vault.open-failed', { name, error: String(error) }),
      );
    return null;
  }

  async #release(asker: HostView, { ids, proof }: Request & { kind: 'values' }): Promise<Values> {
    const { memory, files } = this.#options;
    const refusal = await this.#options.boots().refusalOf(asker.node, proof);
    if (refusal !== null) return { entries: [], refusal };
    const allowed = this.#allowed(asker, ids);
    if (allowed.length < ids.length) this.#reportLater(asker, ids);
    const stored = files.versions();
    const entries = allowed.flatMap((id) => {
      const entry = stored.has(versionOf(id)) ? memory.get(versionOf(id)) : null;
      if (entry === null) return [];
      return entry.id === id ? entry : entryForHost(entry, asker.id);
    });
    return { entries };
  }

  #allowed(asker: HostView, ids: readonly string[]): readonly string[] {
    if (this.#options.vaultHosts()?.some(({ id }) => id === asker.id) === true) return ids;
    const own = entriesFor(this.#options.node, asker.id);
    return ids.filter((id) => own.has(id));
  }

  #reportLater(asker: HostView, ids: readonly string[]): void {
    const { node, timers } = this.#options;
    if (this.#suspects.has(asker.node)) return;
    this.#suspects.add(asker.node);
    timers.after(reportAfterMs, () => {
      this.#suspects.delete(asker.node);
      const allowed = this.#allowed(asker, ids);
      const names = ids.flatMap((id) =>
        allowed.includes(id) ? [] : (versionsInUse(node).get(versionOf(id))?.name ?? []),
      );
      if (names.length === 0 || this.#options.vaultHosts() === null) return;
      const text = `host ${asker.name} requested secrets that its roles do not use, and was refused: ${listed([...new Set(names)].slice(0, 5))}`;
      node.emit({ kind: 'secret.refused', severity: 'warn', text });
    });
  }
}
