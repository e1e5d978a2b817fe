/**
 * Implements `deploy`, and with it `apply` and `plan -f`. A deployment changes the desired state, creates a plan and commits it. Every check that
 * can reject the file runs before the first write.
 */
import { editMessage } from '../../../crdt/file/edit-message.ts';
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { ApplyAnswer } from '../../answers/desired.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { permissionWarnings } from '../edit-document.ts';
import { yieldToEventLoop } from '../yielding.ts';
import { nodeOf, sessionOf, type OperationContext } from '../operation.ts';
import { waitMsDefault } from '../../commands/flags.ts';
import { countdown, waitForSpread } from '../until.ts';
import {
  hasRegistry,
  imagesOf,
  noImages,
  referencesOf,
  unseenOf,
  type PullPolicies,
  type ImagesOfFile,
} from '../images/apply-images.ts';
import { importImages } from '../images/fetch-images.ts';
import { waitForCopies } from '../images/image.ts';
import { completeImagePuts, expectedImages } from '../images/image-config.ts';
import { editAndRemoveImages } from '../images/unused-images.ts';
import { hostPathWarnings } from './host-path-warnings.ts';
import { runningServices } from './running-services.ts';
import { survivalNotes } from './survival.ts';
import { viewAfter, overlay, inputsAfter } from '../planning/plan-after.ts';
import { portWarnings } from '../services/port-warnings.ts';
import {
  commit,
  freshWarnings,
  proposeAfter,
  proposePresent,
  refuseOtherPlan,
  warningsNow,
} from '../planning/planning.ts';
import { activeRollouts } from '../../health/services/rollout-progress.ts';
import { waitForServices, watchMsDefault } from '../services/waiting.ts';
import { changeIsMade, nothingIsChanged, warningMark } from '../../answers/wire.ts';
import {
  compare,
  parse,
  appliedTo,
  readWanted,
  type FileParams,
  type Wanted,
  type WriteParams,
} from './compare-file.ts';
import { dataChangesOf } from '../deployments/data-changes.ts';
import { usersIn } from './file-edits.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { changesOf, foreignFields, namesOf, applyNotes, type Applied } from './apply-notes.ts';
import type { ApplyResult } from '../../../crdt/file/apply-result.ts';
import type { LeafPut, Edit } from '../../../crdt/document/leaves.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { rememberedNumbers } from '../../exclusive/storage-facts.ts';
import type { ApplyNotes } from '../../answers/apply.ts';
import {
  initialHostPuts,
  planInitialization,
  existingStorageNotes,
  type StorageInitialization,
} from '../data/initial-hosts.ts';
import { redirectPuts } from '../data/resumed-storage.ts';
import { dataDiskWarnings } from '../data/data-disk-warnings.ts';
import { replicationNotes, withSpaceWarnings } from '../data/replication-notes.ts';
import type { ApplyValues } from '../operation-hooks.ts';
import type { Change } from '../services/service-change.ts';
import { refuse } from '../../base/errors.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { projectScope } from '../planning/project-scope.ts';
import { reserveFirstHost } from '../projects/first-hosts.ts';
import {
  propose,
  withPrivileges,
  type PlanScope,
  type Proposal,
} from '../../health/plans/proposal.ts';
import { forkHooks } from '../forks.ts';

export interface DeployParams extends WriteParams, Omit<Change, 'noPlan'> {
  readonly noPlan?: boolean;
  readonly noPush?: boolean;
  readonly looks?: PullPolicies | undefined;
  readonly uploaded?: Readonly<Record<string, string>> | undefined;
  readonly pull?: boolean;
  readonly beginAmong?: readonly string[] | undefined;
  readonly fork?: string | undefined;
  readonly branch?: string | undefined;
  readonly notes?: readonly string[] | undefined;
}

/** Reads the text of a file, and deploys it. */
export async function applyDesiredState(
  context: OperationContext,
  given: DeployParams & FileParams,
): Promise<ApplyAnswer> {
  nodeOf(context, given);
  if (!given.dryRun) sessionOf(context, 'apply');
  const { file, was } = await readWanted(context, given);
  const forked = given.fork === undefined ? file : forkHooks()!.forkable(file);
  return await deploy(context, given, { file: forked, was });
}

interface Deployed extends Wanted {
  /** Set if `extraPuts` has the images, so that none is taken from this host's engine or from a registry. */
  readonly hasImages?: true;
  /** Runs after all validation, and returns the edit to write. */
  readonly beforeWrite?: (edit: Edit) => Edit | Promise<Edit>;
}

