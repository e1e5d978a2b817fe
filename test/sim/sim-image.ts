/** The behavior of a simulated container image, which is encoded in the image name. */
export type Quality =
  | 'good'
  /** The container exits repeatedly. */
  | 'exits'
  /** The container runs but never becomes ready. */
  | 'deaf'
  /** The container is ready for less than a second and then fails. */
  | 'turns';

export const badQualities = ['exits', 'deaf', 'turns'] as const satisfies readonly Quality[];

export function imageNamed(version: number, quality: Quality): string {
  return quality === 'good' ? `demo:${version}` : `demo:${version}-${quality}`;
}

export function qualityOf(image: string): Quality {
  return badQualities.find((quality) => image.endsWith(`-${quality}`)) ?? 'good';
}
