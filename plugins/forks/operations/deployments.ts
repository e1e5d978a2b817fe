/** Runs an edit in a fork: as a rehearsal, for `apply --fork`, and as a preview. */
import type { Edit } from '../../../crdt/document/leaves.ts';
import type { StartedFork } from '../../../daemon/answers/desired.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { ForkHooks } from '../../../daemon/operations/operation-hooks.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { previewedBy } from '../preview-names.ts';
import { liveForks } from '../service.ts';
import { forkName, freeName, untilKnown } from './fork.ts';
import { failWith, hostsOfRole, hostsWithData, launch, type Launch } from './launch.ts';
import { reportsOn } from '../../../daemon/health/state/replicas.ts';
import { isOnline } from '../../../crdt/model.ts';
import { type Storage } from '../../../crdt/objects.ts';
import { type NodeApi } from '../../../daemon/node-api.ts';

function putsOf({ puts }: Edit): Launch['puts'] {
  return [...puts];
}

/** A commit that corrects a first deployment must not wait for data that will never exist. */
function isUnused(node: NodeApi, storage: Storage): boolean {
  const reports = reportsOn(node, storage);
  const isEmpty = reports.every(
    ({ host, row }) => isOnline(host) && (row?.epoch ?? 0) + (row?.use ?? 0) === 0,
  );
  return isEmpty && hostsWithData(node, storage).length === 0;
}

export const rehearse: ForkHooks['rehearse'] = async (context, { project, edit }, log) => {
  const node = nodeOf(context);
  const report = async (text: string): Promise<null> => {
    context.progress(text);
    await log([text]);
    return null;
  };
  const storage = node.envView().storage.get(project);
  if (storage === undefined || isUnused(node, storage))
    return await report(`${project} has no data yet, so it is not rehearsed`);
  const startedMs = context.clock.monotonicMs();
  await report(`rehearsing the deployment on a fork of ${project}`);
  const name = freeName(node, `${project}-rehearsal`);
  const skip = context.editing?.rehearse
    ? 'omit --rehearse'
    : `run \`trellis project rehearse ${project} off\``;
  const params = { project, name, purpose: 'rehearsal', puts: putsOf(edit) } as const;
  const { fork, error, output, notes } = await launch(
    context,
    hostsWithData(node, storage),
    params,
    `try again later, or ${skip}`,
  );
  for (const note of notes) await report(warningMark + note);
  if (fork === null)
    return await report(`no service of ${project} would start, so it is not rehearsed`);
  await log(output);
  const where = `on ${fork.host} with ${fork.data}`;
  if (error === undefined) {
    const text = `rehearsed ${where} in ${Math.round((context.clock.monotonicMs() - startedMs) / 1_000)} s`;
    context.progress(text);
    return { hasPassed: true, text };
  }
  for (const line of output.slice(-20)) context.progress(line);
  return { hasPassed: false, text: `in its rehearsal ${where}, ${error}` };
};

export async function start(
  context: OperationContext,
  { name: given, project: source, edit, branch }: Parameters<ForkHooks['start']>[1],
): Promise<StartedFork> {
  const node = nodeOf(context);
  const previewed = previewedBy(node, context.caller.session?.operator);
  const project = previewed ?? source;
  const storage = node.envView().storage.get(source);
  const planned = viewAfter(node, edit.puts).storage.get(source);
  if (planned === undefined || (storage === undefined && previewed === undefined))
    refuse(
      '--fork needs the file of a Compose project that is deployed',
      'see `trellis project ls`',
    );
  const hosts =
    storage === undefined ? hostsOfRole(node, planned.role) : hostsWithData(node, storage);
  const [name, hash] = [forkName(project, given), context.editing?.commit];
  const use = previewed
    ? ({ purpose: 'preview', noWait: true, branch } as const)
    : ({ purpose: 'manual' } as const);
  const answer = await launch(context, hosts, { project, name, hash, puts: putsOf(edit), ...use });
  if (answer.fork === null) refuse('the file has no service that a fork can run', 'correct it');
  for (const note of answer.notes) context.progress(warningMark + note);
  if (answer.error !== undefined)
    failWith(
      context,
      answer,
      `fork ${name} was removed, because ${answer.error}`,
      'correct the file',
    );
  await untilKnown(context, () =>
    liveForks(node).some((one) => one.name === name && one.commit === (hash ?? null)),
  );
  return answer.fork;
}
