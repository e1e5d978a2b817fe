/**
 * Translates the images of a change for one environment. A change from an environment whose projects share their tags
 * names images by tag, and one from an environment whose projects have their own names them by service. See ADR 65.
 */
import { boundariesLevel, levelOf } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';
import type { ImageTag } from '../../../crdt/stored-images.ts';
import { renamed, type Fields } from './fields.ts';
import { imagePath, objectPath, parseImagePath, placeOf } from './paths.ts';

/** Returns the fields of a change under the paths that they have in an environment. */
export function localFields(
  view: EnvView,
  fields: Fields,
  sites: ReadonlyMap<string, string>,
): Fields {
  const pathsOf = localImagePaths(view, fields);
  return new Map(
    [...renamed(fields, sites)].flatMap(([path, step]) => pathsOf(path).map((one) => [one, step])),
  );
}

/** Returns a function that lists the paths which an image of a change has in an environment. Other paths stay the same. */
export function localImagePaths(
  view: EnvView,
  fields: Fields,
): (path: string) => readonly string[] {
  const isOwn = (service: string, reference: string): boolean =>
    tagAfter(view, fields, service, reference).project !== undefined;
  return (path) => {
    const image = parseImagePath(path);
    if (image === null) return [path];
    const { reference, service } = image;
    if (service !== undefined) return [isOwn(service, reference) ? path : imagePath(reference)];
    if (levelOf(view.needs) < boundariesLevel) return [path];
    const named = [...fields].flatMap(([one, step]) =>
      one.endsWith('/image') && step.includes(reference) ? (placeOf(one)?.name ?? []) : [],
    );
    const all = [...view.services.values()].flatMap((one) =>
      one.image === reference ? one.name : [],
    );
    // A change that names no service is for those that share the tag, or else for the projects that use it.
    const sharing = all.filter((one) => !isOwn(one, reference));
    const users = named.length > 0 ? [...named, ...sharing] : sharing.length > 0 ? sharing : all;
    const paths = users
      .map((one) => imagePath(reference, isOwn(one, reference) ? one : undefined))
      .filter((one) => one === path || !fields.has(one));
    return paths.length === 0 ? [path] : [...new Set(paths)];
  };
}

/** Returns the tag that a service resolves once the fields are written. */
export function tagAfter(
  view: EnvView,
  fields: Fields,
  service: string,
  reference: string,
): ImageTag {
  const written = fields.get(`${objectPath('service', service)}/source`)?.[1];
  const source = view.services.get(service)?.source ?? String(written ?? '');
  const isNewProject =
    levelOf(view.needs) >= boundariesLevel &&
    fields.get(`${objectPath('storage', source)}/source`)?.[1] === source;
  return isNewProject
    ? { reference, project: source }
    : imageTagOf(view, { image: reference, source });
}
