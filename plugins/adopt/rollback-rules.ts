/** Decides when an adopted project may return to its original containers, which have older data. */
import { asClusterError, refuse } from '../../daemon/base/errors.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { selfHost } from '../../daemon/member/self.ts';
import { isServiceHealthy } from '../../daemon/answers/health-classes.ts';
import { serviceStatuses } from '../../daemon/health/services/service-rows.ts';
import { newestReport, reportsOn } from '../../daemon/health/state/replicas.ts';
import { storageLease } from '../../daemon/exclusive/storage-facts.ts';

/** Whether an error shows that the services do not work. A timeout may be about another host or its load balancer. */
export function showsFailure(node: NodeApi, services: readonly string[], error: unknown): boolean {
  const { code } = asClusterError(error);
  if (code !== 'TIMED_OUT') return code === 'SERVICE_FAILED';
  return serviceStatuses(node).some(
    ({ row }) => services.includes(row.name) && !isServiceHealthy(row),
  );
}

/** Throws if another host has the project's newest data, even if that host does not respond. */
export function assertDataIsHere(node: NodeApi, storage: Storage): void {
  const holder = node.leaseHolders().get(storageLease(node.env, storage.id))?.host;
  const host =
    node.hosts().find(({ id }) => id === holder) ?? newestReport(reportsOn(node, storage))?.host;
  if (host === undefined || host.id === node.self.host) return;
  const { name } = storage;
  const todo = `run \`trellis project move ${name} ${selfHost(node).name}\`, or move it out with \`trellis eject ${name} DIRECTORY\``;
  if (host.liveness === 'alive') refuse(`${name} runs on another host now: ${host.name}`, todo);
  refuse(
    `the newest data of ${name} is on ${host.name}, which does not respond and may still run the project`,
    `start the daemon on ${host.name}, or see \`trellis status\` if that host is lost; then ${todo}`,
  );
}
