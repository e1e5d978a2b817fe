/**
 * Implements `trellis apply`. Asks for confirmation before pruning objects or changing a project that was applied from
 * another location.
 */
import type { ApplyAnswer } from '../../operations/desired/desired-answers.ts';
import { applyConfirmedPlan } from '../confirmed-plan.ts';
import { withAskedValues } from '../ask-values.ts';
import { askForConfirmation } from '../confirm.ts';
import { desiredInput } from '../desired-input.ts';
import type { DesiredInput } from '../../compose/file-input.ts';
import {
  callWithFile,
  imageLookupsBeforeBuild,
  withBuilds,
  withoutPrintedWarnings,
} from '../file-call.ts';
import { plainText } from '../plain-text.ts';
import { show } from '../show.ts';
import type { Params } from '../client.ts';
import type { Run } from '../spec.ts';

export async function run(run: Run): Promise<number> {
  const input = await desiredInput(run, { isNeeded: true });
  for (const note of input.notes) run.terminal.note(`note: ${plainText(note)}`);
  try {
    return await applyInput(run, input);
  } catch (error) {
    const params = await withAskedValues(run, input.params, error);
    if (params === null) throw error;
    return await applyInput(run, { ...input, params });
  }
}

async function applyInput(run: Run, input: DesiredInput): Promise<number> {
  const { params: file, project, send } = input;
  const directory = project?.directory ?? null;
  const plain: Params = {
    ...file,
    ...(directory === null ? {} : { directory }),
    ...(project?.profiles === undefined ? {} : { profiles: project.profiles }),
  };
  const { call = '' } = run.command;
  const isDry = plain['dryRun'] === true;
  const isPruning = plain['prune'] === true;
  const isOthers = project?.isOthers === true;
  const params = { ...plain, ...(await withImages(run, input, plain)) };
  let seen: string | undefined;
  if ((isPruning || isOthers) && !isDry && !run.options.isConfirmed) {
    const dry = (await callWithFile(run, input, call, {
      ...params,
      dryRun: true,
    })) as Partial<ApplyAnswer>;
    await askForConfirmation(run, [
      ...(isOthers ? changedObjects(dry) : []),
      ...(dry.pruned ?? []).map((name) => `delete ${name}`),
    ]);
    seen = dry.plan?.id;
  }
  if (!isDry) await send();
  const printed = new Set<string>();
  const data = await applyConfirmedPlan(seen, (more) =>
    callWithFile(run, input, call, { ...params, ...more }, printed),
  );
  const response = isDry
    ? await withBuilds(input, data as Partial<ApplyAnswer>)
    : withoutPrintedWarnings(run, data, printed);
  await show({ ...run, command: { ...run.command, view: 'applied' } }, response);
  return 0;
}

/**
 * Builds the images that a Compose file needs, and returns the parameters that tell the daemon how to resolve each
 * image.
 */
async function withImages(run: Run, input: DesiredInput, params: Params): Promise<Params> {
  const { images } = input;
  const before = imageLookupsBeforeBuild(input);
  if (images === undefined || params['dryRun'] === true || images.builds.length === 0)
    return before;
  const looks: Record<string, unknown> = Object.fromEntries(images.looks);
  // Builds can be slow, so validate the file with a dry run first.
  await callWithFile(run, input, run.command.call ?? '', { ...params, ...before, dryRun: true });
  const { buildImages } = await import('../../compose/build-images.ts');
  for (const image of await buildImages(run, images)) looks[image] = 'built';
  return Object.keys(looks).length === 0 ? {} : { looks };
}

/** Lists the objects that would be added or changed, such as 'change service shop-db'. */
function changedObjects({ changes = [] }: Partial<ApplyAnswer>): string[] {
  const isNew = (object: string): boolean =>
    changes.some(({ path, from }) => from === null && path === `${object}/role`);
  const objects = changes
    .filter(({ path }) => !path.endsWith('/deleted'))
    .map(({ path }) => path.split('/').slice(0, 2).join('/'));
  return [...new Set(objects)].map(
    (object) => `${isNew(object) ? 'add' : 'change'} ${object.replace(/s?\//, ' ')}`,
  );
}
