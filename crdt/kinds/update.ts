/** Defines a service's `update` field, which controls how instances are replaced during a rollout. */
import { texts, valueOf, wrong } from '../file/field-reader.ts';
import type { UpdateSettings } from '../objects.ts';
import type { Form, PartsOf } from './field.ts';
import { isTexts, oneLeaf, oneOf, time } from './forms.ts';
import { group } from './group.ts';

const unavailableMax = 10_000;
const shareWords = `a whole number from 1 to ${unavailableMax}, or a share such as 25%`;
const share = /^([1-9]\d?|100)%$/;

function isUnavailable(value: unknown): value is number | string {
  return typeof value === 'string'
    ? share.test(value)
    : Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= unavailableMax;
}

const parts: PartsOf<UpdateSettings> = {
  maxUnavailable: {
    about:
      'How many instances may be missing at a time because of the change: a number, or a share of all. Absent: 1.',
    example: '25%',
    form: oneLeaf<number | string>({
      type: shareWords,
      schema: {
        anyOf: [
          { type: 'integer', minimum: 1, maximum: unavailableMax },
          { type: 'string', pattern: share.source },
        ],
      },
      read: (node, path, errors) => {
        const value = valueOf(node);
        const given = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
        return isUnavailable(given) ? given : wrong(node, path, errors, `must be ${shareWords}`);
      },
      isGood: isUnavailable,
    }),
    privilege: 'none',
  },
  order: {
    about:
      'Which instance comes first. `start-first`: the new one serves before the old one ends; `stop-first`: the old one ends first. Absent: `start-first`, wherever two instances can run beside each other.',
    example: 'stop-first',
    form: oneOf(['start-first', 'stop-first']),
    privilege: 'none',
  },
  watchMs: {
    inFile: 'watch',
    about:
      'How long the first new instance must serve before it gets traffic and others follow. Absent: 5s.',
    example: '30s',
    form: time({ minMs: 0, maxMs: 3_600_000 }),
    privilege: 'none',
  },
  healthTimeoutMs: {
    inFile: 'healthTimeout',
    about: 'How long a new instance may take until it serves. Absent: 2m.',
    example: '10m',
    form: time({ minMs: 1_000, maxMs: 86_400_000 }),
    privilege: 'none',
  },
  drainMs: {
    inFile: 'drain',
    about:
      'How long an old instance may go on with the connections that it has, before it is stopped. Absent: 30s.',
    example: '5m',
    form: time({ minMs: 0, maxMs: 3_600_000 }),
    privilege: 'none',
  },
  onFailure: {
    about:
      'What happens when a new instance does not serve. `rollback`: all go back to the former version; `halt`: no other instance is replaced. Absent: `rollback`.',
    example: 'halt',
    form: oneOf(['rollback', 'halt']),
    privilege: 'none',
  },
  before: {
    about:
      'A command that runs in the new image once for each change, before any instance is replaced, such as a migration.',
    example: '[./manage, migrate]',
    form: oneLeaf<readonly string[]>({
      type: 'a list of words, or one text that is split into words',
      schema: { type: ['array', 'string'], items: { type: ['string', 'number', 'boolean'] } },
      read: (node, path, errors) => texts(node, path, errors, { hasTemplates: true }),
      isGood: isTexts,
    }),
    isFreeText: true,
    privilege: 'none',
  },
};

export const updateForm: Form<UpdateSettings> = group<UpdateSettings, UpdateSettings>(parts);

/** The default update policy of a service. */
export const updateDefaults = Object.freeze({
  maxUnavailable: 1,
  watchMs: 5_000,
  healthTimeoutMs: 120_000,
  drainMs: 30_000,
  onFailure: 'rollback',
} satisfies UpdateSettings);