/** Checks a desired state, writes it and commits its plan. Every command that deploys objects calls this function. */
export async function deploy(
  context: OperationContext,
  given: DeployParams,
  { file, was, hasImages, beforeWrite }: Deployed,
): Promise<ApplyAnswer> {
  const node = nodeOf(context);
  const before = node.envView();
  const { params, write, report } = await prepare(context, file, { ...given, was });
  const compared = compare(context, params, file, was);
  const { result } = compared;
  await yieldToEventLoop();
  const views = appliedTo(node, file, result);
  const found = hasImages ? noImages : await imagesOf(context, file, views.after, given);
  const images = given.noPush ? [] : found.here;
  await using start = await reserveFirstHost(context, given, result.edit.puts);
  const first = await planInitialization(context, node, views, {
    ...given,
    beginOn: start.beginOn,
  });
  await yieldToEventLoop();
  const expected = [
    ...result.edit.puts,
    ...(await expectedImages(context, { ...found, here: images })),
  ];
  const atOnce = given.now ? [...namesIn(file), ...usersIn(node, file, given.set)] : [];
  const scope = projectScope(node, expected, sourceIn(given));
  const proposal = proposeAfter(node, withInitialHosts(node, expected, first), { atOnce, scope });
  for (const hooks of operationHooks)
    await hooks.validate?.(context, proposal.inputs, given.fileName);
  await yieldToEventLoop();
  const notes = notesOn(node, file, views, { ...given, images: given.dryRun ? found : null });
  const storage = storageIn(file, views.after);
  const review = await reviewPlan(context, given, { file, storage, result, proposal });
  const { relevant, filterPlan } = review;
  const plan = given.noPlan ? null : withSpaceWarnings(node, storage, relevant);
  const [unused, pushed] = [await unusedIn(context, expected), referencesOf(images)];
  const preview = { ...editSummary(node, compared), ...notes, unused, pushed, plan };
  const survival = await survivalNotes(context, proposal, given.source, relevant.warnings);
  const answer = { ...preview, dryRun: given.dryRun, ...report, ...survival };
  if (given.dryRun) return answer;
  refuseOtherPlan(given.seenPlan, proposal);
  if (given.noPush) refuseUnpushed(found);
  const wanted = { ...result.edit, puts: withInitialHosts(node, result.edit.puts, first) };
  const brought = given.noPush
    ? { images: [], puts: [], file }
    : await importImages(context, file, found, wanted);
  const carried = await completeImagePuts(
    context,
    [...found.taken, ...brought.puts],
    found.services,
  );
  // Fetching images can take a long time. If the desired state changed in the meantime, compare the file again.
  const isSame = brought.file === file && node.envView() === before;
  const { result: fresh } = isSame ? compared : compare(context, params, brought.file, was);
  const puts = [...withInitialHosts(node, fresh.edit.puts, first), ...carried];
  if (given.fork !== undefined)
    return await runInFork(context, given, { edit: { ...fresh.edit, puts }, write }, answer);
  if (!given.noPlan) reportWarnings(context, { ...relevant, ...survival });
  const next = given.noPlan ? null : proposal.inputs;
  const contents = { ...report, set: given.set, images: brought.images };
  const written = { ...fresh.edit, message: historyMessage(node, fresh, contents), puts };
  context.editing?.deploying.details.warnings.push(...(given.notes ?? []), ...review.hostWarnings);
  const record = await writeFileEdit(context, written, { file, next, beforeWrite, write });
  const done = { ...answer, ...record, ...changesOf(fresh.summary), pushed: brought.images };
  return await commitPlan(context, given, { file, done, proposal, atOnce, scope, filterPlan });
}

/** Adds what the hosts say about a file to its plan. `filterPlan` does the same to a later plan. */
async function reviewPlan(
  context: OperationContext,
  given: DeployParams,
  {
    file,
    storage,
    result,
    proposal,
  }: {
    readonly file: DesiredFile;
    readonly storage: readonly Storage[];
    readonly result: ApplyResult;
    readonly proposal: Proposal;
  },
): Promise<{
  readonly relevant: PlanAnswer;
  readonly hostWarnings: readonly string[];
  readonly filterPlan: (plan: PlanAnswer) => PlanAnswer;
}> {
  const node = nodeOf(context);
  const hostWarnings = [
    ...(await hostPathWarnings(context, proposal.inputs, namesIn(file), given)),
    ...(await dataDiskWarnings(context, node, storage)),
  ];
  const denied = given.dryRun ? permissionWarnings(context, result.edit) : [];
  const filterPlan = relevantPlanFilter(node, file, [...hostWarnings, ...denied]);
  return { relevant: filterPlan(proposal.answer), hostWarnings, filterPlan };
}

