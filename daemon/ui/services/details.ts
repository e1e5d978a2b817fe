/** Loads the details of the displayed service that are not included in the live updates. */
import type { ReadonlySignal } from '@preact/signals';
import type { Service } from '../../../crdt/objects.ts';
import type { LiveService } from '../../answers/live.ts';
import type { ServiceDetails } from '../../answers/service.ts';
import { useAnswer } from '../data/requests.ts';

export interface Details extends ServiceDetails {
  readonly spec: Service;
}

/**
 * Returns the service's details, or null until they have loaded. They are reloaded when the configuration or status in
 * `row` changes.
 */
export function useDetails(
  name: string,
  row: LiveService | undefined,
): ReadonlySignal<Details | null> {
  const { image, role, desired, enabled, ports, condition, lastChange } = row ?? {};
  const wanted = JSON.stringify([image, role, desired, enabled, ports, condition, lastChange]);
  const params = row === undefined ? null : { service: name };
  // The API leaves the type of `spec` open, because plugins add fields to it.
  return useAnswer('service/show', params, wanted).answer as ReadonlySignal<Details | null>;
}
