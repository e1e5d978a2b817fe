/**
 * Helpers for building findings (problems shown to the operator). A draft is a finding to which the operator's
 * acknowledgement has not been added yet.
 */
import { listed } from '../../../crdt/listed.ts';
import type { InstanceRow } from '../../answers/service.ts';
import type { AlertRow } from '../../answers/overview.ts';
import type { ObjectRef, Problem } from '../../base/problem.ts';
import type { Situation } from '../situation.ts';

/** The sort order of findings, most urgent first. */
export const findingRanks = Object.freeze({
  /** The primary data of a storage is missing. */
  lost: 0,
  /** An exclusive service runs on no host, or on two. */
  undone: 1,
  down: 2,
  short: 3,
  hosts: 4,
  conflicts: 5,
  plans: 6,
  warnings: 7,
  /** An operation in progress, which is informational and needs no action. */
  inProgress: 8,
});

/** A problem together with everything that has the same cause. */
export interface Draft extends Pick<Problem, 'subject' | 'objects' | 'text' | 'todo'> {
  readonly id: string;
  readonly kind: string;
  /** The services that have no ready instance. */
  readonly down?: readonly string[];
  readonly outage?: string;
  /** Defaults to 'warn'. */
  readonly severity?: Problem['severity'];
  /** Defaults to the rank of warnings. */
  readonly rank?: number;
  /** When the problem began (ISO 8601), or null if unknown. Defaults to the time of its earliest raised alert. */
  readonly since?: string | null;
  /** Alerts about the same problem. Acknowledging them also acknowledges this finding, unless `isMore` is set. */
  readonly alerts?: readonly AlertRow[];
  /** Whether the finding reports more than its alerts do, so that acknowledging the alerts does not acknowledge it. */
  readonly isMore?: boolean;
}

export function instanceName({ instance, host }: Pick<InstanceRow, 'instance' | 'host'>): string {
  return `${instance} on ${host}`;
}

/** Describes services whose status is unknown because their host is unreachable. */
export function unknownStatusText(names: readonly string[]): string {
  return `the status of ${listed(names)} is unknown`;
}

export function alertRefs(alerts: readonly AlertRow[]): readonly ObjectRef[] {
  return alerts.map(({ id }) => ({ kind: 'alert', name: id }));
}

/** Joins the parts of a finding's text, skipping null and empty ones. */
export function line(...parts: readonly (string | null)[]): string {
  return parts.filter((part) => part !== null && part !== '').join(' · ');
}

/** Returns the time of the earliest raised alert, or null if none has been raised yet. */
export function sinceOf(
  { unraised }: Pick<Situation, 'unraised'>,
  alerts: readonly AlertRow[],
): string | null {
  const raised = alerts.filter(({ id }) => !unraised.has(id)).map(({ since }) => since);
  return raised.toSorted()[0] ?? null;
}

/** Says something about several objects, as in 'db and wal are down'. Returns null if there are none. */
export function statement(
  items: readonly (string | { readonly name: string })[],
  one: string,
  more: string,
): string | null {
  const names = items.map((item) => (typeof item === 'string' ? item : item.name));
  return names.length === 0 ? null : `${listed(names)} ${names.length === 1 ? one : more}`;
}
