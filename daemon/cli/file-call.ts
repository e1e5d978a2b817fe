/**
 * Calls operations that take a file's text, and maps the daemon's validation errors back to the file that the user
 * wrote.
 */
import type { Desired, DesiredInput } from '../compose/file-input.ts';
import { describeDifference } from '../commands/views/project-report.ts';
import { progressHooks, printAnswer, callOperation } from './show.ts';
import { formatUnusedFiles } from '../commands/views/format-notes.ts';
import { warningMark, type PlanRows, type ProgressCode } from '../answers/wire.ts';
import type { Run } from '../commands/spec.ts';
import { applyConfirmedPlan } from '../commands/confirm.ts';
import { plainText } from '../commands/plain-text.ts';
import type { AnswerTo } from '../commands/call.ts';
import type { Params } from '../commands/client.ts';

/** Calls the command's operation with a file. Progress lines that are printed during the call are added to `printed`. */
export async function callWithFile<Name extends 'desired/apply' | 'desired/diff' = 'desired/apply'>(
  run: Run,
  { inFile, report }: Pick<DesiredInput, 'inFile' | 'report'>,
  params: Params,
  printed?: Set<string>,
): Promise<AnswerTo<Name>> {
  const hooks = progressHooks(run);
  const isBrief = report !== undefined && run.params['verbose'] !== true && !run.options.isJson;
  let isSaved = false;
  const onProgress = (text: string, plan?: PlanRows, code?: ProgressCode): void => {
    printed?.add(text);
    isSaved ||= code === 'change-saved';
    // A project's result has a line for each service, so the plan and the start of the wait need none.
    if (isBrief && plan !== undefined) hooks.onProgress('', [], code);
    else hooks.onProgress(text, plan, code);
  };
  try {
    const answer = await callOperation<Name>(run, params, { onProgress });
    return report === undefined ? answer : { ...answer, ...report(answer) };
  } catch (error) {
    // If the project does not come up, a difference from Docker Compose may be the cause.
    if (isSaved) printNotes(run, report?.({}).differences.map(describeDifference) ?? []);
    throw inFile === undefined ? error : inFile(error);
  }
}

/**
 * Applies a file and prints the result. `seen` is the ID of the plan that the user confirmed. Warnings that were already
 * printed as progress are left out, except from JSON output.
 */
export async function applyFile(
  run: Run,
  input: Pick<DesiredInput, 'inFile' | 'report'>,
  params: Params,
  seen: string | undefined,
): Promise<void> {
  const printed = new Set<string>();
  const answer = await applyConfirmedPlan(seen, (more) =>
    callWithFile(run, input, { ...params, ...more }, printed),
  );
  const { plan } = answer;
  if (run.options.isJson || plan == null) return printAnswer(run, answer);
  const isNew = (words: string): boolean => !printed.has(`${warningMark}${words}`);
  const { powers = [], warnings } = plan;
  const left = { powers: powers.filter(isNew), warnings: warnings.filter(isNew) };
  // Without `--yes`, the prompt has shown the data changes.
  const unused = answer.unused?.filter(
    (one) => isNew(formatUnusedFiles(one)) && (run.options.isConfirmed || one.text === undefined),
  );
  printAnswer(run, { ...answer, unused, plan: { ...plan, ...left } });
}

/** Prints a plan or dry run with the images that would be built. Throws FILE_INVALID if a build context is missing. */
export async function previewFile(run: Run, input: DesiredInput, params: Params): Promise<void> {
  const { images } = input;
  const uploads = await plannedUploads(run, input, params);
  if (uploads.length > 0)
    printNotes(run, [`${uploads.join(', ')} would be uploaded from this machine`]);
  const lookups = imageLookupsBeforeBuild(input, uploads);
  const answer = await callWithFile(run, input, { ...params, ...lookups });
  if (images === undefined || images.builds.length === 0) return printAnswer(run, answer);
  const { withPlannedBuilds } = await import('./compose/build-images.ts');
  printAnswer(run, withPlannedBuilds(run, answer, images));
}

/** In a context, lists the file's images that the cluster must get from the Docker on this machine. */
export async function plannedUploads(
  run: Run,
  input: DesiredInput,
  params: Params,
): Promise<readonly string[]> {
  if (run.options.context === undefined || params['text'] === undefined) return [];
  const { imagesToUpload } = await import('./compose/local-images.ts');
  const images = await existingImages(run, input, params);
  return await imagesToUpload(run, images, input.images, String(params['source']));
}

/** Lists the images that a file uses without always building them. */
async function existingImages(run: Run, input: DesiredInput, params: Params): Promise<string[]> {
  if (input.images === undefined) {
    // Only the daemon can read a desired-state file, and it reports only the images that it lacks.
    const preview = run.command.call === 'desired/apply' ? { ...params, dryRun: true } : params;
    const { unseenImages = [] } = await callWithFile(run, input, preview);
    return unseenImages.map(({ image }) => image);
  }
  const { services = {} } = JSON.parse(String(params['text'])) as Desired;
  const built = input.images.builds.flatMap(({ image, isFallback }) => (isFallback ? [] : image));
  const images = Object.values(services).map(({ image }) => String(image));
  return images.filter((image) => !built.includes(image));
}

export function printNotes({ terminal }: Run, notes: readonly string[]): void {
  for (const note of notes) terminal.note(`note: ${plainText(note)}`);
}

/**
 * Returns the API parameters that tell the daemon how to look up each image. Images that have not been built or
 * uploaded yet are marked to be resolved later.
 */
export function imageLookupsBeforeBuild(
  { images }: Pick<DesiredInput, 'images'>,
  uploads: readonly string[],
): Params {
  const looks = new Map<string, unknown>(images?.looks);
  for (const { image, isFallback } of images?.builds ?? []) {
    if (!isFallback) looks.set(image, 'later');
    // The daemon refuses a missing image that it may not pull, but this one can be built.
    else if (looks.get(image) === 'never') looks.delete(image);
  }
  for (const image of uploads) looks.set(image, 'later');
  return looks.size === 0 ? {} : { looks: Object.fromEntries(looks) };
}
