/** Decides which stored version of a tag a deployment writes. See ADR 65. */
import { boundariesLevel, levelOf } from '../levels.ts';
import type { EnvView } from '../model.ts';
import type { Service } from '../objects.ts';
import { imageKey, type ImageTag } from '../stored-images.ts';
import { ownerOf } from './project.ts';

/** Compose projects have their own tags. Other services share theirs, as all do below `boundariesLevel`. */
export function imageTagOf(view: EnvView, service: Pick<Service, 'image' | 'source'>): ImageTag {
  const { image: reference, source: project } = service;
  if (levelOf(view.needs) < boundariesLevel) return { reference };
  // The records of a removed project also apply to a desired-state file that takes its name.
  const isOwn =
    ownerOf(view, service).storage !== null ||
    view.images.has(imageKey({ reference, project })) ||
    view.images.get(reference)?.notFor?.includes(project) === true;
  return isOwn ? { reference, project } : { reference };
}
