/** Checks and records the boots that are presented to this host: as a voter, as a vault host, and its own. */
import type { NodeId } from '../../crdt/ids.ts';
import type { HostView } from '../../crdt/model.ts';
import { quarantineReason } from '../clones/service.ts';
import { isAccepted, Ledger, type Verdict } from './protocol/ledger.ts';
import { hasQuorum, openProof, voteBytes, type Asker, type Proof } from './protocol/proof.ts';
import { networksMax, tagOf, type Claim } from './protocol/records.ts';
import { acceptedByOthers, conflictOf, urgencyOf } from './protocol/rules.ts';
import { bootStatus, bootsTopic, modeOf, ackOf } from './status.ts';
import { problemText, rebootText, refusalText } from './wording.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { addressGroup } from '../../daemon/base/address-group.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { Clock, KeyPair, Storage } from '../../daemon/base/ports.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { isOpen } from '../../daemon/plan/schedule/windows.ts';
import { zoneOffset } from '../../daemon/base/time-zones.ts';

export interface WitnessOptions {
  readonly node: NodeApi;
  readonly keys: KeyPair;
  readonly storage: Pick<Storage, 'readFile' | 'writeFile'>;
  readonly clock: Clock;
  addressesOf(node: NodeId): readonly string[];
  /** Returns the voters' node IDs (null for a removed host), or null if they are not known yet. */
  voters(): readonly (NodeId | null)[] | null;
  ownKey(): string;
}

/** The number of entries that a witness publishes. Even at their largest, they fit into one fact. */
const publishedMax = 128;

type Outcome =
  | { readonly refusal: string }
  | { readonly proof: Proof; readonly isEnforced: boolean };

export class Witness {
  readonly #options: WitnessOptions;
  #ledger: Ledger | null = null;

  constructor(options: WitnessOptions) {
    this.#options = options;
  }

  /** Returns this host's signed vote for a boot, or null if it refuses or no votes are needed. */
  async vote(asker: NodeId, bytes: Uint8Array): Promise<Uint8Array | null> {
    const outcome = await this.#check(asker, bytes);
    // A boot that was only tolerated gets no vote, which would still be valid when the rules are enforced later.
    if ('refusal' in outcome || !outcome.isEnforced) return null;
    return this.#options.keys.sign(voteBytes(this.#asker(asker), outcome.proof.claim));
  }

  /** Returns why a host must not receive secrets from this one, or null if it may. */
  async refusalOf(asker: NodeId, bytes: Uint8Array): Promise<string | null> {
    const outcome = await this.#check(asker, bytes);
    if ('refusal' in outcome) return outcome.refusal;
    if (!outcome.isEnforced) return null;
    return this.#quorumProblem(asker, outcome.proof);
  }

