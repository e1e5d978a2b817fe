/**
 * Sets the labels by which programs find a project's containers in Docker. Docker Compose manages only containers that
 * also have its `config-hash` label, so `docker compose down` leaves these alone.
 */
import { flag } from '../file/field-reader.ts';
import type { FileNode } from '../file/file-tree.ts';
import { nodeAt } from './nodes.ts';
import { extensionKey } from './parse-file.ts';
import type { DesiredFields, Named, Project } from './reading.ts';

const prefix = 'com.docker.compose.';
const projectLabel = `${prefix}project`;

export function hasDockerSocket({ hostPaths = {} }: DesiredFields): boolean {
  return Object.values(hostPaths as object).some((path: string) => /\/docker\.sock\b/.test(path));
}

/**
 * Adds the labels if `x-trellis.composeLabels` is true. Without that setting they are added only if a service with the
 * Docker socket refers to them, because new labels recreate every container. `file.name` is the explicit project name.
 */
export function withComposeLabels(
  services: readonly Named[],
  project: Project,
  file: { readonly name: string | undefined; readonly extension: FileNode | undefined },
): readonly Named[] {
  const node = nodeAt(file.extension, 'composeLabels');
  const isWanted = node && flag(node, `${extensionKey}.composeLabels`, project.errors);
  const isUsed = ([, fields]: Named): boolean =>
    hasDockerSocket(fields) && JSON.stringify({ ...fields, labels: null }).includes(prefix);
  if (!(isWanted ?? services.some(isUsed))) return services;
  const keys = new Map([...project.services].map(([key, name]) => [name, key]));
  const projectName = file.name?.toLowerCase() ?? project.name;
  return services.map(([name, fields]): Named => {
    // Further replicas have a number after the service's name.
    const key = keys.get(name) ?? keys.get(name.replace(/-\d+$/, ''));
    const own = fields['labels'] as object | undefined;
    const labels = { [projectLabel]: projectName, [`${prefix}service`]: key, ...own };
    return [name, { ...fields, labels }];
  });
}
