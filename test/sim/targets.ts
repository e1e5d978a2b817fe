import { fullRolloutTarget } from './turns/full-rollout-target.ts';
import { membershipTarget } from './membership-target.ts';
import { operatorsTarget } from './operators-target.ts';
import type { Target } from './target.ts';
import { rolloutTarget } from './turns/rollout-target.ts';
import { trellisTarget } from './trellis-target.ts';

export const targets: readonly Target[] = [
  membershipTarget,
  trellisTarget,
  operatorsTarget,
  fullRolloutTarget,
  rolloutTarget,
];

export function targetNamed(name: string): Target {
  const target = targets.find((candidate) => candidate.name === name);
  if (target === undefined)
    throw new Error(
      `no simulated target ${name}; there are: ${targets.map((t) => t.name).join(', ')}`,
    );
  return target;
}
