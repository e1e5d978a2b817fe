/**
 * Saves active plans to this host's disk. Local plans are saved before they are sent to peers, and plans from peers
 * when they are adopted.
 */
import { encode } from '../../../crdt/codec.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import { seal, type SignedBytes, type PlanRecord } from '../../../crdt/records.ts';
import { ClusterError } from '../../base/errors.ts';
import type { EditSession } from '../../node-api.ts';
import { levelOfEnv, checkHostLevel } from '../level-checks.ts';
import { decidedHash } from './plan-pointer.ts';
import { diskFull, rosterFull } from '../write-errors.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { LocalWriteParts } from '../local-edits.ts';
import { warnOnFailure } from '../journal.ts';

/** The most Automerge heads (latest concurrent changes) that a plan records per document. More than a few are rare. */
const headsMax = 64;

export class PlanStore {
  readonly #parts: LocalWriteParts;
  /** The hash of the latest saved plan, by environment. */
  readonly #saved = new Map<string, Hash>();

  constructor(parts: LocalWriteParts) {
    this.#parts = parts;
  }

  readBack(env: string): void {
    const { journal, plans, roster } = this.#parts;
    const plan = journal.plan(env);
    if (plan === null) return;
    const blobs = [plan.planBytes, plan.inputBytes].map(
      (bytes) => [roster.hashOf(bytes), bytes] as const,
    );
    plans.accept(plan.signed, new Map(blobs), true);
    this.#saved.set(env, plans.current(env)?.hash ?? ('' as Hash));
  }

  /**
   * Commits a plan signed by an operator's session, or by this host if `session` is null. The plan is made durable
   * before it is sent to peers.
   */
  commit(
    session: EditSession | null,
    env: string,
    proposal: {
      readonly inputs: PlanInputs;
      readonly plan: Plan;
      /**
       * The sequence number (epoch) of the lease that entitles a host to plan automatically. Defaults to the highest
       * one in any known plan.
       */
      readonly planEpoch?: number;
    },
    done: (result: { readonly pointerHash: Hash } | ClusterError) => void,
  ): void {
    const { options, plans, roster, journal, sync } = this.#parts;
    const tooOld = checkHostLevel({ env, needs: plans.needs(env), knows: options.level });
    if (tooOld !== null) return done(tooOld);
    const planBytes = encode(proposal.plan);
    const inputBytes = encode(proposal.inputs);
    const bytes = Math.max(planBytes.length, inputBytes.length);
    const max = options.config.planBlobBytesMax;
    if (bytes > max) return done(new ClusterError('EDIT_TOO_LARGE', { bytes, max }));
    const sessionRecords = session === null ? [] : this.#parts.publishSession(session.id);
    if (sessionRecords === null) return done(rosterFull());
    const decided = decidedHash(proposal.inputs, options.ports.crypto);
    const { planEpoch = 0 } = proposal;
    const [blob, inputBlob] = [roster.hashOf(planBytes), roster.hashOf(inputBytes)];
    const signed = this.#seal(session, env, { blob, inputBlob, decided, planEpoch });
    const blobs = [[blob, planBytes] as const, [inputBlob, inputBytes] as const];
    const outcome = plans.accept(signed, new Map(blobs));
    const stored = plans.current(env);
    if (outcome !== 'adopted' || stored === null) {
      const reason = `this host did not adopt the plan (${outcome})`;
      const todo = 'review it with `trellis plan` and try again';
      return done(new ClusterError('CONFLICT', { reason, todo }));
    }
    this.#saved.set(env, stored.hash);
    options.onChange('plan');
    journal.writePlan(stored, (error) => {
      if (error === undefined) {
        const nowMs = options.ports.clock.monotonicMs();
        sync.spread({ r: sessionRecords, p: [signed] }, nowMs, null);
      }
      done(error === undefined ? { pointerHash: stored.hash } : diskFull(error));
    });
  }

  /** Builds and signs the small record that announces a new plan and refers to its contents by hash. */
  #seal(
    session: EditSession | null,
    env: string,
    made: { blob: Hash; inputBlob: Hash; decided: Hash; planEpoch: number },
  ): SignedBytes {
    const { documents, plans } = this.#parts;
    const { keys, signer, clusterId, ports } = this.#parts.options;
    const { blob, inputBlob, decided } = made;
    const { planEpoch, seq, after, past } = plans.next(env, made.planEpoch);
    // Record the version of the configuration that the plan was computed from, so that other hosts can wait for it.
    const heads = Object.fromEntries(
      ['cluster', `env/${env}`].map((doc) => [
        doc,
        documents.document(doc).heads().slice(0, headsMax),
      ]),
    );
    // An automatically created plan embeds the operator-signed plan whose configuration it is based on, if that is known.
    const decidedBy = session === null ? plans.decisionOf(env, decided) : null;
    const needs = levelOfEnv(documents, env);
    const record: PlanRecord = {
      kind: 'plan',
      v: 1,
      clusterId,
      env,
      planEpoch,
      seq,
      inputHash: inputBlob,
      inputBlob,
      blob,
      ...(session === null ? { host: keys.publicKey } : { session: session.id }),
      after,
      past: [...past],
      decided,
      heads,
      ...(needs === firstLevel ? {} : { needs }),
      ...(decidedBy === null ? {} : { decidedBy }),
      at: Math.max(0, Math.round(ports.clock.wallMs())),
    };
    return seal(record, (bytes) =>
      session === null ? keys.sign(bytes) : signer.sign(session.id, bytes),
    );
  }

  /** Saves the plans that were adopted since the last call, and notifies listeners. */
  keepAdopted(): void {
    for (const env of this.#parts.plans.environments()) this.#save(env);
  }

  #save(env: string): void {
    const { options, plans, journal, sync } = this.#parts;
    const stored = plans.current(env);
    if (stored === null || this.#saved.get(env) === stored.hash) return;
    this.#saved.set(env, stored.hash);
    // Also forward any plans that were committed concurrently with this one, because peers may not have received them.
    sync.spread({ p: plans.rivals() }, options.ports.clock.monotonicMs(), null);
    const { log } = options.ports;
    journal.writePlan(stored, warnOnFailure(log, 'replication.plan-not-saved', { env }));
    options.onChange('plan');
  }
}
