/** Resolves what a user typed to one lease: its full name, 'service db', 'service/db' or just 'db'. */
import { z } from 'zod';
import { ClusterError, invalid } from '../../errors.ts';
import { leaseLimits } from '../../lease/model.ts';
import type { LeaseSubject, LeaseWorld } from './lease-view.ts';
import type { leaseCommands } from '../../cli/commands/leases.ts';
import type { ParamsOf } from '../handle.ts';
import { onlyMatch } from '../only-match.ts';

const wordsMax = 4;

/** A lease name, either as one string or as separate command-line arguments. */
const leaseNameParam = z
  .union([
    z.string().min(1).max(leaseLimits.nameCharsMax),
    z.array(z.string().min(1).max(leaseLimits.nameCharsMax)).min(1).max(wordsMax),
  ])
  .transform((given) => (typeof given === 'string' ? given : given.join(' ')).trim());

export const leaseParams = { name: leaseNameParam };

export type LeaseParams<Name extends keyof typeof leaseCommands> = ParamsOf<
  (typeof leaseCommands)[Name],
  typeof leaseParams
>;

/** Finds a lease by name. Throws LEASE_UNKNOWN, AMBIGUOUS, or INVALID for a service or storage that has no lease. */
export function findLease(world: LeaseWorld, text: string): LeaseSubject {
  const exact = world.subjects.find(({ name }) => name === text);
  if (exact !== undefined) return exact;
  const found = world.subjects.filter((subject) =>
    namesOf(subject).includes(text.replace('/', ' ')),
  );
  const wanted = { kind: 'lease', name: text, list: 'trellis lease ls' };
  if (found.length > 0) return onlyMatch(found, ({ title }) => title, wanted);
  const service = text.replace(/^service[ /]/, '');
  if (world.view.services.has(service))
    throw invalid(`service ${service} is not exclusive, so it has no lease`);
  const storage = text.replace(/^storage[ /]/, '');
  if (world.view.storage.has(storage))
    throw invalid(`storage ${storage} is not exclusive, so it has no lease and cannot be moved`);
  throw new ClusterError('LEASE_UNKNOWN', { name: text });
}

/**
 * Returns the names by which a user can refer to a lease, such as 'service db' and 'db'. A storage's lease also goes by
 * the names of the services that use it, and the lease of the planning host by 'planner'.
 */
function namesOf({ title, name, services }: LeaseSubject): string[] {
  const short = title.slice(title.indexOf(' ') + 1);
  const kind = name.slice(0, name.indexOf('/'));
  return [
    title,
    short,
    ...services.flatMap((service) => [service, `service ${service}`]),
    ...(kind === 'planner' ? ['planner'] : []),
  ];
}
