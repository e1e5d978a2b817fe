import { missingMetadata } from './older-reasons.ts';

/**
 * Formats the reason why a host cannot run an instance. Plans store these reasons, so their wording can only be changed
 * for display.
 */
export function formatPlacementReason(reason: string): string {
  return reason.replaceAll(missingMetadata, 'has no $1 metadata, but the service requires $1=');
}