  isProven(asker: NodeId, bytes: Uint8Array): boolean {
    const { node } = this.#options;
    const host = envMembers(node).find((one) => one.node === asker);
    const proof = openProof(systemCrypto, this.#asker(asker), node.self.node, bytes);
    if (host === undefined || proof === null) return false;
    const { policy, reports, withheld } = bootStatus(node, host);
    const conflict = conflictOf(proof.claim, acceptedByOthers(reports, policy.ack), policy.ack);
    return (withheld ?? conflict ?? this.#quorumProblem(asker, proof)) === null;
  }

  #quorumProblem(asker: NodeId, proof: Proof): string | null {
    const voters = this.#options.voters();
    if (voters === null) return 'the vault host does not know the voters yet';
    if (voters.length === 0 || hasQuorum(systemCrypto, this.#asker(asker), proof, voters))
      return null;
    return 'no quorum of voters has accepted its boot yet: run `trellis env show`';
  }

  #asker(node: NodeId): Asker {
    return { clusterId: this.#options.node.clusterId, node };
  }

  async #check(asker: NodeId, bytes: Uint8Array): Promise<Outcome> {
    const { node } = this.#options;
    const host = envMembers(node).find((one) => one.node === asker);
    if (host === undefined || modeOf(node) === 'off')
      return { refusal: 'the vault host has not received the current configuration yet' };
    const proof = openProof(systemCrypto, this.#asker(asker), node.self.node, bytes);
    if (proof === null) return { refusal: 'the proof of its boot is invalid' };
    const quarantine = quarantineReason(node, host.id);
    if (quarantine !== null) return { refusal: quarantine };
    const isEnforced = modeOf(node) === 'enforced';
    const verdict = await this.#record(host, proof.claim);
    this.#publish();
    if (verdict.isChanged && !isEnforced) this.#reportTolerated(host, verdict);
    if (verdict.isChanged && host.id === node.self.host) this.#reportExpected(host, proof.claim);
    if (!isEnforced || isAccepted(verdict)) return { proof, isEnforced };
    const unwritten = `the vault host cannot record its boot: ${verdict.error?.message}`;
    return { refusal: refusalText(host.name, verdict) ?? unwritten };
  }

  #record(host: HostView, claim: Claim): Promise<Verdict> {
    const { node, storage, clock } = this.#options;
    const { policy, reports } = bootStatus(node, host);
    const isSelf = host.id === node.self.host;
    const others = reports.filter(({ witness }) => witness !== node.self.host);
    const from = isSelf ? [] : this.#options.addressesOf(host.node).map(networkOf);
    // A host with several interfaces may connect through another one after its next boot.
    const fact = node.fact(hostTopic, host.node)?.value;
    const networks = [...new Set([...from, ...(fact?.addresses ?? []).map(networkOf)])];
    const boot = { ...claim, networks: networks.slice(0, networksMax) };
    const wallMs = Math.round(clock.wallMs());
    const window = node.envView().rebootWindow;
    const isInWindow = window !== undefined && isOpen(window, { wallMs, offsetOf: zoneOffset });
    const ledger = (this.#ledger ??= new Ledger(storage));
    const request = { boot, from, atMs: wallMs, isInWindow };
    return new Promise((resolve) =>
      ledger.record({ host: host.id, isSelf, others, policy }, request, resolve),
    );
  }

  /** Publishes the most urgent entries of the ledger, unless there are no secrets and this host has never rebooted. */
  #publish(): void {
    const { node } = this.#options;
    const all = this.#ledger?.entries ?? {};
    if (modeOf(node) === 'local' && (all[node.self.host]?.reboots ?? []).length === 0) return;
    const view = node.envView();
    const ranked = envMembers(node)
      .flatMap(({ id }) => {
        const entry = all[id];
        return entry === undefined ? [] : { id, entry, rank: urgencyOf(entry, ackOf(view, id)) };
      })
      .toSorted((a, b) => b.rank - a.rank);
    const chosen = ranked.filter(({ id }, index) => index < publishedMax || id === node.self.host);
    const entries = Object.fromEntries(chosen.map(({ id, entry }) => [id, entry]));
    node.publishFact(bootsTopic, { v: 1, key: this.#options.ownKey(), entries });
  }

  #reportTolerated({ id, name }: HostView, { problem }: Verdict): void {
    const { node } = this.#options;
    if (problem === null || id === node.self.host) return;
    const text = `${problemText(name, problem)}; run \`trellis env set release once\` to refuse such requests`;
    node.emit({ kind: 'boot.tolerated', severity: 'warn', text });
  }

  #reportExpected({ id, name }: HostView, claim: Claim): void {
    const last = this.#ledger?.entries[id]?.reboots.at(-1);
    if (last?.isExpected !== true || last.tag !== tagOf(claim)) return;
    const text = `host ${name} rebooted as expected ${rebootText(last)}`;
    this.#options.node.emit({ kind: 'host.rebooted', severity: 'info', text });
  }
}

/** Returns the /24 of an IPv4 address, or the /48 of an IPv6 address. */
export function networkOf(address: string): string {
  const group = addressGroup(address);
  return group.includes(':')
    ? `${group.split(':').slice(0, 3).join(':')}::/48`
    : group.replace(/\d+$/, '0/24');
}
