/**
 * Implements `trellis apply`. Asks for confirmation before pruning objects, renting machines or changing a project that was applied from
 * another location.
 */
import type { ApplyAnswer } from '../../answers/desired.ts';
import { askForConfirmation } from '../../commands/confirm.ts';
import { desiredInput } from '../desired-input.ts';
import type { DesiredInput } from '../../compose/file-input.ts';
import {
  callWithFile,
  imageLookupsBeforeBuild,
  applyFile,
  plannedUploads,
  previewFile,
  printNotes,
} from '../file-call.ts';
import { plainText } from '../../commands/plain-text.ts';
import type { Run } from '../../commands/spec.ts';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import { ClusterError } from '../../base/errors.ts';
import { definedFields } from '../../base/defined.ts';
import type { Params } from '../../commands/client.ts';

export async function run(run: Run): Promise<void> {
  const input = await desiredInput(run, { isNeeded: true });
  printNotes(run, input.notes);
  try {
    await applyInput(run, input);
  } catch (error) {
    const params = await withAskedValues(run, input.params, error);
    if (params === null) throw error;
    await applyInput(run, { ...input, params });
  }
}

async function applyInput(run: Run, input: DesiredInput): Promise<void> {
  const { params: file, project, send } = input;
  const { directory, profiles, secretChoices } = project ?? {};
  const ofProject = definedFields({ directory: directory ?? undefined, profiles, secretChoices });
  // Nobody reads the output of a deployment from Git, so its notes go into the record.
  const notes = input.notes.slice(0, 100).map((note) => note.slice(0, 2_000));
  const isUnattended = run.params['confine'] !== undefined && notes.length > 0;
  const plain: Params = { ...file, ...ofProject, ...(isUnattended && { notes }) };
  if (plain['dryRun'] === true) return await previewFile(run, input, plain);
  const isOthers = project?.isOthers === true;
  const params = { ...plain, ...(await withImages(run, input, plain)) };
  let seen: string | undefined;
  const isRisky = plain['prune'] === true || isOthers;
  const mayRent = project === undefined && String(plain['text']).includes('provider');
  if ((isRisky || mayRent) && !run.options.isConfirmed) {
    const dry = await callWithFile(run, input, { ...params, dryRun: true });
    await askForConfirmation(run, [
      ...(isOthers ? changedObjects(dry) : []),
      ...(dry.pruned ?? []).map((name) => `delete ${name}`),
      ...(dry.costs ?? []),
    ]);
    if (isRisky || dry.costs !== undefined) seen = dry.plan?.id;
  }
  await send();
  await applyFile(run, input, params, seen);
}

async function withImages(run: Run, input: DesiredInput, params: Params): Promise<Params> {
  const { images } = input;
  const uploads = params['noPush'] === true ? [] : await plannedUploads(run, input, params);
  const before = imageLookupsBeforeBuild(input, uploads);
  const hasBuilds = images !== undefined && images.builds.length > 0;
  if (!hasBuilds && uploads.length === 0) return before;
  const looks: Record<string, unknown> = Object.fromEntries(images?.looks ?? []);
  // Builds and uploads can be slow, so validate the file with a dry run first.
  await callWithFile(run, input, { ...params, ...before, dryRun: true });
  const { buildImages } = await import('../compose/build-images.ts');
  const { withBuildLog } = await import('../compose/logged-build.ts');
  const built = hasBuilds
    ? await withBuildLog(run, params, (logged) => buildImages(logged, images, uploads))
    : [];
  if (run.options.context !== undefined) {
    const { uploadImage } = await import('../compose/upload-image.ts');
    const uploaded: Record<string, string> = {};
    for (const image of [...built, ...uploads]) uploaded[image] = await uploadImage(run, image);
    return { looks, uploaded };
  }
  for (const image of built) looks[image] = 'built';
  return Object.keys(looks).length === 0 ? {} : { looks };
}

/** Lists the objects that would be added or changed, such as 'change service shop-db'. */
function changedObjects({ changes = [], secrets = [] }: Partial<ApplyAnswer>): string[] {
  const isNew = (object: string): boolean =>
    changes.some(({ path, from }) => from === null && path === `${object}/role`);
  const objects = changes
    .filter(({ path }) => !path.endsWith('/deleted'))
    .map(({ path }) => path.split('/').slice(0, 2).join('/'));
  const lines = [...new Set(objects)].map(
    (object) => `${isNew(object) ? 'add' : 'change'} ${object.replace(/s?\//, ' ')}`,
  );
  return [...lines, ...secrets.map((name) => `set secret ${name}`)];
}

/**
 * Prompts for the configuration values that the file requires but that are not set, and adds them to `set`. Returns null
 * if the error has another cause, prompting is not possible, or an answer is empty.
 */
async function withAskedValues(
  { terminal, options }: Pick<Run, 'terminal' | 'options'>,
  params: Params,
  error: unknown,
): Promise<Params | null> {
  if (!(error instanceof ClusterError) || !terminal.isInTty || options.isJson) return null;
  const errors = (error.details['errors'] ?? []) as readonly FileError[];
  const missing = errors.flatMap((one) => one.missing ?? []);
  if (missing.length === 0 || missing.length < errors.length) return null;
  const answers: [string, string][] = [];
  for (const { name, description } of missing) {
    const about = description === undefined ? '' : ` (${description})`;
    const answer = (await terminal.ask(plainText(`${name}${about}: `))).trim();
    if (answer === '') return null;
    answers.push([name, answer]);
  }
  return { ...params, set: { ...(params['set'] as object), ...Object.fromEntries(answers) } };
}
