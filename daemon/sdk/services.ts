/** The state of hosts, services and instances. */
export { activeRollouts } from '../health/services/rollout-progress.ts';
export { isServiceHealthy } from '../answers/health-classes.ts';
export { isExclusive, serviceStatuses } from '../health/services/service-rows.ts';
export { serviceStates } from '../health/services/service-states.ts';
export type { ServiceStatus } from '../health/services/service-status.ts';
export { hostFactOf, hostState, instanceRows, instancesOf } from '../health/state/host-rows.ts';
export {
  isInstanceReady,
  liveInstances,
  type LiveInstance,
} from '../health/state/live-instances.ts';
export {
  formatRemaining,
  isHeldUp,
  remainingInstances,
} from '../health/state/remaining-instances.ts';
export { withImagePorts } from '../operations/images/image-config.ts';
export {
  findService,
  serviceName,
  serviceNamed,
  servicesOfProject,
} from '../operations/services/named-service.ts';
export { BuildLog } from '../operations/deployments/build-log.ts';
export { confirmCommand, logCommand, restoreAdvice } from '../answers/deployment.ts';
export {
  crashingServices,
  deploymentsOf,
  hasAutomation,
  heldDeployment,
  isAutomation,
  lastApplied,
  openDeployment,
  rollbackCommand,
  titleOf,
} from '../operations/deployments/deployments.ts';
