/**
 * Decides whether a deployment plan may be adopted. A plan signed by an admin is always accepted, and one signed by
 * another operator is accepted unless it grants root-level access to hosts. A plan that a host created automatically is
 * accepted only if its operator-controlled inputs (services, roles, port numbers) match the previous plan or the
 * current configuration, its host list matches the local one, and this host computes the same placements. If the
 * environment requires approval, every plan must pass `isApproved` as well.
 */
import { encode, equalBytes } from '../../../crdt/codec.ts';
import {
  approvalHash,
  decidedOf,
  isSameDecision,
  isSamePlacements,
  type DecidedInputs,
} from '../../../crdt/decided.ts';
import { hex, type ClusterId, type Hash, type NodeId, type SessionId } from '../../../crdt/ids.ts';
import { privilegesLevel } from '../../../crdt/levels.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Plan, PlanHost, PlanInputs, ServiceChange, Planned } from '../../../crdt/plan.ts';
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import { openAs, signedBytes, type Opened } from '../../../crdt/records.ts';
import type { Crypto } from '../../base/ports.ts';
import { decidedHash, isHigher, pointerOf, type PointedPlan } from './plan-pointer.ts';
import type { ApprovalRequest } from '../../../crdt/approval.ts';
import type { Rules } from '../../../crdt/privileges/privilege.ts';

export interface PlanValidatorOptions {
  readonly clusterId: ClusterId;
  readonly crypto: Crypto;
  sessionKey(session: SessionId): Uint8Array | null;
  /** Whether a plan from this session is authorized, or null if its author's permissions have not been received yet. */
  counts(session: SessionId, env: string, hash: Hash): boolean | null;
  isAdmin(session: SessionId, env: string): boolean;
  /** Whether the session's operator is limited to projects. */
  isLimited(session: SessionId, env: string): boolean;
  levelOf(env: string): number;
  rulesOf(env: string): Rules;
  isMemberOf(node: NodeId, env: string): boolean;
  compute(inputs: PlanInputs): Plan;
  /** Returns the current configuration in the form of planner inputs, or null if this host is not in that environment. */
  desired(env: string): DecidedInputs | null;
  /**
   * Whether a plan's host list, including roles, drain states and metadata, matches what this host knows about the
   * environment.
   */
  areHosts(env: string, hosts: readonly PlanHost[]): boolean;
  /** Returns the latest request that a second operator has approved, if there is one. */
  approved(env: string): ApprovalRequest | undefined;
}

interface ActivePlan extends PointedPlan {
  readonly committed: { readonly inputs: PlanInputs };
}

export class PlanValidator {
  readonly #options: PlanValidatorOptions;

  constructor(options: PlanValidatorOptions) {
    this.#options = options;
  }

  /**
   * Whether the plan has a valid signature from an authorized signer, or null if that cannot be determined yet.
   * `isFromDisk` means that it was already active before a restart.
   */
  isSigned(opened: Opened<'plan'>, isFromDisk = false): boolean | null {
    const options = this.#options;
    const { crypto } = options;
    const { session, host, env } = opened.record;
    if (session !== undefined) {
      const key = options.sessionKey(session as SessionId);
      if (key === null) return null;
      const hash = hex(crypto.sha256(opened.payload)) as Hash;
      const isCounted = options.counts(session as SessionId, env, hash);
      // A plan that was already active stays valid even if its author has since been revoked.
      if (isCounted === null || (!isCounted && !isFromDisk)) return isCounted;
      return crypto.verify(key, signedBytes(opened.payload), opened.signature);
    }
    if (host === undefined) return false;
    // The host may have left since its plan became active.
    if (!isFromDisk && !options.isMemberOf(hex(host) as NodeId, env)) return null;
    return crypto.verify(host, signedBytes(opened.payload), opened.signature);
  }

  /**
   * Whether the session may commit a plan with these inputs, which requires an admin if they add root-level access to
   * hosts. Returns true if this host has no previous plan, because it then cannot tell which privileges are new.
   */
  mayDecide(session: SessionId, inputs: PlanInputs, before: PlanInputs | undefined): boolean {
    const options = this.#options;
    const { env } = inputs;
    // A limited operator may only plan what has been configured, because their edits are what hosts check.
    const isPlanOf = (known: DecidedInputs | null): boolean =>
      known !== null &&
      isSameDecision({ ...decidedOf(inputs), changes: [] }, { ...known, changes: [] });
    const isChecked = before !== undefined && options.isLimited(session, env);
    if (isChecked && !isPlanOf(options.desired(env)) && !isPlanOf(decidedOf(before))) return false;
    if (options.levelOf(env) < privilegesLevel || options.isAdmin(session, env)) return true;
    return this.#addsNoPrivileges(inputs, before);
  }

  #addsNoPrivileges(inputs: PlanInputs, before: PlanInputs | undefined): boolean {
    if (before === undefined) return true;
    const granted = [this.#options.desired(inputs.env) ?? {}, withPreviousVersions(before)];
    const rules = this.#options.rulesOf(inputs.env);
    return newPrivileges(withPreviousVersions(inputs), granted, rules).length === 0;
  }

