/** A member's part: it publishes the copies that it sees, and quarantines itself if it is named as one. */
import { join } from 'node:path';
import { unhex } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import { ClusterError, reasonOf } from '../../daemon/base/errors.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginKey } from '../api.ts';
import { contactsOf, contactsState } from './contacts.ts';
import { Duplicates } from './duplicates.ts';
import {
  reportBytes,
  reportEveryMs,
  withdrawn,
  type Report,
  type ReportAnswer,
} from './protocol.ts';
import { clonesLevel } from './schema.ts';
import { clonesTopic, duplicateRuns, sightingsMax, type Sighting } from './sightings.ts';
import { isOnline } from '../../crdt/model.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { LatestFile } from '../../daemon/store/latest-file.ts';
import { updateMachine } from '../../daemon/store/machine-file.ts';

export const witnessKey: PluginKey<Witness> = 'clones/witness';

const forgetAfterMs = 4 * reportEveryMs;

export class Witness {
  readonly #context: HostContext;
  readonly #contacts: LatestFile;
  readonly #sightings = new Map<string, { readonly sighting: Sighting; cancelExpiry(): void }>();
  #duplicates: readonly string[] = [];
  #isEnforced: boolean | null = null;
  #seenHosts: unknown = null;
  #stopListening: () => void = () => {};

  constructor(context: HostContext) {
    this.#context = context;
    this.#contacts = new LatestFile(join(context.store.pluginDir(clonesTopic), contactsState.name));
  }

  start(): void {
    const { node, network } = this.#context.member;
    const { timers } = this.#context;
    const duplicates = new Duplicates();
    const onSession: Parameters<typeof network.onSession>[0] = (peer, run) => {
      const found = duplicates.note(peer, run);
      if (found === null || this.#isEnforced !== true) return;
      const { original, copy } = found;
      // Another witness may have seen them in the opposite order, and one of the two must stay.
      if (this.#duplicates.includes(copy) || duplicateRuns(node).includes(original)) return;
      this.#context.log.warn('clone.detected', { node: peer, run: copy });
      this.#duplicates = [...this.#duplicates, copy].slice(-sightingsMax);
      this.#publish();
    };
    network.onSession(timers.listener(onSession));
    this.#contacts.read();
    this.#stopListening = node.onChange(timers.listener(() => this.#look()));
    this.#look();
  }

  stop(): void {
    this.#stopListening();
    this.#context.member.network.onSession(() => {});
  }

  /** Answers a quarantined machine. Throws JOIN_REFUSED unless the report is signed by a member's key. */
  receive(report: Report, signature: string, address: string): ReportAnswer {
    const { member, timers } = this.#context;
    const { node } = member;
    const host = node.hosts().find(({ id }) => id === report.host);
    const [key, signed] = [unhex(host?.node ?? ''), unhex(signature)];
    if (!host || !key || !signed || !systemCrypto.verify(key, reportBytes(report), signed)) {
      const reason = 'the report is not from a member of this environment';
      throw new ClusterError('JOIN_REFUSED', { reason, todo: 'run `trellis host reid`' });
    }
    // A machine whose daemon has restarted replaces its earlier report.
    const id = `${report.host} ${address} ${report.hardware}`;
    const known = this.#sightings.get(id);
    known?.cancelExpiry();
    if (known !== undefined || this.#sightings.size < sightingsMax) {
      const cancelExpiry = timers.after(forgetAfterMs, () => this.#forget(id));
      this.#sightings.set(id, { sighting: { ...report, address }, cancelExpiry });
    }
    const isOriginalRunning = isOnline(host);
    const isConfirmed =
      !isOriginalRunning && node.envView().confirmedMachines?.[host.id] === report.machine;
    if (isConfirmed || report.machine === withdrawn) this.#forget(id);
    else this.#publish();
    return { isOriginalRunning, isConfirmed };
  }

  #forget(id: string): void {
    this.#sightings.get(id)?.cancelExpiry();
    this.#sightings.delete(id);
    this.#publish();
  }

  #publish(): void {
    const machines = [...this.#sightings.values()].map(({ sighting }) => sighting);
    this.#context.member.node.publishFact(clonesTopic, { machines, duplicates: this.#duplicates });
  }

  #look(): void {
    const { member, store, log, machine } = this.#context;
    const { node, network } = member;
    const isEnforced = (node.envView().needs ?? firstLevel) >= clonesLevel;
    if (isEnforced !== this.#isEnforced) {
      this.#isEnforced = isEnforced;
      try {
        updateMachine(store.stateDir, { isEnforced });
      } catch (error) {
        log.warn('machine.not-recorded', { error: reasonOf(error) });
      }
    }
    if (!isEnforced) return;
    if (node.hosts() !== this.#seenHosts) {
      this.#seenHosts = node.hosts();
      this.#contacts.keep(JSON.stringify(contactsOf(member)), log);
    }
    // Another member's word is not enough. This daemon raises its incarnation only after it has received a fact that
    // another run signed with this host's key, which no other host can forge.
    const isKeyShared =
      (node.fact(hostTopic, node.self.node)?.run ?? 0) > store.identity.incarnation;
    if (!isKeyShared || !duplicateRuns(node).includes(network.run)) return;
    this.#stopListening();
    void this.#contacts.settled().then(() => machine.quarantine());
  }
}
