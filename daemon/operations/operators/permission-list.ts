/** Converts the flags of a command to the permissions in an operator's record. */
import { commandSource } from '../../../crdt/kinds/object.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import { projectRightsLevel } from '../../../crdt/privileges/project-claims.ts';
import { ClusterError, invalid } from '../../base/errors.ts';
import type { NodeApi } from '../../node-api.ts';
import type { OperatorPermissions } from '../../trust/operator-codes.ts';
import type { OperatorRow } from '../../answers/operator.ts';

export interface PermissionFlags {
  readonly right: string;
  readonly env?: string | undefined;
  readonly projects?: readonly string[] | undefined;
}

export function permissionList(
  node: NodeApi,
  { right, env, projects = [] }: PermissionFlags,
): OperatorPermissions {
  const where = env === undefined ? {} : { env };
  if (projects.length === 0) return [{ right, ...where }];
  if (right !== 'operator')
    throw invalid(`--project cannot be combined with --permission ${right}`);
  const reserved = projects.find((one) => [commandSource, 'file', 'stdin'].includes(one));
  if (reserved !== undefined)
    throw invalid(`the name ${reserved} is reserved; give the project another one`);
  assertLevelEverywhere(node, 'a permission for projects');
  return [...new Set(projects)].map((project) => ({ right: 'project', ...where, project }));
}

/** Hosts of every environment verify all operators and their edits, so all of them must know a new kind of operator. */
export function assertLevelEverywhere(
  node: NodeApi,
  field: string,
  needs = projectRightsLevel,
): void {
  for (const env of node.environments()) {
    const level = node.at(env).envView().needs ?? firstLevel;
    if (level < needs) throw new ClusterError('LEVEL_TOO_LOW', { field, needs, env, level });
  }
}

export function permissionRows(
  all: OperatorPermissions | OperatorRow['rights'],
): OperatorRow['rights'] {
  return all.map(({ right, env, project }) => ({
    right,
    env: env ?? null,
    ...(project && { project }),
  }));
}
