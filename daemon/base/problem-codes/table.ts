/**
 * The table of all problems that Trellis reports. To add one, add its entry to a group, raise it with `problemOf` or
 * from a plugin's check, and run `npm run generate`. Codes are released, because acknowledgements and scripts use them.
 */
import type { ProblemKind } from './problem-kind.ts';
import { servicesAndLeases, deployments } from './services.ts';
import { storage, backups } from './storage.ts';
import { hosts } from './hosts.ts';
import { networkAndMonitoring, secretsAndAccess } from './network.ts';

/** By the headings of the manual's page. */
export const problemGroups = {
  'Services and leases': servicesAndLeases,
  Deployments: deployments,
  Storage: storage,
  Backups: backups,
  Hosts: hosts,
  'Network and monitoring': networkAndMonitoring,
  'Secrets and access': secretsAndAccess,
};

export const problemTable = {
  ...servicesAndLeases,
  ...deployments,
  ...storage,
  ...backups,
  ...hosts,
  ...networkAndMonitoring,
  ...secretsAndAccess,
};

export type ProblemCode = keyof typeof problemTable;

const kinds: ReadonlyMap<string, ProblemKind> = new Map(Object.entries(problemTable));

/** Returns the entry of a code. It is empty for a code that only a newer release knows. */
export function kindOfProblem(code: string): Partial<ProblemKind> {
  return kinds.get(code) ?? {};
}