  /**
   * Whether a plan is approved or needs no approval, for any signer. An approved plan keeps the configuration of the
   * active plan (`before`), or has the one that two operators signed last.
   *
   * The active plan says whether approval is required, unless the history has a later approval. That is how new and
   * long-offline hosts learn that the setting was turned on or off.
   */
  isApproved(pointed: PointedPlan, { inputs, plan }: Planned, before?: PlanInputs): boolean {
    const options = this.#options;
    const latest = options.approved(inputs.env);
    const activeRound = before?.approval ?? 0;
    const isOn =
      latest !== undefined && latest.round >= activeRound ? latest.isOn : activeRound > 0;
    if (!isOn && inputs.approval === undefined) return true;
    // The placements of a host's plan are checked by `isValidHostPlan`.
    const isPlaced =
      'host' in pointed.pointer.author ||
      isSamePlacements(options.compute(inputs).placements, plan.placements);
    if (!isPlaced) return false;
    const hashOf = (of: PlanInputs): Hash =>
      approvalHash(of, (bytes) => options.crypto.sha256(bytes));
    const decision = hashOf(inputs);
    if (before !== undefined && before.approval === inputs.approval && hashOf(before) === decision)
      return keepsFinishedRollouts(inputs, before);
    return (
      latest?.decision === decision &&
      latest.round === inputs.approval &&
      latest.round >= activeRound
    );
  }

  /** Whether a plan signed by a host may be adopted. `active` is the locally active plan. */
  isValidHostPlan(
    pointed: PointedPlan,
    { inputs, plan }: { readonly inputs: PlanInputs; readonly plan: Plan },
    active: ActivePlan | undefined,
  ): boolean {
    const { env } = inputs;
    const before = active?.committed.inputs;
    const now = this.#options.desired(env);
    if (now === null || !this.#options.areHosts(env, inputs.hosts)) return false;
    const decided = decidedOf(inputs);
    const isMerged =
      isSameDecision({ ...decided, changes: [] }, { ...now, changes: [] }) &&
      arePreviousVersionsKnown(decided, before);
    const isDecided =
      isMerged ||
      // `isApproved` has checked the operators' signatures.
      (inputs.approval !== undefined && this.#addsNoPrivileges(inputs, before)) ||
      (before !== undefined && isSameDecision(decided, decidedOf(before))) ||
      this.#isProven(pointed, inputs, active);
    return isDecided && isSamePlacements(this.#options.compute(inputs).placements, plan.placements);
  }

  /**
   * Whether an automatically created plan embeds the operator-signed plan that it is based on, as proof that an
   * operator approved its configuration. New or long-offline hosts need this proof because they lack the previous plan.
   * An operator's plan that is older than the active one is not accepted as proof.
   */
  #isProven(
    { signed, pointer }: PointedPlan,
    inputs: PlanInputs,
    active: ActivePlan | undefined,
  ): boolean {
    const shown = openAs('plan', signed)?.record.decidedBy;
    const opened = shown === undefined ? null : openAs('plan', shown);
    if (opened === null || opened.record.session === undefined) return false;
    const { clusterId, env, decided: was } = opened.record;
    const hash = hex(this.#options.crypto.sha256(opened.payload)) as Hash;
    const isNews = active === undefined || isHigher({ pointer: pointerOf(opened), hash }, active);
    return (
      isNews &&
      clusterId === this.#options.clusterId &&
      env === pointer.env &&
      was === decidedHash(decidedOf(inputs), this.#options.crypto) &&
      this.isSigned(opened) === true &&
      this.mayDecide(opened.record.session as SessionId, inputs, active?.committed.inputs)
    );
  }
}

/** Whether every rollout that has succeeded stays finished. Rolling it back would be a new decision. */
function keepsFinishedRollouts(inputs: PlanInputs, before: PlanInputs): boolean {
  const finishedIn = ({ changes = [] }: PlanInputs): ReadonlySet<string> =>
    new Set(changes.flatMap(({ service, isDone, isBack }) => (isDone && !isBack ? service : [])));
  const finished = finishedIn(inputs);
  return [...finishedIn(before)].every((service) => finished.has(service));
}

/**
 * Whether every previous service version that an automatically created plan lists (for rollouts and rollbacks) is one
 * that actually existed.
 */
function arePreviousVersionsKnown(
  { services, changes = [] }: DecidedInputs,
  before: PlanInputs | undefined,
): boolean {
  if (changes.length === 0) return true;
  const known = [
    ...services,
    ...(before?.services ?? []),
    ...(before?.changes ?? []).flatMap(previousVersionsIn),
  ].map((service) => encode(service));
  const listed = changes.flatMap(previousVersionsIn).map((former) => encode(former));
  return listed.every((bytes) => known.some((one) => equalBytes(one, bytes)));
}

/**
 * Returns the plan inputs with the previous versions of services added, because those also run during a rollout or
 * after a rollback.
 */
function withPreviousVersions(inputs: PlanInputs): PlanInputs {
  return {
    ...inputs,
    services: [...inputs.services, ...(inputs.changes ?? []).flatMap(previousVersionsIn)],
  };
}

function previousVersionsIn({ former, earlier }: ServiceChange): readonly Service[] {
  return earlier === undefined ? [former] : [former, earlier.former];
}
