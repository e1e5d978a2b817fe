/**
 * Response types for rollouts, shared with the CLI. These types are public API: add fields, but never change or remove
 * one.
 */

/** The progress of a rollout for one instance of a service. */
export interface ChangedSlot {
  /** The instance name, such as 'site-0'. */
  readonly instance: string;
  readonly host: string;
  /**
   * The instance's state in the rollout.
   * - `there`: it runs the target version.
   * - `replacing`: it is being replaced.
   * - `waiting`: it runs the old version and is waiting to be replaced.
   * - `refused`: the new version did not become ready.
   * - `missing`: no ready container exists for it.
   */
  readonly state: 'there' | 'replacing' | 'waiting' | 'refused' | 'missing';
  /** The version that the instance is running, such as the image tag ':1', or null if it is not running. */
  readonly version: string | null;
  /** Why the new version of this instance failed or cannot be started, or null if no problem is known. */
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
  /**
   * Set when the rollout is paused on purpose, because it waits for a maintenance window or an operator has frozen the
   * environment.
   */
  readonly isHeld?: true;
  /** Set when `service update --now` would end the pause. */
  readonly canSkip?: true;
  /** When an operator started the rollout (ISO 8601), or null if that is no longer known. */
  readonly since: string | null;
  /** The host that coordinates the rollout, or null if there is none or none is needed. */
  readonly turnsFrom: string | null;
  /** The state of each instance, in the order of the plan. */
  readonly slots: readonly ChangedSlot[];
  /** A description of the rollout's progress and of what is blocking it, or null if it is complete. */
  readonly cause: string | null;
  /**
   * Set if the rollout failed and may have migrated data. Names the snapshot from before the update, or says that there
   * is none. It is also part of `cause`.
   */
  readonly dataWarning?: string;
  /** The recommended next step, or null if no action is needed. */
  readonly todo: string | null;
  /** The command that rolls back to the previous version, or null if there is none. */
  readonly back: string | null;
}
