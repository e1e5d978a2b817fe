/** Tells the checks on a host which project a container belongs to. */
import { commandSource } from '../../crdt/kinds/object.ts';
import { levelOf, ownersLevel } from '../../crdt/levels.ts';
import { nestedPaths } from '../../crdt/privileges/nested-mounts.ts';
import type { ServiceProject } from '../../plugins/api.ts';
import type { LocalMember } from './local-member.ts';

export function serviceProject(
  { node, roster }: Pick<LocalMember, 'node' | 'roster'>,
  service: string,
): ServiceProject | null {
  const planned = node.committedPlan()?.inputs.services.find(({ name }) => name === service);
  const { source: name = commandSource } = planned ?? {};
  if (name === commandSource) return null;
  const isChecked = levelOf(node.envView().needs) >= ownersLevel;
  if (!isChecked || !roster.limitedProjects(node.env).includes(name))
    return { name, mayNestMounts: true };
  const document = node.reader(`env/${node.env}`);
  const objects = [...document.objectIds()].flatMap((id) =>
    document.leaf(id, '/source') === name || document.leaf(id, '/kind') === 'storage'
      ? [document.leaves(id)]
      : [],
  );
  // Only an admin can have configured nested mounts.
  return { name, mayNestMounts: nestedPaths(objects, true).size > 0 };
}
