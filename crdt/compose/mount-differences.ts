/** Names the differences from Docker Compose that follow from a project's mounts. */
import { listed } from '../listed.ts';
import { isAtOrBelow } from '../files/names.ts';
import type { Difference } from './differences.ts';
import { plainPath } from './paths.ts';
import type { ComposeProject } from './read.ts';
import type { ComposeMount } from './reading.ts';

const namedMax = 5;

/** Finds paths that are mounted on their own although a writable directory mount contains them. */
export function mountDifferences({ mounts }: ComposeProject): readonly Difference[] {
  const written = mounts.filter(({ kind, isReadOnly }) => kind === 'directory' && !isReadOnly);
  const isSeparate = ({ kind, source }: ComposeMount): boolean =>
    (kind === 'file' || kind === 'upload') &&
    written.some((outer) => isAtOrBelow(plainPath(source), plainPath(outer.source)));
  const separate = mounts.filter(isSeparate);
  const paths = [...new Set(separate.map(({ source }) => source))];
  const difference = {
    code: 'separate-copy',
    services: [...new Set(separate.map(({ service }) => service))],
    message: `The mount of ${listed(paths, namedMax)} is a separate copy from the writable directory that contains it, so writes to one do not appear in the other.`,
    remedy:
      'If the containers change it, mount the same directory in each service, or use an absolute path outside the project directory.',
  };
  return separate.length === 0 ? [] : [difference];
}