async function commitPlan(
  context: OperationContext,
  given: DeployParams,
  {
    file,
    done,
    proposal,
    atOnce,
    scope,
    filterPlan,
  }: {
    readonly file: DesiredFile;
    readonly done: ApplyAnswer;
    readonly proposal: Proposal;
    readonly atOnce: readonly string[];
    readonly scope: PlanScope | undefined;
    readonly filterPlan: (plan: PlanAnswer) => PlanAnswer;
  },
): Promise<ApplyAnswer> {
  const node = nodeOf(context);
  const isWaiting = given.wait || given.watchMs !== undefined;
  if (given.noPlan)
    return isWaiting ? { ...done, ...(await waitForReplication(context, done, given)) } : done;
  await yieldToEventLoop();
  const final = proposePresent(node, atOnce, { scope });
  await yieldToEventLoop();
  if (final.isNews) await commit(context, final);
  // Report the steps relative to the plan from before the change, so that they show what this apply does.
  const { id, inputHash, steps } = final.answer;
  // A concurrent command may have committed this change with its own.
  const isCommitted = done.hash !== null && steps.length === 0 && proposal.answer.steps.length > 0;
  const shown = isCommitted ? { ...final, answer: { ...proposal.answer, id, inputHash } } : final;
  const news = filterPlan(withPrivileges(shown, proposal, namesIn(file)));
  const plan = withSpaceWarnings(node, storageIn(file, node.envView()), news);
  if (!isWaiting) return { ...done, plan };
  context.progress(
    done.hash !== null || final.isNews ? changeIsMade : nothingIsChanged,
    plan.services,
  );
  return await waitUntilRunning(context, given, file, { ...done, plan });
}

/** `write` stores the new secrets, which the fork needs. */
async function runInFork(
  context: OperationContext,
  { fork: name = '', source: project = '', branch }: DeployParams,
  { edit, write }: { readonly edit: Edit; readonly write: () => Promise<unknown> },
  preview: ApplyAnswer,
): Promise<ApplyAnswer> {
  await write();
  const fork = await forkHooks()!.start(context, { name, project, branch, edit });
  return { ...preview, changed: 0, plan: null, fork };
}

async function writeFileEdit(
  context: OperationContext,
  wanted: Edit,
  {
    file,
    next,
    beforeWrite,
    write,
  }: {
    readonly file: DesiredFile;
    readonly next: PlanInputs | null;
    readonly beforeWrite: Deployed['beforeWrite'];
    readonly write: () => Promise<unknown>;
  },
): Promise<Pick<ApplyAnswer, 'hash' | 'changed' | 'unused' | 'deployment'>> {
  const { deploying, commit: isFromGit } = context.editing ?? {};
  // Ask before anything is stored.
  await deploying?.confirmData(wanted);
  const unused = await unusedIn(context, wanted.puts);
  const edit = (await beforeWrite?.(wanted)) ?? wanted;
  await write();
  // Another host finishes the deployment of a commit if this one fails, and then needs the images and files.
  if (isFromGit)
    await waitForCopies(context, namesIn(file), inputsAfter(nodeOf(context), wanted.puts));
  const receipt = await editAndRemoveImages(context, edit, next);
  const [started] = deploying?.started ?? [];
  return { ...receipt, unused, ...(started && { deployment: started.number }) };
}

/** Summarizes an apply, including the existing secrets, values and images that it replaces. */
function historyMessage(
  node: NodeApi,
  { summary, edit }: ApplyResult,
  contents: Pick<ApplyAnswer, 'secrets'> &
    Pick<FileParams, 'set'> & { readonly images: readonly string[] },
): string {
  const { secrets = [], set = {}, images } = contents;
  const view = node.envView();
  const values = Object.keys(set).filter(
    (name) => view.values.has(name) && view.values.get(name)?.own !== set[name],
  );
  return editMessage(summary, edit.source, [
    ...secrets.filter((name) => view.secrets.has(name)).map((name) => `secret ${name}`),
    ...values.map((name) => `value ${name}`),
    ...images.map((name) => `image ${name}`),
  ]);
}

