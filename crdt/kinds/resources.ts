/** Defines a service's `resources` field: its limits and reservations of CPU, memory and disk space. */
import { formatSize, parseCpu, parseSize } from '../durations.ts';
import { reportInvalid, valueOf } from '../file/field-reader.ts';
import type { Service } from '../objects.ts';
import { cpuMin, memoryBytesMin } from '../resource-minimums.ts';
import type { PartsOf } from './field.ts';
import { oneLeaf } from './forms.ts';

const coresTypeName = "a number of cores such as 0.5 or '500m', at least 0.01";

const amount = (value: unknown): boolean => Number.isFinite(value) && (value as number) >= 0;

export const size = oneLeaf<number>({
  type: 'a size such as 128Mi or 1Gi, at least 6Mi',
  schema: { type: ['string', 'integer'] },
  read: (node, path, errors) => {
    const bytes = parseSize(valueOf(node));
    if (bytes !== null && bytes >= memoryBytesMin) return bytes;
    return reportInvalid(
      node,
      path,
      errors,
      "must be a size such as '128Mi' or '1Gi', at least 6Mi",
    );
  },
  isGood: amount,
  print: formatSize,
});

export const resources: PartsOf<Service['resources']> = {
  cpu: {
    about:
      'The number of CPU cores that the container may use. The same amount is reserved for it.',
    example: '0.5',
    form: oneLeaf<number>({
      type: coresTypeName,
      schema: { type: ['number', 'string'] },
      read: (node, path, errors) => {
        const cores = parseCpu(valueOf(node));
        if (cores !== null && cores >= cpuMin && cores <= 1_024) return cores;
        return reportInvalid(node, path, errors, `must be ${coresTypeName}`);
      },
      isGood: amount,
      // Older releases accepted CPU limits below Docker's minimum. Export the minimum instead, since that is what such
      // containers get.
      print: (cores) => Math.max(cpuMin, cores),
    }),
    refersTo: 'none',
    privilege: 'none',
  },
  memoryBytes: {
    inFile: 'memory',
    about:
      'The memory that the container may use. The same amount is reserved for it. A process that exceeds the limit is killed.',
    example: '128Mi',
    form: size,
    refersTo: 'none',
    privilege: 'none',
  },
  diskBytes: {
    inFile: 'disk',
    about: "The disk space to reserve on the container engine's file system. It is not enforced.",
    example: '2Gi',
    form: size,
    level: 7,
    refersTo: 'none',
    privilege: 'none',
  },
};
