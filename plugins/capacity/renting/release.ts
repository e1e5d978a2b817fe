/** Runs on a rented host, which decides for itself whether it can leave when it is asked to. */
import type { HostContext } from '../../../daemon/process/plugin.ts';
import type { HostView } from '../../../crdt/model.ts';
import { issuersOf } from './manager.ts';
import { factOf } from '../fact.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { unusedReason } from './rentals.ts';
import { referencedBlobs } from '../../docker/images/manifest.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { formatCopy, soleCopies } from '../../../daemon/operations/data/sole-copies.ts';
import { isVacant, storedBlobs } from '../../../daemon/operations/hosts/departure.ts';
import { instancesOf } from '../../../daemon/health/state/host-rows.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';

export class Release {
  readonly #context: HostContext;
  #hasServed = false;

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Returns why the host cannot leave, or ''. */
  async step(self: HostView): Promise<string> {
    const { machine, blobs, askFact, clock, log, member } = this.#context;
    const { node, ownFact } = member;
    this.#hasServed ||= instancesOf(node, self).instances.some(({ state }) => state === 'running');
    const isAsked = self.roles.some((role) =>
      issuersOf(this.#context, role).some((issuer) =>
        factOf(node, issuer).roles[role]?.machines.some(
          ({ host, state }) => host === self.id && state === 'releasing',
        ),
      ),
    );
    const data = (await soleCopies({ node, askFact, clock }, self, { willHandOver: true })).map(
      formatCopy,
    );
    const isLeaving = isAsked && data.length === 0;
    ownFact.setDraining('release', isLeaving);
    const isReady = (): boolean =>
      isVacant(node, self) && node.effectivePlacements().every(({ host }) => host !== self.id);
    if (isLeaving && isReady() && (await this.#areCopied(storedBlobs(node, blobs))) && isReady())
      // The departure checks for sole copies again. If it finds one, so does the next step.
      machine
        .depart({ reason: this.#hasServed ? 'released' : unusedReason })
        .catch((error: unknown) => log.info('capacity.not-released', { error: String(error) }));
    return data.length === 0 ? '' : `it has the only copy of ${firstOf(data)}`;
  }

  /** Whether permanent hosts have all parts of these images and files. They fetch those of the plan automatically. */
  async #areCopied(manifests: readonly Hash[]): Promise<boolean> {
    const { blobs, timers, member } = this.#context;
    const { node, network } = member;
    const missing = new Set([...referencedBlobs(blobs, manifests)].filter((one) => blobs.has(one)));
    for (const host of envMembers(node)) {
      if (isRented(host) || host.liveness !== 'alive') continue;
      for (const hash of missing)
        if ((await network.blobs.have(host.node, [hash], timers.timeout(10_000))).has(hash))
          missing.delete(hash);
    }
    return missing.size === 0;
  }
}
