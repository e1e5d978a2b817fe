/** Between the files plugin and the rest of the daemon. */
import type { ContainerRuntime } from '../../plugins/api.ts';
import type { FilesPorts } from '../../plugins/files/plugin.ts';
import type { OwnMember } from './own-member.ts';

export function filesPorts(
  _member: OwnMember,
  _runtime: () => ContainerRuntime | null,
): FilesPorts {
  return {};
}
