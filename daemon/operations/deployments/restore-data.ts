/** The data's part of `trellis project rollback --with-data`. The rollback's edit also stops the services. */
import type { Deployment } from '../../../crdt/deployment-records.ts';
import type { Service } from '../../../crdt/objects.ts';
import { reasonOf, refuse } from '../../base/errors.ts';
import { callOf } from '../../commands/call.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { isApprovalOn } from '../planning/approval.ts';
import { changeServices, workPuts, type Change } from '../services/service-change.ts';
import { waitForServices } from '../services/waiting.ts';
import { restoreAdvice } from '../../answers/deployment.ts';
import { snapshotOf } from './deployments.ts';
import { replacedDataWarnings } from '../../plan/explain/project-users.ts';
import { findStorage } from '../../health/state/replicas.ts';

/** Names the snapshot from before a deployment, and describes its restore. Throws if that is wanted but impossible. */
export async function previewData(
  context: OperationContext,
  project: string,
  undone: Deployment | undefined,
  { withData, noPlan }: { readonly withData: boolean; readonly noPlan: boolean },
): Promise<{ readonly snapshot: string | null; readonly notes: readonly string[] }> {
  const node = nodeOf(context);
  const snapshot = undone === undefined ? null : snapshotOf(node, undone);
  if (!withData) return { snapshot, notes: snapshot ? [restoreAdvice(undone!, snapshot)] : [] };
  if (snapshot === null)
    refuse(
      `${project} has no snapshot from the end of that version`,
      `\`trellis project deployments ${project} NUMBER\` names the snapshot of a deployment, and \`trellis backup restore ${project}\` restores a backup`,
    );
  if (noPlan || isApprovalOn(node))
    refuse(
      '--with-data cannot wait for a plan or an approval',
      `roll back without it, and run \`trellis storage rollback ${project} --to ${snapshot}\``,
    );
  const call = callOf('storage/rollback', { name: project, to: snapshot, dryRun: true });
  const { plan = [] } = await context.remote(node.self.host, call);
  const warnings = replacedDataWarnings(node.envView(), findStorage(node, project));
  const steps = plan.filter((line) => !warnings.includes(line));
  return {
    snapshot,
    notes: [
      `all writes since snapshot ${snapshot} are undone: ${steps.join('; ')}; the services then start again`,
      ...warnings,
    ],
  };
}

/** Neither version may run on the other's data, so the services start only once the snapshot is restored. */
export async function restoreData(
  caller: OperationContext,
  {
    project,
    snapshot,
    stopped,
  }: { project: string; snapshot: string; stopped: readonly Service[] },
  given: Change,
): Promise<void> {
  const [node, names] = [nodeOf(caller), stopped.map(({ name }) => name)];
  const start = `trellis project start ${project}`;
  const restore = `trellis storage rollback ${project} --to ${snapshot}`;
  caller.progress(
    `stopping the services; if the daemon fails now, run \`${restore}\` and \`${start}\``,
  );
  await caller.detach(async (own) => {
    const context = { ...own, editing: caller.editing, progress: caller.progress };
    const call = callOf('storage/rollback', { name: project, to: snapshot });
    const { undo } = await waitForServices(context, {
      services: names,
      timeoutMs: undefined,
      watchMs: 0,
    })
      .then(() => context.remote(node.self.host, call))
      .catch((error: unknown) =>
        refuse(
          `the services of ${project} are rolled back and stopped, but their data is not restored: ${reasonOf(error)}`,
          `run \`${restore}\`, and then \`${start}\``,
        ),
      );
    context.progress(
      `restored snapshot ${snapshot}; snapshot ${undo} has the data that it replaced`,
    );
    const services = names.flatMap((name) => node.envView().services.get(name) ?? []);
    const message = `start project ${project} on snapshot ${snapshot}`;
    await changeServices(
      context,
      { ...given, seenPlan: undefined },
      { services, message },
      workPuts.start,
    );
  });
}
