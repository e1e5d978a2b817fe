/**
 * The one path by which a project changes. `editDocument` passes every edit of a command through `Deploying.write`, which
 * stops at unconfirmed data changes, and adds a record for each project that the edit deploys.
 */
import {
  recordPut,
  resultPut,
  type Deployment,
  type DeploymentResult,
} from '../../../crdt/deployment-records.ts';
import type { Edit, LeafPut } from '../../../crdt/document/leaves.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { EditReceipt } from '../../node-api.ts';
import { editDocument } from '../edit-document.ts';
import { nodeOf, type DeploymentDetails, type OperationContext } from '../operation.ts';
import { warningMark } from '../../answers/wire.ts';
import { Builds, type Build } from './builds.ts';
import { dataChangesOf, ticketOf, type DataChange } from './data-changes.ts';
import { confirmCommand, logCommand, withoutOutput } from '../../answers/deployment.ts';
import type { DeploymentLogs } from './deployment-log.ts';
import { observedState } from './deployment-rows.ts';
import {
  dataAdvice,
  deploymentsOf,
  heldDeployment,
  isAutomation,
  lastApplied,
  snapshotOf,
  titleOf,
} from './deployments.ts';
import { deployedBy, newDeployment, planOf, triggerOf, diffOf } from './new-deployment.ts';
import { forkHooks } from '../forks.ts';

const errorCharsMax = 1_500;

/** Writes the records and logs of this host's deployments. */
export class Deployer {
  readonly logs: DeploymentLogs;
  readonly builds: Builds;
  /** The deployments that this host is about to undo, by the hash of their edit. */
  readonly undoing = new Map<string, Deployment>();

  constructor(logs: DeploymentLogs) {
    [this.logs, this.builds] = [logs, new Builds(logs)];
  }

  /** A log that cannot be written does not stop a deployment. */
  async log(context: OperationContext, of: Deployment, lines: readonly string[]): Promise<void> {
    const node = nodeOf(context);
    const name = { env: node.env, project: of.project, id: of.id };
    const kept = [...deploymentsOf(node, of.project).map(({ id }) => id), ...this.builds.ids];
    try {
      await this.logs.append(name, lines);
      await this.logs.keepOnly(name, kept);
    } catch (error) {
      context.log.warn('deployment.not-logged', { project: of.project, reason: reasonOf(error) });
    }
  }

  /** Stores a deployment's new state, in an edit that the history does not show. */
  async save(context: OperationContext, deployment: Deployment): Promise<void> {
    const node = nodeOf(context);
    const isNew = deploymentsOf(node, deployment.project).every(({ id }) => id !== deployment.id);
    const state = `${titleOf(deployment)}: ${deployment.result?.state ?? ''}`;
    await this.log(context, deployment, [
      ...(isNew ? this.builds.end(context, deployment.project) : []),
      ...(isNew ? describe(deployment) : []),
      [state, withoutOutput(deployment.result?.error ?? '') || []].flat().join(': '),
    ]);
    const puts = [...(isNew ? [recordPut(deployment)] : []), ...statePuts(context, deployment)];
    await editDocument({ ...context, editing: undefined }, { message: state, puts });
    for (const hooks of operationHooks) hooks.afterOutcome?.(node, deployment);
  }

  /** Records a deployment that ended before it could change the project. */
  async fail(
    context: OperationContext,
    project: string,
    error: string,
    fields: Partial<Deployment> = {},
  ): Promise<void> {
    const build = this.builds.find(context, project);
    const failed = newDeployment(context, project, build, { message: 'build', ...fields });
    await this.save(context, withResult(context, failed, 'failed', error));
  }
}

export function withResult(
  context: OperationContext,
  deployment: Deployment,
  state: DeploymentResult['state'],
  error = '',
): Deployment {
  const [node, { id }] = [nodeOf(context), deployment];
  const result = { id, state, host: node.self.host, snapshot: snapshotOf(node, deployment) };
  const atMs = Math.round(context.clock.wallMs());
  return { ...deployment, result: { ...result, atMs, error: error.slice(0, errorCharsMax) } };
}

function statePuts(context: OperationContext, deployment: Deployment, edit?: Edit): LeafPut[] {
  return [
    ...(deployment.result === null ? [] : [resultPut(deployment)]),
    ...operationHooks.flatMap((hooks) => hooks.deploymentPuts?.(context, deployment, edit) ?? []),
  ];
}

