/** Has this host's boot accepted by the voters, answers other hosts' requests, and drains this host while it is disabled. */
import { z } from 'zod';
import type { NodeId } from '../../crdt/ids.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import { quarantineReason } from '../clones/service.ts';
import { OwnBoot } from './own-boot.ts';
import { bytesSchema, createProof } from './protocol/proof.ts';
import { acceptedByOthers, conflictOf } from './protocol/rules.ts';
import type { Boots } from './service.ts';
import { bootStatuses, drainsDisabledHosts, modeOf } from './status.ts';
import { networkOf, Witness } from './witness.ts';
import { backoff } from '../timers.ts';
import { sendRequest, serveRequests } from '../../daemon/net/requests.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export const pluginName = 'reboots';

const requestMsMax = 3_000;
const refusalCharsMax = 400;
const retryMsMin = 50;
const retryMsMax = 5_000;
const requestSchema = z.object({ proof: bytesSchema });
const replySchema = z.object({ vote: bytesSchema.nullable() });

export class BootAgent implements Boots {
  readonly #context: HostContext;
  readonly #node: NodeApi;
  readonly #witness: Witness;
  readonly #listeners = new Set<() => void>();
  /** The voters' signatures for this host's boot key. */
  readonly #votes = new Map<NodeId, Uint8Array>();
  /** The witnesses that have been asked in this round. One that has not accepted is removed when it is time to retry. */
  #asked = new Set<NodeId>();
  #failed: NodeId[] = [];
  /** Everything that can change a witness's answer. When it changes, all witnesses are asked again. */
  #round = '';
  #retries = 0;
  #cancelRetry: (() => void) | null = null;
  #own: OwnBoot | null = null;
  #stops: (() => void)[] = [];
  #isStopped = false;

