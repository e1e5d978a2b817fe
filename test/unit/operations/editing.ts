/** Gives operations the edit rules and deployment records that the daemon adds, for use with a `FakeNode`. */
import { withEditOptions } from '../../../daemon/operations/edit-options.ts';
import type { Operation } from '../../../daemon/operations/operation.ts';
import { Deployer } from '../../../daemon/operations/deployments/deployer.ts';
import type { DeploymentLogs } from '../../../daemon/operations/deployments/deployment-log.ts';

export function withEditing(operations: readonly Operation[]): readonly Operation[] {
  const logs = { append: async () => {}, keepOnly: async () => {} } as unknown as DeploymentLogs;
  return operations.map((one) => withEditOptions(one, new Deployer(logs)));
}
