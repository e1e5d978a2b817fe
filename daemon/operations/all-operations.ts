/**
 * Lists every API operation of this release, for the dispatcher in `bus.ts`. A test compares this list with the CLI's
 * command table.
 */
import { alertOperations } from './overview/alert.ts';
import { applyOperations } from './desired/apply.ts';
import { adviceOperations } from './planning/advice.ts';
import { auditOperations } from './audit/audit.ts';
import { clusterOperations } from './cluster/cluster.ts';
import { conflictsOperations } from './history/conflicts.ts';
import { displayOperations, type DisplayDeps } from './cluster/displays.ts';
import { doctorOperations } from './doctor/doctor.ts';
import { envOperations } from './environments/env.ts';
import { eventsOperations } from './overview/events.ts';
import { fileOperations } from './desired/file.ts';
import { removeOperations } from './desired/remove-objects.ts';
import { historyOperations } from './history/history.ts';
import { versionOperations } from './history/versions.ts';
import { hostPartOperations } from './hosts/host-parts.ts';
import { hostOperations } from './hosts/host.ts';
import { imageOperations } from './images/image.ts';
import { imageRemoveOperation } from './images/unused-images.ts';
import type { InviteDeps } from './cluster/invite.ts';
import { jobOperations } from './jobs/job.ts';
import { forceActiveOperation } from './leases/force-active.ts';
import { leaseOperations } from './leases/lease.ts';
import { liveOperations } from './overview/live.ts';
import { loadOperations } from './hosts/load.ts';
import { lockOperations } from './leases/lock.ts';
import { logsOperations } from './logs/logs.ts';
import { mapOperations } from './overview/map.ts';
import { momentOperations } from './overview/timeline.ts';
import type { Operation } from './operation.ts';
import { operatorOperations, type OperatorDeps } from './operators/operator.ts';
import { operatorsOperations } from './operators/operators.ts';
import { projectServiceOperations } from './projects/project-services.ts';
import { firstHostOperations } from './projects/first-hosts.ts';
import { projectOperations } from './projects/project.ts';
import { exportOperations } from './desired/export.ts';
import { rollbackOperations } from './services/rollback.ts';
import { roleOperations } from './hosts/role.ts';
import { serviceOperations } from './services/service.ts';
import type { HostTools } from './tools.ts';
import { volumeOperations } from './images/volume.ts';
import { daemonPlugins } from '../../plugins/generated/daemon.ts';
import { approvalOperations } from './planning/approval-commands.ts';
import { registryOperations } from './environments/registry.ts';
import { withEditOptions } from './edit-options.ts';
import { Deployer } from './deployments/deployer.ts';
import { deploymentOperations } from './deployments/operations.ts';
import { ownEnvTools } from './environments/own-tools.ts';
import { statusOperations } from './overview/status.ts';

export interface OperationsDeps extends InviteDeps, OperatorDeps, DisplayDeps {
  readonly tools: HostTools;
}

export function allOperations(given: OperationsDeps): readonly Operation[] {
  const deps = { ...given, tools: ownEnvTools(given.tools) };
  const deployer = new Deployer(deps.tools.deploymentLogs);
  const all: readonly Operation[] = [
    ...clusterOperations(deps),
    ...operatorOperations(deps),
    ...operatorsOperations(deps.lifecycle),
    ...displayOperations(deps),
    ...hostOperations(deps.tools),
    ...hostPartOperations(deps.tools),
    ...loadOperations(deps.tools),
    ...roleOperations,
    ...applyOperations,
    ...adviceOperations,
    ...approvalOperations,
    ...projectOperations,
    ...firstHostOperations,
    ...projectServiceOperations,
    ...deploymentOperations(deployer, deps.tools),
    ...fileOperations,
    ...serviceOperations,
    ...rollbackOperations,
    ...jobOperations,
    ...exportOperations,
    ...logsOperations,
    ...imageOperations,
    imageRemoveOperation,
    ...volumeOperations,
    ...statusOperations,
    ...liveOperations,
    ...mapOperations,
    ...doctorOperations(deps.tools),
    ...conflictsOperations,
    ...historyOperations,
    ...versionOperations,
    ...eventsOperations,
    ...momentOperations,
    ...auditOperations(deps.tools, () => all),
    ...leaseOperations,
    forceActiveOperation(deps.tools),
    ...lockOperations(deps.tools),
    ...envOperations,
    ...registryOperations,
    ...alertOperations,
    ...removeOperations,
    ...daemonPlugins.flatMap((plugin) => plugin.operations?.(deps.tools) ?? []),
  ].map((one) => withEditOptions(one, deployer));
  const rules = new Map(daemonPlugins.flatMap((one) => Object.entries(one.projectRules ?? {})));
  for (const one of all)
    Object.assign(one, { projectRule: rules.get(`${one.group}/${one.command}`) });
  return all;
}
