import { expect, test } from 'vitest';
import { z } from 'zod';
import { clusterOperations } from '../../../daemon/operations/cluster/cluster.ts';
import type { InviteDeps } from '../../../daemon/operations/cluster/invite.ts';
import { nameSchema } from '../../../crdt/records.ts';
import { valueAt, formatIssue } from '../../../daemon/operations/param-errors.ts';

const schema = z.strictObject({
  service: z.string().min(1).max(5).optional(),
  count: z.int().min(1).max(9).optional(),
  how: z.enum(['now', 'later']).optional(),
  image: z
    .string()
    .regex(/^[a-z]+$/)
    .optional(),
  name: z
    .string()
    .regex(/^[a-z]+$/, 'letters only')
    .optional(),
  hosts: z.array(z.string()).max(1).optional(),
  wait: z.boolean().optional(),
});

test.each<[z.input<typeof schema> | object, string]>([
  [{ service: 'abcdef' }, 'must have at most 5 characters'],
  [{ service: '' }, 'is empty'],
  [{ service: 7 }, 'must be a string'],
  [{ count: 10 }, 'must be at most 9'],
  [{ count: 1.5 }, 'must be an integer'],
  [{ how: 'never' }, 'must be now or later'],
  [{ image: 'A:1' }, 'cannot be "A:1"'],
  [{ name: 'A' }, 'letters only'],
  [{ hosts: ['a', 'b'] }, 'must have at most 1 entry'],
  [{ hosts: [undefined] }, 'is missing'],
  [{ wait: 'yes' }, 'must be true or false'],
])('rejects the parameters %j with the message: %s', (params, words) => {
  const [issue] = schema.safeParse(params).error?.issues ?? [];
  if (issue === undefined) throw new Error('expected a validation error');
  expect(formatIssue(issue, valueAt(params, issue.path))).toBe(words);
});

test('join with a code but no certificate names the missing flag and suggests --code-file', () => {
  const operations = clusterOperations({} as InviteDeps);
  const join = operations.find(({ command }) => command === 'join');
  const given = { code: 'c', peers: ['10.0.0.1'] };
  const [issue] = join?.params.safeParse(given).error?.issues ?? [];
  if (issue === undefined) throw new Error('expected a validation error');
  const words = formatIssue(issue, valueAt(given, issue.path));
  expect(words).toMatch(/^is required: .*--ca-file FILE; or save .*--code-file FILE$/);
});

test('lists the allowed characters when a name is rejected', () => {
  const [issue] = nameSchema.safeParse('Carl').error?.issues ?? [];
  expect(issue && formatIssue(issue, 'Carl')).toContain('lowercase letters, digits and dashes');
});
