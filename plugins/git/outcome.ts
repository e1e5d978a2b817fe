/** Keeps the record of a repository in step with its deployments, and announces them. Hosts of 0.3.0 read only that record. */
import type { Deployment } from '../../crdt/deployment-records.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { announce } from '../notifications/service.ts';
import { shortCommit } from './answers.ts';
import { recordPuts } from './schema.ts';
import { appliedState } from './status.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { randomToken } from '../../daemon/trust/text-forms.ts';
import { deploymentsOf } from '../../daemon/operations/deployments/deployments.ts';
import { restoreAdvice } from '../../daemon/answers/deployment.ts';

export function deploymentPuts(
  context: OperationContext,
  deployment: Deployment,
): readonly LeafPut[] {
  const { project, trigger, commit, request, result, dataChanges } = deployment;
  const git = nodeOf(context).envView().gitProjects?.get(project);
  if (git === undefined || commit === null) return [];
  if (trigger === 'rollback' && result === null) return recordPuts(project, { commit });
  if (trigger !== 'git' || result === null || result.state === 'undoing') return [];
  if (result.state === 'confirmed') return recordPuts(project, { request: randomToken(6) });
  const isHeld = result.state === 'held';
  const advice =
    result.error && result.snapshot ? `; ${restoreAdvice(deployment, result.snapshot)}` : '';
  const error = isHeld ? `it is held: ${dataChanges.join('; ')}` : result.error + advice;
  const warnings = [...dataChanges, ...deployment.warnings];
  return recordPuts(project, {
    outcome: [commit, request, isoTime(context.clock.wallMs()), error],
    ...(git.isPending && { isPending: false }),
    ...(error === '' && { warnings: warnings.length === 0 ? null : warnings }),
    firstFailure: isHeld || error === '' ? null : (git.firstFailure ?? commit),
  });
}

export function afterOutcome(node: NodeApi, deployment: Deployment): void {
  const { project, trigger, commit, result, id } = deployment;
  if (trigger !== 'git' || commit === null || result === null) return;
  const earlier = deploymentsOf(node, project).filter(
    (one) => one.trigger === 'git' && one.id !== id,
  );
  const subject = `commit ${shortCommit(commit)} of ${project}`;
  if (result.state === 'deployed') {
    const known = earlier.find((one) => one.result?.state === 'deployed')?.warnings ?? [];
    const fresh = deployment.warnings.filter((one) => !known.includes(one));
    const isStopped = appliedState(node, project) === 'stopped';
    const text = `${subject} ${isStopped ? 'is applied, but has stopped services' : 'is deployed'}`;
    announce(
      node,
      'git.deployed',
      project,
      [text, ...deployment.dataChanges, ...fresh].join('; warning: '),
    );
  }
  // The first failure is a finding, which stays open through further ones.
  const { firstFailure = null } = node.envView().gitProjects?.get(project) ?? {};
  const isNews = ![firstFailure, earlier[0]?.commit].includes(commit);
  if (['failed', 'rolled-back'].includes(result.state) && isNews)
    announce(node, 'git.failed', project, `${subject} failed to deploy: ${result.error}`);
}
