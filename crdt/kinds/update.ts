/** Defines a service's `update` field, which controls how instances are replaced during a rollout. */
import { valueOf, reportLimit } from '../file/field-reader.ts';
import type { UpdateSettings } from '../objects.ts';
import type { Form, PartsOf } from './field.ts';
import { argvForm, commandForm, oneLeaf, oneOf, time } from './forms.ts';
import { group } from './group.ts';
import { templateReferences } from '../privileges/references.ts';

const unavailableMax = 10_000;
const maxUnavailableType = `a whole number from 1 to ${unavailableMax}, or a percentage such as 25%`;
const share = /^([1-9]\d?|100)%$/;

function isUnavailable(value: unknown): value is number | string {
  return typeof value === 'string'
    ? share.test(value)
    : Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= unavailableMax;
}

const parts: PartsOf<UpdateSettings> = {
  maxUnavailable: {
    about:
      'The maximum number or percentage of instances that may be unavailable during a rollout. Defaults to 1.',
    example: '25%',
    form: oneLeaf<number | string>({
      type: maxUnavailableType,
      schema: {
        anyOf: [
          { type: 'integer', minimum: 1, maximum: unavailableMax },
          { type: 'string', pattern: share.source },
        ],
      },
      read: (node, path, errors) => {
        const value = valueOf(node);
        const given = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
        return isUnavailable(given)
          ? given
          : reportLimit(node, path, errors, `must be ${maxUnavailableType}`);
      },
      isGood: isUnavailable,
    }),
    refersTo: 'none',
    privilege: 'none',
  },
  order: {
    about:
      'The order of replacement. `start-first`: the old instance stops after the new one is ready; `stop-first`: the old instance stops first. Defaults to `start-first` if both instances can run at the same time.',
    example: 'stop-first',
    form: oneOf(['start-first', 'stop-first']),
    refersTo: 'none',
    privilege: 'none',
  },
  watchMs: {
    inFile: 'watch',
    about:
      'How long the first new instance must stay ready before it gets traffic and the rollout continues. Defaults to 5s.',
    example: '30s',
    form: time({ minMs: 0, maxMs: 3_600_000 }),
    refersTo: 'none',
    privilege: 'none',
  },
  healthTimeoutMs: {
    inFile: 'healthTimeout',
    about:
      'How long a new instance may take to become ready. Defaults to the time that its health check allows, but at least 2m, and to 30m without a health check.',
    example: '10m',
    form: time({ minMs: 1_000, maxMs: 86_400_000 }),
    refersTo: 'none',
    privilege: 'none',
  },
  drainMs: {
    inFile: 'drain',
    about:
      'How long an old instance may keep serving its open connections before it is stopped. Defaults to 30s.',
    example: '5m',
    form: time({ minMs: 0, maxMs: 3_600_000 }),
    refersTo: 'none',
    privilege: 'none',
  },
  onFailure: {
    about:
      'What happens if a new instance does not become ready. `rollback`: all instances return to the previous version; `halt`: no further instances are replaced. Defaults to `rollback`.',
    example: 'halt',
    form: oneOf(['rollback', 'halt']),
    refersTo: 'none',
    privilege: 'none',
  },
  before: {
    about:
      'A command, such as a database migration, that runs in the new image once per rollout, before any instance is replaced.',
    example: '[./manage, migrate]',
    form: argvForm,
    isFreeText: true,
    refersTo: templateReferences,
    privilege: 'none',
  },
  verify: {
    about:
      'A command, such as a smoke test or a cache warm-up, that runs in each new container once it is ready. The rollout fails unless it succeeds within a minute.',
    example: '[./manage, check]',
    form: commandForm,
    level: 7,
    isFreeText: true,
    refersTo: templateReferences,
    privilege: 'none',
  },
};

export const updateForm: Form<UpdateSettings> = group<UpdateSettings, UpdateSettings>(parts);

export const updateDefaults = Object.freeze({
  maxUnavailable: 1,
  watchMs: 5_000,
  /** The minimum. A health check may allow more. */
  healthTimeoutMs: 120_000,
  drainMs: 30_000,
  onFailure: 'rollback',
} satisfies UpdateSettings);