/** Adds the fields that plugins write with a file to the parameters. `write` stores the data that they refer to. */
export async function prepare(
  context: OperationContext,
  file: DesiredFile,
  given: WriteParams & ApplyValues,
): Promise<{
  readonly params: WriteParams;
  readonly report: Pick<ApplyAnswer, 'secrets' | 'costs'>;
  readonly write: () => Promise<unknown>;
}> {
  const all = await Promise.all(
    operationHooks.flatMap((hooks) => hooks.prepareApply?.(context, file, given) ?? []),
  );
  const parts = all.filter((part) => part !== null);
  const extraPuts = [...(given.extraPuts ?? []), ...parts.flatMap(({ puts }) => puts)];
  const changed = parts.flatMap(({ secrets = [] }) => secrets.filter(({ isChanged }) => isChanged));
  const costs = parts.flatMap((part) => part.costs ?? []);
  return {
    params: { ...given, extraPuts },
    report: {
      ...(changed.length > 0 && { secrets: changed.map(({ name }) => name).toSorted() }),
      ...(costs.length > 0 && { costs }),
    },
    write: () => Promise.all(parts.map((part) => part.write())),
  };
}

export async function planFile(
  context: OperationContext,
  given: Omit<FileParams, 'was'> & Pick<DeployParams, 'looks'>,
): Promise<PlanAnswer> {
  const node = nodeOf(context, given);
  const file = await parse(context, node, given);
  const { params } = await prepare(context, file, { ...given, dryRun: true });
  const { result } = compare(context, params, file);
  await yieldToEventLoop();
  const { puts } = result.edit;
  const views = appliedTo(node, file, result);
  const images = await imagesOf(context, file, views.after, given);
  const expected = await expectedImages(context, images);
  const first = await planInitialization(context, node, views, given);
  const scope = projectScope(node, [...puts, ...expected], sourceIn(given));
  const proposal = proposeAfter(node, withInitialHosts(node, [...puts, ...expected], first), {
    scope,
  });
  for (const hooks of operationHooks)
    await hooks.validate?.(context, proposal.inputs, given.fileName);
  const bound = await hostPathWarnings(context, proposal.inputs, namesIn(file), { dryRun: true });
  const disks = await dataDiskWarnings(context, node, storageIn(file, views.after));
  const answer = relevantPlanFilter(node, file, [...bound, ...disks])(proposal.answer);
  const notes = notesOn(node, file, views, { images, beginOn: given.beginOn });
  return {
    ...withSpaceWarnings(node, storageIn(file, viewAfter(node, puts)), answer),
    ...notes,
    unused: await unusedIn(context, [...puts, ...expected]),
    ...(await survivalNotes(context, proposal, given.source, answer.warnings)),
  };
}

async function unusedIn(
  context: OperationContext,
  puts: readonly LeafPut[],
): Promise<ApplyNotes['unused']> {
  return (await dataChangesOf(context, puts)).map(({ key: _key, ...change }) => change);
}

/** Describes the edit that applying the file would make. */
function editSummary(
  node: NodeApi,
  compared: ReturnType<typeof compare>,
): Pick<ApplyAnswer, 'hash' | 'changed' | 'madeRole' | 'pruned' | 'changes' | 'more' | 'foreign'> {
  const { result, role } = compared;
  const deleted = namesOf(result.summary, 'delete');
  const forks = (forkHooks()?.list(node) ?? []).filter(({ project }) =>
    deleted.includes(`storage ${project}`),
  );
  return {
    hash: null,
    changed: result.edit.puts.length,
    ...(role && { madeRole: { name: role.name, hosts: role.hosts.map(({ name }) => name) } }),
    pruned: [...deleted, ...forks.map(({ name }) => `fork ${name}`)],
    ...changesOf(result.summary),
    foreign: foreignFields(result.summary),
  };
}

/** Throws CONFLICT if other hosts would have no way to get one of the images. */
function refuseUnpushed({ here }: ImagesOfFile): void {
  const only = referencesOf(here).filter((image) => !hasRegistry(image));
  if (only.length === 0) return;
  refuse(
    `only this host has these images, so other hosts cannot get them: ${only.join(', ')}`,
    'run `trellis image push`, or omit --no-push',
  );
}

