/** Reads the cluster's state from the local node. */

/** The configuration, hosts, facts and events of one environment. */
export type { NodeApi } from '../node-api.ts';
/** Lists the environment's hosts, including offline ones. */
export { envMembers } from '../exclusive/members.ts';
/** Returns this host. */
export { selfHost } from '../member/self.ts';
/** Finds a host by its name or ID, or throws. */
export { findHost } from '../operations/find-host.ts';
/** Returns the names of hosts by their IDs. */
export { hostNames } from '../member/host-names.ts';
/** Returns what a host reports about itself. */
export { hostFactOf } from '../health/state/host-rows.ts';
/** Lists the alerts that the hosts have raised. */
export { alertsOfAll } from '../health/alerts/alert.ts';
/** Returns the next time of a cron schedule. */
export { nextRunMs } from '../exclusive/jobs/due-run.ts';
/** Whether a name is that of a Compose project. */
export { isComposeProject } from '../../crdt/projects/project.ts';
/** Returns what a project owns, and which projects use it. */
export { projectOf } from '../../crdt/projects/project.ts';
/** Returns the writes that record which stored variables take the place of an `env_file`. */
export { envFilePuts } from '../operations/projects/project-settings.ts';
/** Whether the environment's feature level lets projects store settings. */
export { storesSettings } from '../operations/projects/project-settings.ts';
/** Finds a project by the name that a user typed, or throws. */
export { findProject } from '../operations/projects/find-project.ts';
