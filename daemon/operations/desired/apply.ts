/**
 * Operations that take a desired state file: `apply`, `diff`, `plan` and `plan apply`. The rules for what gets written
 * are in `crdt/file/apply-file.ts`.
 */
import { z } from 'zod';
import { diffFile } from '../../../crdt/file/apply-file.ts';
import { textBytesMax } from '../../../crdt/file/file-tree.ts';
import { inlineBytesMax } from '../../../crdt/files/model.ts';
import { nameSchema } from '../../../crdt/records.ts';
import { ClusterError } from '../../base/errors.ts';
import type { DiffAnswer } from '../../answers/desired.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { nodeOf, sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { findHost } from '../find-host.ts';
import { dataDiskWarnings } from '../data/data-disk-warnings.ts';
import { replicationNotes, withSpaceWarnings } from '../data/replication-notes.ts';
import { pullPoliciesParam, uploadedParam } from '../images/apply-images.ts';
import { overlay } from '../planning/plan-after.ts';
import { portWarnings } from '../services/port-warnings.ts';
import { commit } from '../planning/planning.ts';
import { waitForServices, watchMsDefault } from '../services/waiting.ts';
import { changeIsMade } from '../../answers/wire.ts';
import { sourcesOf, parse, type FileParams } from './compare-file.ts';
import { applyDesiredState, planFile, prepare } from './run-apply.ts';
import { valueParam } from './file-edits.ts';
import { withSettings } from '../projects/project-settings.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { desiredCommands } from '../../commands/core/desired.ts';
import { changesOf, foreignFields, namesOf, withOldTextHidden } from './apply-notes.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { zoneOffset } from '../../base/time-zones.ts';
import { exclusiveServices } from '../../health/state/host-rows.ts';
import { drainedHosts, isHeldUp, waitingMoves } from '../../health/state/remaining-instances.ts';
import { adviceToSpread } from '../planning/advice.ts';
import { describePending, pendingOf } from '../planning/approval.ts';
import { subjectsOf } from '../history/subjects.ts';
import { propose } from '../../health/plans/proposal.ts';
import { awaitsApproval } from '../../health/plans/waiting-steps.ts';

const namedFilesMax = 2_000;

/**
 * The contents of the files referenced with `{ from: FILE }`, each as text or as the hash of an upload made with
 * `file/put`.
 */
const sentParam = z
  .array(
    z.strictObject({
      from: z.string().max(4_096),
      isExact: z.boolean().optional(),
      text: z.string().max(inlineBytesMax).optional(),
      blob: z.string().max(64).optional(),
    }),
  )
  .max(namedFilesMax)
  .optional();

const textParam = z.string().max(textBytesMax);

const fileShape = {
  text: textParam,
  fileName: z.string().min(1).max(200).default('file'),
  sent: sentParam,
  localVariables: z
    .record(nameSchema, z.array(z.string().max(256)).max(512))
    .optional()
    .describe('The variables of each service that are not promoted to other environments.'),
  fromEnvFiles: z
    .array(z.string().max(5_000))
    .max(20_000)
    .optional()
    .describe("The variables that are from an `env_file`, as 'SERVICE NAME PATH'."),
  volumeNames: z
    .array(z.string().max(600))
    .max(1_000)
    .optional()
    .describe("The volumes of a Compose project that have a `name`, as 'KEY NAME'."),
  secrets: z
    .record(z.string().max(200), z.base64())
    .optional()
    .describe('The values of secrets in base64, by name. Unchanged values restart nothing.'),
};

const planShape = {
  ...fileShape,
  /** Environment-specific values, by name. */
  set: z.record(z.string().max(128), valueParam).default({}),
  looks: pullPoliciesParam,
  firstRole: nameSchema.optional(),
  beginAmong: z
    .array(z.string().max(200))
    .max(100)
    .optional()
    .describe('A new project starts on the one of these hosts that has the fewest projects.'),
};

const directoryCharsMax = 4_096;
const profilesMax = 100;
const choicesMax = 200;