function describe(deployment: Deployment, { plan, warnings, dataChanges } = deployment): string[] {
  const notes = [...dataChanges, ...warnings].map((text) => warningMark + text);
  return [
    `${titleOf(deployment)} by ${deployment.operator}: ${deployment.message}`,
    ...plan,
    ...notes,
  ];
}

/** The deployments of one command. A command with several edits makes one per project. */
export class Deploying {
  readonly details: DeploymentDetails = { warnings: [] };
  readonly started: Deployment[] = [];
  readonly #deployer: Deployer;
  readonly #context: OperationContext;
  /** Set if the command is the automatic undo of a deployment. */
  readonly #undone: Deployment | undefined;
  readonly #shown = new Set<string>();
  /** The result of each project's rehearsal, and its output that is not in a log yet. */
  readonly #rehearsals = new Map<string, { result: string[]; readonly output: string[] }>();

  constructor(deployer: Deployer, context: OperationContext, hash: unknown) {
    [this.#deployer, this.#context] = [deployer, context];
    this.#undone = context.caller.isNested ? deployer.undoing.get(String(hash)) : undefined;
  }

  /** Returns an edit's data changes if it may proceed. Throws REFUSED_UNCONFIRMED or DEPLOYMENT_HELD. */
  async confirmData(edit: Edit): Promise<readonly DataChange[]> {
    const context = this.#context;
    const changes = await dataChangesOf(context, edit.puts);
    if (changes.length === 0 || this.#undone !== undefined) return changes;
    const [ticket, lines] = [ticketOf(changes), changes.map(({ text }) => text)];
    const { confirmedData } = context.caller;
    if (isAutomation(context))
      await this.#holdUnlessConfirmed(edit, { ticket, dataChanges: lines });
    else if ((confirmedData ?? ticket) !== ticket)
      throw new ClusterError('REFUSED_UNCONFIRMED', {
        action: 'a change to existing data',
        plan: lines,
        dataTicket: ticket,
      });
    for (const { key, text } of confirmedData === undefined ? changes : [])
      if (!this.#shown.has(key)) {
        this.#shown.add(key);
        context.progress(warningMark + text);
      }
    return changes;
  }

  async #holdUnlessConfirmed(
    edit: Edit,
    data: Pick<Deployment, 'ticket' | 'dataChanges'>,
  ): Promise<void> {
    const [context, node] = [this.#context, nodeOf(this.#context)];
    for (const [project, services] of deployedBy(node, edit)) {
      let held = heldDeployment(node, project, triggerOf(context));
      const isSame = held?.ticket === data.ticket;
      if (isSame && held?.result?.state === 'confirmed') continue;
      // Each commit has its own record, but an update that is tried again does not.
      if (held === undefined || !isSame || held.trigger === 'git') {
        const diff = await diffOf(node, project, edit);
        const [fresh] = this.#recordOf(edit, project, { services, diff, ...data });
        await this.#deployer.save(context, (held = withResult(context, fresh, 'held')));
      }
      throw new ClusterError('DEPLOYMENT_HELD', {
        reason: `${titleOf(held)} is held: ${data.dataChanges.join('; ')}`,
        todo: `to deploy it, run \`${confirmCommand(project)}\``,
      });
    }
  }

  /** Throws REHEARSAL_FAILED, after recording the deployment as failed. */
  async rehearse(edit: Edit): Promise<void> {
    const context = this.#context;
    const isEdit = ['edit', 'rollback'].includes(triggerOf(context));
    if (isEdit || context.editing?.draft !== undefined) return;
    for (const [project, services] of deployedBy(nodeOf(context), edit)) {
      if (this.#rehearsals.has(project) || services.length === 0) continue;
      const rehearsal = { result: [] as string[], output: [] as string[] };
      this.#rehearsals.set(project, rehearsal);
      const log = async (lines: readonly string[]): Promise<void> => {
        if (this.#buildOf(project) === undefined) rehearsal.output.push(...lines);
        else
          await this.#deployer.builds.report(context, project, { isNew: false, lines, source: {} });
      };
      const held = heldDeployment(nodeOf(context), project, triggerOf(context));
      const isAsked = held?.result?.rehearses === true;
      const outcome = await forkHooks()?.rehearse(context, { project, edit, isAsked }, log);
      if (outcome == null) continue;
      if (outcome.hasPassed) rehearsal.result = [outcome.text];
      else await this.#failRehearsal(this.#recordOf(edit, project, { services })[0], outcome.text);
    }
  }

  async #failRehearsal(deployment: Deployment, error: string): Promise<never> {
    const context = this.#context;
    await this.#deployer.log(context, deployment, this.#rehearsals.get(deployment.project)!.output);
    await this.#deployer.save(context, withResult(context, deployment, 'failed', error));
    throw new ClusterError('REHEARSAL_FAILED', {
      reason: `${titleOf(deployment)} was stopped, and production is unchanged: ${error}`,
      todo: `see \`${logCommand(deployment)}\``,
    });
  }

  #buildOf(project: string): Build | undefined {
    const isApply = this.#context.editing?.call === 'desired/apply';
    return isApply ? this.#deployer.builds.find(this.#context, project) : undefined;
  }

  /** Returns a new record, and its first lines for the log, which has no limit on their number. */
  #recordOf(edit: Edit, project: string, fields: Partial<Deployment>): [Deployment, string[]] {
    const context = this.#context;
    const { plan, warnings } = planOf(nodeOf(context), edit, fields.services ?? []);
    const { result = [], output = [] } = this.#rehearsals.get(project) ?? {};
    const { data, ...details } = this.details;
    const all = {
      ...details,
      ...fields,
      plan: data?.plan ?? [...result, ...plan],
      restoresData: data !== undefined,
      message: edit.message,
      warnings: [...new Set([...this.details.warnings, ...warnings])],
    };
    const deployment = newDeployment(context, project, this.#buildOf(project), all);
    return [deployment, [...output, ...describe(deployment, { ...deployment, ...all })]];
  }

  async write(edit: Edit, save: (edit: Edit) => Promise<EditReceipt>): Promise<EditReceipt> {
    const [context, node] = [this.#context, nodeOf(this.#context)];
    const changes = await this.confirmData(edit);
    await this.rehearse(edit);
    const dataChanges = changes.map(({ text }) => text);
    const saveWith = async (puts: readonly LeafPut[]): Promise<EditReceipt> => {
      const receipt = await save(
        puts.length === 0 ? edit : { ...edit, puts: [...edit.puts, ...puts] },
      );
      return { ...receipt, changed: Math.max(0, receipt.changed - puts.length) };
    };
    if (this.#undone !== undefined) {
      const notes = dataChanges.map((text) => warningMark + text);
      await this.#deployer.log(context, this.#undone, ['undoing the deployment', ...notes]);
      return await saveWith(statePuts(context, this.#undone, edit));
    }
    const { data } = this.details;
    const ofData = data === undefined ? [] : [[data.project, []] as const];
    const records = [...new Map<string, readonly string[]>([...ofData, ...deployedBy(node, edit)])]
      .filter(([project]) => this.started.every((one) => one.project !== project))
      .map(([project, services]) =>
        this.#recordOf(edit, project, { services, dataChanges, isApplied: true }),
      );
    // `project rollback` names the snapshot in its preview.
    const undone = records.flatMap(([{ project, trigger }]) =>
      trigger === 'rollback' && context.editing?.call !== 'project/rollback'
        ? (lastApplied(node, project) ?? [])
        : [],
    );
    for (const advice of undone.flatMap((one) => dataAdvice(node, one) ?? []))
      context.progress(advice);
    const receipt = await saveWith(
      records.flatMap(([deployment]) => [
        ...closingPuts(context, deployment.project),
        recordPut(deployment),
        ...statePuts(context, deployment, edit),
      ]),
    );
    for (const [deployment, lines] of records) {
      const { project, number, id } = deployment;
      this.started.push(deployment);
      const isBuilt = this.#deployer.builds.find(context, project)?.id === id;
      const rest = isBuilt ? this.#deployer.builds.end(context, project) : [];
      // The command commits its plan meanwhile.
      void this.#deployer.log(context, deployment, [...rest, ...lines]);
      if (context.editing?.call === 'desired/apply')
        context.progress(`Deploying ${project} (deployment ${number})`);
    }
    return receipt;
  }
}

/** Fixes the state and snapshot of the previous deployment, which can no longer be derived after a new one. */
function closingPuts(context: OperationContext, project: string): readonly LeafPut[] {
  const node = nodeOf(context);
  const last = lastApplied(node, project);
  if (last === undefined) return [];
  const { result } = last;
  if (result !== null) {
    const snapshot = snapshotOf(node, last);
    const isKnown = snapshot === result.snapshot;
    return isKnown ? [] : [resultPut({ ...last, result: { ...result, snapshot } })];
  }
  const seen = observedState(node, last);
  const isFinal = seen === 'deployed' || seen === 'failed' || seen === 'rolled-back';
  const closed = withResult(context, last, isFinal ? seen : 'superseded');
  return [resultPut({ ...closed, result: { ...closed.result!, atMs: 0 } })];
}
