/** Calls with the text of a file. What the cluster finds wrong with it is said of the file that people wrote. */
import type { DesiredInput } from '../compose/file-input.ts';
import { progressHooks } from './show.ts';
import type { ApplyAnswer } from '../operations/desired/desired-answers.ts';
import type { ApplyNotes } from '../operations/desired/apply-answers.ts';
import { warningMark } from '../operations/wire.ts';
import type { PlanRows } from '../operations/wire.ts';
import type { Params } from './client.ts';
import type { Run } from './spec.ts';

/** `said`: takes the lines that were shown meanwhile. */
export async function callWithFile(
  run: Run,
  { inFile }: Pick<DesiredInput, 'inFile'>,
  call: string,
  params: Params,
  said?: Set<string>,
): Promise<unknown> {
  const hooks = progressHooks(run);
  const onProgress = (text: string, plan?: PlanRows): void => {
    said?.add(text);
    hooks.onProgress(text, plan);
  };
  try {
    return await run.client.call(call, params, { onProgress });
  } catch (error) {
    throw inFile === undefined ? error : inFile(error);
  }
}

/** The answer without warnings that people have read before the change was made. Programs get all of it. */
export function withoutSaid(
  { options }: Pick<Run, 'options'>,
  data: unknown,
  said: ReadonlySet<string>,
): unknown {
  const answer = data as Partial<ApplyAnswer>;
  const { plan } = answer;
  if (options.isJson || plan == null) return data;
  const isNew = (words: string): boolean => !said.has(`${warningMark}${words}`);
  const { powers = [], warnings } = plan;
  const left = { powers: powers.filter(isNew), warnings: warnings.filter(isNew) };
  return { ...answer, plan: { ...plan, ...left } };
}

/** An answer that tells what would be, with the images that would be built for it. Throws FILE_INVALID where there is nothing to build from. */
export async function withBuilds(
  { images }: Pick<DesiredInput, 'images'>,
  answer: Partial<ApplyNotes>,
): Promise<Partial<ApplyNotes>> {
  if (images === undefined || images.builds.length === 0) return answer;
  const { refuseMissing } = await import('../compose/make-images.ts');
  refuseMissing({ ...images, builds: images.builds.filter(({ isFallback }) => !isFallback) });
  const { toldBuilds } = await import('../compose/told-builds.ts');
  return toldBuilds(answer, images.builds);
}

/** How images are looked for while those that are built are not yet. */
export function looksBefore({ images }: Pick<DesiredInput, 'images'>): Params {
  if (images === undefined) return {};
  const later = images.builds.filter(({ isFallback }) => !isFallback);
  const looks = [...images.looks, ...later.map(({ image }) => [image, 'later'] as const)];
  return looks.length === 0 ? {} : { looks: Object.fromEntries(looks) };
}