export const applyOperations: readonly Operation[] = [
  handle(desiredCommands.apply, {
    params: {
      ...planShape,
      uploaded: uploadedParam,
      was: textParam.optional(),
      notes: z
        .array(z.string().max(2_000))
        .max(100)
        .optional()
        .describe('Warnings to record with the deployment.'),
      directory: z.string().min(1).max(directoryCharsMax).optional(),
      profiles: z.array(z.string().min(1).max(200)).max(profilesMax).optional(),
      secretChoices: z
        .array(z.string().regex(/^(secret|plain) [^\s=]{1,200}$/))
        .max(choicesMax)
        .optional(),
    },
    run: applyDesiredState,
  }),
  handle(desiredCommands.diff, { params: fileShape, run: diff }),
  handle(desiredCommands.plan, {
    params: { ...planShape, text: textParam.optional() },
    run: async (context, given) => {
      const node = nodeOf(context, given);
      const { text } = given;
      if (given.without !== undefined) {
        const without = findHost(node, given.without).id;
        const inputs = node.planInputs({ view: node.envView(), without });
        return propose(node, inputs, { lost: without }).answer;
      }
      if (text === undefined && Object.keys(given.set).length > 0) {
        const reason =
          '--set requires a file; to preview a value without one, run `trellis config set NAME VALUE --dry-run`';
        throw new ClusterError('USAGE', { reason, command: 'plan' });
      }
      if (text === undefined) {
        // Await nothing between this call and `approval`, so that the steps and the changes describe the same state.
        const subjects = awaitsApproval(node) ? await subjectsOf(node) : null;
        const storage = [...node.envView().storage.values()];
        const plan = withSpaceWarnings(node, storage, presentPlan(node, context.clock.wallMs()));
        const approval =
          subjects && describePending(context, subjects, pendingOf(node, node.planInputs()));
        const notes = { ...replicationNotes(node, storage), ...(approval && { approval }) };
        const disks = await dataDiskWarnings(context, node, storage);
        return { ...plan, ...notes, warnings: [...plan.warnings, ...disks] };
      }
      return await planFile(context, { ...given, text });
    },
  }),
  handle(desiredCommands['plan apply'], applyPlan),
];

async function diff(
  context: OperationContext,
  given: Omit<FileParams, 'was'>,
): Promise<DiffAnswer> {
  const node = nodeOf(context, given);
  const file = await parse(context, node, given);
  const view = node.envView();
  const reader = overlay(node.reader(envDoc(node)), view, []);
  const sources = sourcesOf(node, given);
  const wanted = withSettings(node, sources.source, file).file;
  const summary = diffFile({ file: wanted, ...sources, current: { view, reader } });
  const { report } = await prepare(context, file, { ...given, dryRun: true });
  const deleted = namesOf(summary, 'delete');
  const shown = given.prune ? summary : summary.filter(({ kind }) => kind !== 'delete');
  return {
    ...changesOf(context.isViewer === true ? shown.map(withOldTextHidden) : shown),
    pruned: given.prune ? deleted : [],
    // Without `prune`, `apply` would not delete these objects, so they are not listed as changes.
    absent: given.prune ? [] : deleted,
    foreign: foreignFields(summary),
    ...report,
  };
}

async function applyPlan(
  context: OperationContext,
  given: ParamsOf<(typeof desiredCommands)['plan apply']>,
): Promise<PlanAnswer> {
  const node = nodeOf(context, given);
  sessionOf(context, 'plan apply');
  // A plan ID is a hash prefix, so an ID that is not hexadecimal cannot exist.
  if (!/^[0-9a-f]+$/.test(given.id))
    throw new ClusterError('NOT_FOUND', { kind: 'plan', name: given.id, list: 'trellis plan' });
  const proposal = propose(node);
  if (!proposal.answer.inputHash.startsWith(given.id)) {
    throw new ClusterError('STALE', {
      what: "the plan's inputs",
      since: `plan ${given.id} was shown`,
      seenPlan: given.id,
      look: 'trellis plan',
      override: `the new plan with \`trellis plan apply ${proposal.answer.id}\``,
    });
  }
  if (proposal.isNews) await commit(context, proposal);
  await waitForPlan(context, given);
  return proposal.answer;
}

/** Waits until the services of a plan that was just committed are healthy, if the caller asked for that. */
export async function waitForPlan(
  context: OperationContext,
  given: ParamsOf<(typeof desiredCommands)['plan apply']>,
): Promise<void> {
  if (!given.wait && given.watchMs === undefined) return;
  context.progress(changeIsMade);
  const { timeoutMs, watchMs = watchMsDefault } = given;
  await waitForServices(context, { services: null, timeoutMs, watchMs });
  for (const warning of await portWarnings(context, null)) context.progress(`warning: ${warning}`);
}

/** Returns the plan for the current state, with the active plan's pending moves and recommendations. */
export function presentPlan(node: NodeApi, wallMs: number): PlanAnswer {
  const advice = adviceToSpread(node);
  const { answer } = propose(node);
  const waiting = waitingMoves(node, { wallMs, offsetOf: zoneOffset }).map(({ text, todo }) =>
    todo === null ? text : `${text}: ${todo}`,
  );
  const exclusive = exclusiveServices(node);
  const held = drainedHosts(node, { wallMs, offsetOf: zoneOffset }).flatMap(({ host, left }) =>
    left
      .filter((one) => isHeldUp(one) && exclusive.has(one.instance.replace(/-0$/, '')))
      .map(({ instance, reason }) => `${instance} on ${host.name} ${reason}`),
  );
  return {
    ...answer,
    warnings: [...answer.warnings, ...waiting, ...held],
    recommendations: advice === null ? [] : [advice],
  };
}
