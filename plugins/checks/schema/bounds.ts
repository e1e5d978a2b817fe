/** The quantities that `min` and `max` can limit. */
import { formatSize, parseSize } from '../../../crdt/durations.ts';
import { reportInvalid, valueOf } from '../../../crdt/file/field-reader.ts';
import type { Form, Part } from '../../../crdt/kinds/field.ts';
import { isWhole, oneLeaf, time, whole } from '../../../crdt/kinds/forms.ts';
import { group } from '../../../crdt/kinds/group.ts';

export const dayMs = 86_400_000;

const size = oneLeaf<number>({
  type: 'a size such as 16Gi',
  schema: { type: ['string', 'integer'] },
  read: (node, path, errors) => {
    const bytes = parseSize(valueOf(node)) ?? 0;
    return bytes >= 2 ** 20
      ? bytes
      : reportInvalid(node, path, errors, 'must be a size with a unit, such as 16Gi');
  },
  isGood: isWhole,
  print: formatSize,
});

const percentage = oneLeaf<number>({
  type: 'a percentage such as 90%',
  schema: { type: ['string', 'integer'] },
  read: (node, path, errors) => {
    const value = Number(/^(\d{1,3}) ?%?$/.exec(String(valueOf(node)))?.[1]);
    return value <= 100
      ? value
      : reportInvalid(node, path, errors, 'must be a percentage from 0% to 100%');
  },
  isGood: isWhole,
  print: (value) => `${value}%`,
});

const number = whole({ min: 0, max: 10_000 });
const age = time({ minMs: 0, maxMs: 3_650 * dayMs });

function part(form: Form<number>, example: string, about: string): Part<number> {
  // The grant of `onFailure` covers the limits.
  return { about, example, form, refersTo: 'none', privilege: () => [] };
}

export const quantities = {
  cores: part(number, '4', 'The number of logical CPUs.'),
  memory: part(
    size,
    '15Gi',
    'The memory that the kernel can use, which is a little less than is installed.',
  ),
  disks: part(number, '2', 'The number of fixed disks.'),
  diskUsed: part(percentage, '80%', 'The usage of the fullest local file system.'),
  memoryUsed: part(percentage, '95%', 'The memory in use, without caches.'),
  cpuUsed: part(percentage, '90%', 'The mean CPU usage since the previous run.'),
  updateAge: part(age, '7d', 'How long the oldest security update has been pending. Needs apt.'),
  imageAge: part(age, '90d', 'The time since the oldest image of a running instance was built.'),
};

export type Quantity = keyof typeof quantities;
export type Bounds = { readonly [Key in Quantity]?: number };

export const boundsForm = group<Bounds>(quantities, {
  otherNames: { cpus: 'cores', cpu: 'cores', disk: 'diskUsed', ram: 'memory' },
  check: (_, { fields, path, errors }, node) => {
    if (fields.size === 0)
      reportInvalid(node, path, errors, 'is empty; add a limit such as { disks: 2 }');
  },
});
