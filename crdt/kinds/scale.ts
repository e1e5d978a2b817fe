/** Defines a service's `scale` field, which turns on autoscaling. */
import { reportInvalid } from '../file/field-reader.ts';
import type { Scale } from '../objects.ts';
import type { Part } from './field.ts';
import { isWhole, oneLeaf, time, whole } from './forms.ts';
import { group } from './group.ts';

export const cooldownMsDefault = 600_000;

export function cooldownPart(about: string): Part<number> {
  const form = time({ minMs: 30_000, maxMs: 86_400_000 });
  return {
    inFile: 'cooldown',
    about: `${about} Defaults to 10m.`,
    example: '30m',
    form,
    refersTo: 'none',
    privilege: 'none',
  };
}

/** The reservation is also the limit, so the load could never exceed a higher target by enough to add instances. */
const isTarget = (value: unknown): boolean => isWhole(value) && value >= 5 && value <= 85;
const percentage = 'a percentage from 5% to 85%';

export const scaleForm = group<Scale>({
  cpu: {
    about: 'The target CPU usage of each instance, relative to `resources.cpu`.',
    example: '70%',
    form: oneLeaf<number>({
      type: percentage,
      schema: { type: ['string', 'integer'] },
      read: (node, path, errors) => {
        const value = node.kind === 'scalar' ? Number(node.text.replace(/%\s*$/, '')) : 0;
        return isTarget(value) ? value : reportInvalid(node, path, errors, `must be ${percentage}`);
      },
      isGood: isTarget,
      print: (value) => `${value}%`,
    }),
    refersTo: 'none',
    privilege: 'none',
  },
  requests: {
    about:
      "The target number of requests per second for each instance, counted at the service's sites.",
    example: '200',
    form: whole({ min: 1, max: 1_000_000 }),
    refersTo: 'none',
    privilege: 'none',
  },
  cooldownMs: cooldownPart('How long the load must stay low before instances are removed.'),
});
