/** Keeps a site that was added with `site add` available when a file renames its service. */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { commandSource } from '../../../crdt/kinds/object.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import { projectOf } from '../../../crdt/projects/project.ts';

/**
 * Returns the writes that point sites at the new names of the services that pruning removes. A site must never publish
 * another program, so a service counts as renamed only if exactly one new service has its image, command and ports.
 */
export function renamedServicePuts(
  view: EnvView,
  file: DesiredFile,
  source: string | undefined,
): readonly LeafPut[] {
  if (source === undefined) return [];
  const added = file.services.filter(({ name }) => !view.services.has(name));
  return projectOf(view, source).sites.flatMap((site) => {
    const old = view.services.get(site.service);
    if (old === undefined || site.source !== commandSource) return [];
    if (file.sites?.some(({ name }) => name === site.name) === true) return [];
    if (file.services.some(({ name }) => name === old.name)) return [];
    const [renamed, other] = added.filter((one) => programOf(one) === programOf(old));
    if (renamed === undefined || other !== undefined) return [];
    return [{ object: site.id, pointer: '/service', value: renamed.name }];
  });
}

function programOf({ name, image, command = [], ports = [] }: Service | ServiceSpec): string {
  // An image that Compose builds is named after its service.
  const isBuilt = image === name || image === `${name}:latest`;
  const numbers = ports.map(({ container }) => container).toSorted((a, b) => a - b);
  return JSON.stringify([isBuilt ? '' : image, command, numbers]);
}
