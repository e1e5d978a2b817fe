/**
 * Adds the images that would be built to the output of a plan or dry run. The daemon cannot do this because it has no
 * access to the sources.
 */
import type { ImageBuild } from '../../crdt/compose/image-build.ts';
import type { ApplyNotes, ImageToBuild } from '../operations/desired/apply-answers.ts';

export interface PlannedBuilds {
  readonly toBuild: readonly ImageToBuild[];
}

/**
 * Adds the list of images that would be built (`toBuild`) to a plan response, and removes them from its list of images
 * that the daemon could not find (`unseenImages`).
 */
export function withPlannedBuilds<T extends Partial<ApplyNotes>>(
  answer: T,
  builds: readonly ImageBuild[],
): T & PlannedBuilds {
  const { unseenImages = [] } = answer;
  const unseen = new Set(unseenImages.map(({ image }) => image));
  const toBuild = builds
    .filter(({ isFallback, image }) => !isFallback || unseen.has(image))
    .map((build) => {
      const { service, image, isFallback } = build;
      return { service, image, from: formatBuildContext(build), isFallback };
    });
  const known = new Set(toBuild.map(({ image }) => image));
  return {
    ...answer,
    unseenImages: unseenImages.filter(({ image }) => !known.has(image)),
    toBuild,
  };
}

/** Formats a build context for display, such as './web' or 'this directory'. */
export function formatBuildContext({ context }: Pick<ImageBuild, 'context'>): string {
  return /^\.\/?$/.test(context) ? 'this directory' : context;
}
