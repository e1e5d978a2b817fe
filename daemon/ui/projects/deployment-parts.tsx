/** Names a deployment, its state and its author in the same way on every page. */
import type { DeploymentSummary } from '../../answers/deployment.ts';
import { Age } from '../parts/age.tsx';
import { capitalizeMessage, duration } from '../parts/format.ts';
import { Badge } from '../parts/status.tsx';
import { at } from '../route.ts';

export const deploymentStates = {
  queued: { tone: 'busy', label: 'Queued' },
  building: { tone: 'busy', label: 'Building' },
  held: { tone: 'warn', label: 'Held' },
  'rolling-out': { tone: 'busy', label: 'Rolling out' },
  deployed: { tone: 'ok', label: 'Deployed' },
  unstable: { tone: 'bad', label: 'Unstable' },
  failed: { tone: 'bad', label: 'Failed' },
  'rolled-back': { tone: 'bad', label: 'Rolled back' },
  superseded: { tone: 'idle', label: 'Superseded' },
} as const;

export function DeploymentBadge({ state }: Pick<DeploymentSummary, 'state'>) {
  return <Badge {...deploymentStates[state]} />;
}

export function deploymentUrl(project: string, number: number): string {
  return at(['projects', project, 'deployments', String(number)]);
}

/** A commit has its own subject. The other messages name fields and versions, so a plain title replaces most. */
export function titleOf({ trigger, commit, message, number }: DeploymentSummary): string {
  if (trigger === 'git') return message || `Commit ${commit?.slice(0, 8) ?? ''}`;
  if (trigger === 'rollback')
    return commit === null ? 'Rollback' : `Rollback to commit ${commit.slice(0, 8)}`;
  if (trigger === 'apply') return number === 1 ? 'First deployment' : 'Updated the Compose file';
  return capitalizeMessage(message);
}

export function personOf({ trigger, author, operator }: DeploymentSummary): string {
  return author ?? (trigger === 'git' ? 'Git' : operator);
}

export function Commit({ of }: { readonly of: string | null }) {
  return (
    of && (
      <code class="hash" title={of}>
        {of.slice(0, 8)}
      </code>
    )
  );
}

export function DeploymentFacts(row: DeploymentSummary & { readonly durationMs?: number }) {
  return (
    <p class="meta">
      <span>#{row.number}</span>
      <Commit of={row.commit} />
      <span>{personOf(row)}</span>
      <span>
        <Age of={row.at} /> ago
      </span>
      {row.durationMs !== undefined && <span>Took {duration(row.durationMs)}</span>}
    </p>
  );
}