async function waitUntilRunning(
  context: OperationContext,
  given: DeployParams,
  file: DesiredFile,
  planned: ApplyAnswer,
): Promise<ApplyAnswer> {
  const leftMs = countdown(context, given.timeoutMs);
  const seen = await waitForReplication(context, planned, given);
  const node = nodeOf(context);
  const users = usersIn(node, file, given.set);
  const services = [...new Set([...file.services.map(({ name }) => name), ...users])];
  const { watchMs = watchMsDefault } = given;
  await Promise.all([
    waitForServices(context, { services, projects: sourceIn(given), timeoutMs: leftMs(), watchMs }),
    waitForCopies(context, services),
    ...operationHooks.flatMap(
      (hooks) => hooks.waitUntilReady?.(context, file, leftMs() ?? waitMsDefault) ?? [],
    ),
  ]);
  const taken = await portWarnings(context, services);
  const { plan } = planned;
  await yieldToEventLoop();
  // Services that wrote to volumes during the wait are now tied to their hosts.
  const current = plan === null ? [] : propose(node).answer.warnings;
  const late = freshWarnings(current, current, namesIn(file));
  const warnings = [...new Set([...(plan?.warnings ?? []), ...late]), ...taken];
  const changes = activeRollouts(node);
  const held = services.filter((name) => changes.get(name)?.isHeld === true);
  const now = node.envView().services;
  // An operator may have stopped or started a service while this call was waiting.
  const stopped = file.services.flatMap(({ name }) =>
    now.get(name)?.isEnabled === false ? name : [],
  );
  return {
    ...planned,
    ...seen,
    // The hosts have now chosen the replication method of new storage, which the plan could only predict.
    ...replicationNotes(node, storageIn(file, node.envView())),
    stopped,
    ...(held.length === 0 ? {} : { held }),
    ...(planned.outline && { running: runningServices(context, services) }),
    plan: plan === null ? null : { ...plan, warnings },
  };
}

/**
 * Shows the plan's warnings, and any root-level host access that it grants to containers. This happens before anything is written, so that the operator sees them even if the apply fails later.
 */
function reportWarnings(
  context: OperationContext,
  { powers = [], warnings, outline }: PlanAnswer,
): void {
  for (const words of new Set([...powers, ...warnings]))
    if (!outline?.verdictWarnings.includes(words)) context.progress(`${warningMark}${words}`);
}

async function waitForReplication(
  context: OperationContext,
  answer: ApplyAnswer,
  given: Pick<DeployParams, 'timeoutMs'>,
): Promise<{ seenBy?: string[] }> {
  if (answer.hash === null) return {};
  return { seenBy: await waitForSpread(context, answer.hash as Hash, given.timeoutMs) };
}

/**
 * Builds the notes that are shown when a file is planned or applied. `images` is null in a real apply, where missing
 * images are about to be fetched and need no note.
 */
function notesOn(
  node: NodeApi,
  file: DesiredFile,
  applied: Applied,
  { images, beginOn }: { images: ImagesOfFile | null; beginOn?: string | undefined },
): Omit<ApplyNotes, 'unused'> {
  const unseenImages = images === null ? [] : unseenOf(applied.after, images);
  const settled = existingStorageNotes(node, file, beginOn);
  return {
    ...applyNotes(applied),
    ...replicationNotes(node, storageIn(file, applied.after), applied.after),
    ...(settled.length === 0 ? {} : { settled }),
    ...(unseenImages.length === 0 ? {} : { unseenImages }),
  };
}

/**
 * Returns a filter that hides a plan's warnings and placement failures if they are not new and concern objects outside
 * the applied file. The filter also adds `bound`, the warnings about missing host paths.
 */
function relevantPlanFilter(
  node: NodeApi,
  file: DesiredFile,
  bound: readonly string[],
): (plan: PlanAnswer) => PlanAnswer {
  const before = warningsNow(node);
  const names = namesIn(file);
  const known = new Set(node.committedPlan()?.plan.unplaceable.map(({ service }) => service));
  return (plan) => ({
    ...plan,
    warnings: [...freshWarnings(plan.warnings, before, names), ...bound],
    unplaceable: plan.unplaceable.filter(
      ({ service }) => names.includes(service) || !known.has(service),
    ),
  });
}

function sourceIn({ source }: Pick<DeployParams, 'source'>): readonly string[] {
  return source === undefined ? [] : [source];
}

function namesIn(file: DesiredFile): readonly string[] {
  return [...file.services, ...(file.storage ?? [])].map(({ name }) => name);
}

function storageIn(file: DesiredFile, view: EnvView): readonly Storage[] {
  return (file.storage ?? []).flatMap(({ name }) => view.storage.get(name) ?? []);
}

/** Extends a configuration change with the fields that record on which host each new storage is created. */
function withInitialHosts(
  node: NodeApi,
  given: readonly LeafPut[],
  { hosts, former }: StorageInitialization,
): readonly LeafPut[] {
  const now = node.reader(envDoc(node));
  const puts = redirectPuts(given, former, { reader: now, after: viewAfter(node, given) });
  if (hosts.size === 0) return puts;
  const reader = overlay(now, node.envView(), puts);
  const newestUse = Math.max(0, ...rememberedNumbers(node, 'uses').values());
  return [...puts, ...initialHostPuts(hosts, viewAfter(node, puts), { reader, newestUse })];
}
