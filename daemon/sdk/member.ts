/** This host as a running member. */
export { defaultConfig } from '../base/config.ts';
export { stopContainers } from '../exclusive/stop-containers.ts';
export type { LocalMember } from '../member/local-member.ts';
export { natAddresses } from '../member/peer-addresses.ts';
export { declaredListeners } from '../plan/listeners.ts';
export { withheldOn } from '../plan/withheld.ts';
export { withReconcile } from '../process/reconcile/reconciler.ts';
export { cliProgram, runningBuild } from '../base/running-build.ts';
