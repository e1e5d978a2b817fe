/**
 * Response types for rollouts, shared with the CLI. These types are public API: add fields, but never change or remove
 * one.
 */

/** The rollout state of one slot of a service. */
export interface ChangedSlot {
  /** The instance name, such as 'site-0'. */
  readonly instance: string;
  readonly host: string;
  /**
   * The state of the slot.
   * - `there`: it runs the target version.
   * - `replacing`: its instance is being replaced.
   * - `waiting`: it runs the old version and is waiting for its rollout step.
   * - `refused`: the new version did not become ready.
   * - `missing`: it has no ready instance.
   */
  readonly state: 'there' | 'replacing' | 'waiting' | 'refused' | 'missing';
  /** The running version, in the same form as `from` and `to`, or null if nothing is running. */
  readonly version: string | null;
  /** Why the new version failed or cannot be started in this slot, or null if no problem is known. */
  readonly why: string | null;
}

export interface ChangeAnswer {
  readonly service: string;
  /** A summary of what changes, such as 'image demo/site:1 → :2, env LOG_LEVEL'. */
  readonly what: string;
  /** The previous version: an image tag such as ':1', or a description if the image name is unchanged. */
  readonly from: string;
  readonly to: string;
  /**
   * The state of the rollout.
   * - `going`: instances are being replaced.
   * - `waiting`: it is paused.
   * - `halted`: the new version failed, and the rollout stopped.
   * - `back`: the new version failed and was rolled back.
   * - `done`: it is complete.
   */
  readonly state: 'going' | 'waiting' | 'halted' | 'back' | 'done';
  /** Set when the rollout is paused on purpose, by a maintenance window or a frozen environment. */
  readonly isHeld?: true;
  /** When an operator started the rollout (ISO 8601), or null if that is no longer known. */
  readonly since: string | null;
  /** The host that coordinates the rollout, or null if there is none or none is needed. */
  readonly turnsFrom: string | null;
  /** The state of each slot, in plan order. */
  readonly slots: readonly ChangedSlot[];
  /** A description of the rollout's progress and of what is blocking it, or null if it is complete. */
  readonly cause: string | null;
  /** The recommended next step, or null if no action is needed. */
  readonly todo: string | null;
  /** The command that rolls back to the previous version, or null if there is none. */
  readonly back: string | null;
}
