/** The behavior of a simulated container image, which is encoded in the image name. */
export type ImageBehavior =
  | 'good'
  /** The container exits repeatedly. */
  | 'exits'
  /** The container runs but never becomes ready. */
  | 'deaf'
  /** The container is ready for less than a second and then fails. */
  | 'turns';

export const badBehaviors = ['exits', 'deaf', 'turns'] as const satisfies readonly ImageBehavior[];

export function imageNamed(version: number, quality: ImageBehavior): string {
  return quality === 'good' ? `demo:${version}` : `demo:${version}-${quality}`;
}

export function imageBehavior(image: string): ImageBehavior {
  return badBehaviors.find((quality) => image.endsWith(`-${quality}`)) ?? 'good';
}
