import { projectOf, projectsOf, type Project } from '../../../crdt/projects/project.ts';
import { ClusterError } from '../../base/errors.ts';
import { notFound } from '../../base/only-match.ts';
import type { NodeApi } from '../../node-api.ts';
import { findSources } from './find-sources.ts';

/** Finds a project with services by the name that a user typed. Throws NOT_FOUND, or AMBIGUOUS if several files match. */
export function findProject(node: NodeApi, name: string): Project {
  const view = node.envView();
  const deployed = [...projectsOf(view).values()].filter(({ services }) => services.length > 0);
  const choices = findSources(
    name,
    deployed.map((one) => one.name),
  );
  if (choices.length > 1) throw new ClusterError('AMBIGUOUS', { name, kind: 'project', choices });
  if (choices.length === 0) throw notFound('project or file', name, 'trellis project ls');
  return projectOf(view, choices[0]!);
}
