/**
 * May a plan be followed? One that an admin signed is followed as it is, and so is an operator's unless it grants privileges. One that a host signed is followed only when all
 * that operators decide (services, roles, numbers) is as in the plan before, or as in the document, when its hosts are as they
 * are known here, and when this host puts everything in the same places.
 */
import { encode, equalBytes } from '../../crdt/codec.ts';
import { isSameDecision, isSamePlaces, decidedOf } from '../../crdt/decided.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import { hex } from '../../crdt/ids.ts';
import type { ClusterId, Hash, NodeId, SessionId } from '../../crdt/ids.ts';
import { privilegesLevel } from '../../crdt/levels.ts';
import type { Service } from '../../crdt/objects.ts';
import type { Plan, PlanHost, PlanInputs, ServiceChange } from '../../crdt/plan.ts';
import { newPrivileges } from '../../crdt/privileges/objects.ts';
import { openAs, signedBytes } from '../../crdt/records.ts';
import type { Opened } from '../../crdt/records.ts';
import type { Crypto } from '../ports.ts';
import { decidedHash, isHigher, pointerOf } from './plan-pointer.ts';
import type { PointedPlan } from './plan-pointer.ts';

export interface PlanJudgeOptions {
  readonly clusterId: ClusterId;
  readonly crypto: Crypto;
  sessionKey(session: SessionId): Uint8Array | null;
  /** Does a plan of this session count? Null while the right of its author is not here yet. */
  counts(session: SessionId, env: string, hash: Hash): boolean | null;
  isAdmin(session: SessionId, env: string): boolean;
  levelOf(env: string): number;
  /** Is the host a member, and of this environment? */
  isMemberOf(node: NodeId, env: string): boolean;
  /** The pure planner: what this host makes of these inputs. */
  compute(inputs: PlanInputs): Plan;
  /** The merged document of this host, as a plan takes it; null for an environment it does not hold. */
  desired(env: string): DecidedInputs | null;
  /** Are these the hosts of the environment, with their roles, drains and metadata, as they are known here? */
  areHosts(env: string, hosts: readonly PlanHost[]): boolean;
}

interface InForce extends PointedPlan {
  readonly committed: { readonly inputs: PlanInputs };
}

export class PlanJudge {
  readonly #options: PlanJudgeOptions;

  constructor(options: PlanJudgeOptions) {
    this.#options = options;
  }

  /** Is it signed by somebody who may? Null while that cannot be told. `isFromDisk`: it was followed before a restart. */
  isSigned(opened: Opened<'plan'>, isFromDisk = false): boolean | null {
    const options = this.#options;
    const { crypto } = options;
    const { session, host, env } = opened.record;
    if (session !== undefined) {
      const key = options.sessionKey(session as SessionId);
      if (key === null) return null;
      const hash = hex(crypto.sha256(opened.payload)) as Hash;
      const isCounted = options.counts(session as SessionId, env, hash);
      // A plan that was followed already goes on, whatever has become of its author.
      if (isCounted === null || (!isCounted && !isFromDisk)) return isCounted;
      return crypto.verify(key, signedBytes(opened.payload), opened.signature);
    }
    if (host === undefined) return false;
    if (!options.isMemberOf(hex(host) as NodeId, env)) return null;
    return crypto.verify(host, signedBytes(opened.payload), opened.signature);
  }

  /** Whether this session may decide these inputs. A host without a plan cannot tell which privileges earlier plans had. */
  mayDecide(session: SessionId, inputs: PlanInputs, before: PlanInputs | undefined): boolean {
    const options = this.#options;
    const { env } = inputs;
    if (before === undefined || options.levelOf(env) < privilegesLevel) return true;
    if (options.isAdmin(session, env)) return true;
    const granted = [options.desired(env) ?? {}, withFormers(before)];
    return newPrivileges(withFormers(inputs), ...granted).length === 0;
  }

  /** May a plan that a host signed be followed? `inForce`: the plan that is in force here. */
  isRightful(
    pointed: PointedPlan,
    { inputs, plan }: { readonly inputs: PlanInputs; readonly plan: Plan },
    inForce: InForce | undefined,
  ): boolean {
    const { env } = inputs;
    const before = inForce?.committed.inputs;
    const now = this.#options.desired(env);
    if (now === null || !this.#options.areHosts(env, inputs.hosts)) return false;
    const decided = decidedOf(inputs);
    const isMerged =
      isSameDecision({ ...decided, changes: [] }, { ...now, changes: [] }) &&
      areFormersKnown(decided, before);
    const isDecided =
      isMerged ||
      (before !== undefined && isSameDecision(decided, decidedOf(before))) ||
      this.#isProven(pointed, inputs, inForce);
    return isDecided && isSamePlaces(this.#options.compute(inputs).placements, plan.placements);
  }

  /**
   * A host that has just joined, or was away, does not know the plan before: the author shows the operator's plan whose decisions it keeps.
   * An old one proves nothing.
   */
  #isProven(
    { signed, pointer }: PointedPlan,
    inputs: PlanInputs,
    inForce: InForce | undefined,
  ): boolean {
    const shown = openAs('plan', signed)?.record.decidedBy;
    const opened = shown === undefined ? null : openAs('plan', shown);
    if (opened === null || opened.record.session === undefined) return false;
    const { clusterId, env, decided: was } = opened.record;
    const hash = hex(this.#options.crypto.sha256(opened.payload)) as Hash;
    const isNews = inForce === undefined || isHigher({ pointer: pointerOf(opened), hash }, inForce);
    return (
      isNews &&
      clusterId === this.#options.clusterId &&
      env === pointer.env &&
      was === decidedHash(decidedOf(inputs), this.#options.crypto) &&
      this.isSigned(opened) === true &&
      this.mayDecide(opened.record.session as SessionId, inputs, inForce?.committed.inputs)
    );
  }
}

/** A host may say that a service was something else before only if it was. */
function areFormersKnown(
  { services, changes = [] }: DecidedInputs,
  before: PlanInputs | undefined,
): boolean {
  if (changes.length === 0) return true;
  const known = [
    ...services,
    ...(before?.services ?? []),
    ...(before?.changes ?? []).flatMap(formersIn),
  ].map((service) => encode(service));
  return changes.flatMap(formersIn).every((former) => {
    const bytes = encode(former);
    return known.some((one) => equalBytes(one, bytes));
  });
}

/** Previous versions of services run too, during a rollout or after a rollback. */
function withFormers(inputs: PlanInputs): PlanInputs {
  return {
    ...inputs,
    services: [...inputs.services, ...(inputs.changes ?? []).flatMap(formersIn)],
  };
}

function formersIn({ former, earlier }: ServiceChange): readonly Service[] {
  return earlier === undefined ? [former] : [former, earlier.former];
}