  constructor(context: HostContext) {
    const { member, store, clock } = context;
    this.#context = context;
    this.#node = member.node;
    this.#witness = new Witness({
      node: member.node,
      keys: store.identity.keyPair,
      storage: store.storage,
      clock,
      addressesOf: (node) => member.network.remoteAddresses(node),
      voters: () => this.#voters(),
      ownKey: () => this.#ownBoot().claim.key,
    });
    serveRequests(member.network, 'boots', requestSchema, async (from, { proof }) => ({
      vote: this.#isStopped ? null : await this.#witness.vote(from, proof),
    }));
  }

  /** A reconcile follows the end of the startup wait, which no change of the node announces. */
  readonly onReconcile = (): void => this.update();

  start(): void {
    const update = this.#context.timers.listener(() => this.update());
    this.#stops = [this.#node.onChange(update), this.#context.leases.link.onChange(update)];
    update();
  }

  stop(): void {
    if (!this.#isStopped) this.#own?.markStopped();
    this.#isStopped = true;
    for (const stop of this.#stops.splice(0)) stop();
  }

  purge(): void {
    this.stop();
    this.#own?.purge();
  }

  proofFor(verifier: NodeId): ReturnType<Boots['proofFor']> {
    if (this.#isStopped || modeOf(this.#node) === 'off')
      return Promise.resolve({ refusal: 'this host is not ready to receive secrets' });
    const own = this.#ownBoot();
    const { key } = own.claim;
    own.refresh();
    if (own.claim.key !== key) {
      this.#votes.clear();
      this.update();
    }
    return Promise.resolve({ proof: this.#proof(verifier) });
  }

  async refusalOf(asker: NodeId, proof: Uint8Array): Promise<string | null> {
    if (this.#isStopped) return 'the vault host is shutting down';
    return (await this.#witness.refusalOf(asker, proof))?.slice(0, refusalCharsMax) ?? null;
  }

  isProven(asker: NodeId, proof: Uint8Array): boolean {
    return this.#witness.isProven(asker, proof);
  }

  onAccepted(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Asks the witnesses that have not accepted this boot yet. Runs after every change, and sets no timer once all have. */
  update(): void {
    const node = this.#node;
    const mode = modeOf(node);
    if (mode === 'off' || this.#isStopped) return;
    const { claim } = this.#ownBoot();
    const voters = mode === 'local' ? [] : (this.#voters() ?? []).filter((one) => one !== null);
    const status = mode === 'enforced' ? bootStatuses(node).get(node.self.host) : undefined;
    const ack = status?.policy.ack;
    // If another machine has booted with this host's disk, asking again raises the alarm.
    const conflict = ack && conflictOf(claim, acceptedByOthers(status?.reports ?? [], ack), ack);
    const quarantine = quarantineReason(node, node.self.host);
    const networks = this.#context.member.ownFact.published?.addresses.map(networkOf);
    const release = [ack?.atMs ?? 0, conflict, status?.withheld, quarantine];
    const round = [mode, claim.key, ...release, ...new Set(networks)].join();
    if (round !== this.#round) {
      this.#cancelRetry?.();
      [this.#round, this.#asked, this.#failed] = [round, new Set(), []];
      [this.#cancelRetry, this.#retries] = [null, 0];
    }
    for (const witness of [node.self.node, ...voters])
      if (!this.#asked.has(witness) && this.#isReachable(witness))
        this.#context.timers.run(() => this.#ask(witness, mode === 'enforced'));
    // Until the other hosts have reported, this host cannot tell whether they are disabled too.
    const isDraining =
      status?.withheld === 'disabled' && this.#context.isSynced() && drainsDisabledHosts(node);
    this.#context.member.ownFact.setDraining('reboot', isDraining);
  }

  #ownBoot(): OwnBoot {
    const { member, store, runDir, log } = this.#context;
    return (this.#own ??= new OwnBoot({
      stateDir: store.pluginDir(pluginName),
      runDir,
      nodeId: store.identity.nodeId,
      bootId: member.bootId,
      log,
    }));
  }

  #proof(verifier: NodeId): Uint8Array {
    const { clusterId, self } = this.#node;
    return createProof({ clusterId, node: self.node }, verifier, this.#ownBoot(), this.#votes);
  }

  #voters(): readonly (NodeId | null)[] | null {
    const { leases, member } = this.#context;
    const voters = leases.link.status()?.chosen?.config.voters;
    if (voters !== undefined) return voters.map((host) => member.nodeOf(host));
    const isFounded = leases.link.facts().some(({ fact }) => fact.chosen !== null);
    return isFounded || !this.#context.isSynced() ? null : [];
  }

  #isReachable(witness: NodeId): boolean {
    const { network } = this.#context.member;
    return witness === this.#node.self.node || network.connected().includes(witness);
  }

  async #ask(witness: NodeId, needsVote: boolean): Promise<void> {
    const asked = this.#asked.add(witness);
    const vote = await this.#requestVote(witness).catch((error: unknown) => {
      this.#context.log.debug('boot.no-answer', { witness, reason: reasonOf(error) });
      return undefined;
    });
    if (asked !== this.#asked || this.#isStopped) return;
    if (vote === undefined || (vote === null && needsVote)) return this.#retryLater(witness);
    if (vote !== null) this.#votes.set(witness, vote);
    for (const listener of this.#listeners) listener();
  }

  async #requestVote(node: NodeId): Promise<Uint8Array | null> {
    const proof = this.#proof(node);
    if (node === this.#node.self.node) return await this.#witness.vote(node, proof);
    const { member, timers } = this.#context;
    const to = { node, purpose: 'boots', signal: timers.timeout(requestMsMax) } as const;
    return (await sendRequest(member.network, to, { proof }, replySchema)).vote;
  }

  #retryLater(witness: NodeId): void {
    this.#failed.push(witness);
    const delayMs = backoff(this.#retries + 1, retryMsMin, retryMsMax);
    this.#cancelRetry ??= this.#context.timers.after(delayMs, () => {
      [this.#cancelRetry, this.#retries] = [null, this.#retries + 1];
      for (const one of this.#failed.splice(0)) this.#asked.delete(one);
      this.update();
    });
  }
}
