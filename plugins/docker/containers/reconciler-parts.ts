import type { AddressKeys } from '../network/address-keys.ts';
import type { Traffic } from '../rollout/traffic.ts';
import type { ProgressTracker } from '../status/progress-tracker.ts';
import type { Lifecycle } from './lifecycle.ts';
import type { BaseParts } from '../parts.ts';

export interface ReconcilerParts extends BaseParts {
  readonly addressKeys: AddressKeys;
  readonly tracker: ProgressTracker;
  readonly lifecycle: Lifecycle;
  readonly traffic: Traffic;
}
