/**
 * Decides which restic repository a name refers to, and which hosts have it. A location does not tell: each host can
 * have its own directory at one path, and a bucket can be emptied and filled again.
 */
import { z } from 'zod';
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { numberOrZero, textOrEmpty, type Parsed } from '../../../crdt/shapes.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { knownFailure } from '../restic/errors.ts';
import type { RepositorySpec } from '../schema/kind.ts';
import { isDirectory } from '../schema/location.ts';

const idOrEmpty = textOrEmpty.transform((text) => (/^[0-9a-f]{16}$/.test(text) ? text : ''));

/** These fields are in the record of a repository's check. */
export const identityShape = z.object({
  /** The ID that the name refers to. Every host keeps a copy. */
  repositoryId: idOrEmpty,
  /** How often `repository init --replace` has changed that ID. */
  generation: numberOrZero,
  /** When a host first found that ID, or an operator chose it. */
  foundMs: numberOrZero,
  /** What this host last found at the location: 'none', 'wrongPassword', 'present', or '' if it has not looked. */
  seen: textOrEmpty,
  /** The ID of a repository that is present, unless this host could not open it. */
  seenId: idOrEmpty,
  /** For a directory, hashes of its file `config` and of the names of its snapshots. */
  configHash: numberOrZero,
  snapshotsHash: numberOrZero,
});

export type IdentityRecord = Parsed<typeof identityShape>;

type Report = IdentityRecord & {
  readonly host: HostView;
  readonly canCheck: boolean;
};

export interface Identity {
  /** `repositoryId` is '' until a host has opened the repository. */
  readonly chosen: Pick<IdentityRecord, 'repositoryId' | 'generation' | 'foundMs'>;
  /** Whether there has been a repository, even if its ID is unknown. */
  readonly hasExisted: boolean;
  readonly reports: readonly Report[];
  /** The hosts that have the repository. Offline ones count only for a directory. */
  readonly holders: readonly Report[];
  /** The hosts that are known to find no repository or another one. */
  readonly lacking: readonly Report[];
}

const isAlive = ({ host }: Report): boolean => host.liveness === 'alive';

export function hostNames(reports: readonly { readonly host: HostView }[]): string {
  return listed(reports.map(({ host }) => host.name).toSorted());
}

/** The latest replacement counts, and otherwise the repository that was found first. */
export function identityFrom(
  repository: RepositorySpec,
  reports: readonly Report[],
  wasUsed: () => boolean,
): Identity {
  const [first] = reports
    .filter((one) => one.repositoryId !== '')
    .toSorted(
      (a, b) =>
        b.generation - a.generation ||
        a.foundMs - b.foundMs ||
        a.repositoryId.localeCompare(b.repositoryId),
    );
  const { repositoryId = '', generation = 0, foundMs = 0 } = first ?? {};
  const isLocal = isDirectory(repository);
  const known = reports.filter((one) => one.seen !== '' && (isLocal || isAlive(one)));
  const holders = known.filter(({ seenId }) => seenId !== '' && seenId === repositoryId);
  const bad = known.filter(
    ({ seen, seenId }) =>
      seen === 'none' ||
      (seenId !== '' && seenId !== repositoryId) ||
      (seen === 'wrongPassword' && holders.length > 0),
  );
  // What one host finds on a server holds for the others, unless one of them finds the repository.
  const lacking = !isLocal && holders.length === 0 && bad.length > 0 ? reports : bad;
  const hasExisted =
    first !== undefined || wasUsed() || (isLocal && reports.some(({ canCheck }) => canCheck));
  return { chosen: { repositoryId, generation, foundMs }, hasExisted, reports, holders, lacking };
}

export function lacks({ lacking }: Identity, host: HostView['id']): boolean {
  return lacking.some((one) => one.host.id === host);
}

/** Sorts the hosts that lack the repository to the end. */
export function lackingLast(identity: Identity, hosts: readonly HostView[]): readonly HostView[] {
  return hosts.toSorted((a, b) => Number(lacks(identity, a.id)) - Number(lacks(identity, b.id)));
}

function replicaAdvice({ name, role }: Storage, host: HostView): string {
  const command = host.roles.includes(role)
    ? `trellis lease switch ${name} --to ${host.name}`
    : `trellis role add ${role} --host ${host.name}`;
  return `give ${host.name} a copy with \`${command}\``;
}

/** Explains why `hosts` cannot use a repository. It advises creating one only if there has never been one. */
export function unavailable(
  repository: RepositorySpec,
  { chosen, hasExisted, holders, lacking }: Identity,
  hosts: readonly HostView[],
  storage?: Storage,
): ClusterError {
  const { name, url } = repository;
  const isLocal = isDirectory(repository);
  if (!hasExisted) return knownFailure(repository, isLocal ? 'unmounted' : 'missing');
  const online = holders.filter(isAlive);
  // After the problem `unmounted`, the next host is asked.
  const error = (reason: string, todo: string): ClusterError =>
    new ClusterError('CONFLICT', {
      reason,
      todo,
      problem: 'unmounted',
      isElsewhere: online.length > 0,
    });
  const names = listed(hosts.map((host) => host.name));
  if (isLocal && online.length > 0) {
    const { host } = online[0]!;
    const replica = storage?.driver === 'sync' ? `${replicaAdvice(storage, host)}, or ` : '';
    return error(
      `repository ${name} is on ${hostNames(online)}, but not on ${names}`,
      `${replica}move or mount that same directory to ${url} on ${hosts[0]?.name}`,
    );
  }
  if (isLocal && holders.length > 0)
    return error(
      `repository ${name} is only on ${hostNames(holders)}, which ${holders.length > 1 ? 'are' : 'is'} offline`,
      `start ${hostNames(holders)}, or mount the repository at ${url} on another host`,
    );
  const other = lacking.find((one) => one.seenId !== '' && isAlive(one));
  const replace = `\`trellis repository init ${name} --replace\``;
  if (other !== undefined)
    return error(
      `${other.host.name} finds another repository at ${url} (ID ${other.seenId.slice(0, 8)}) than repository ${name} (ID ${chosen.repositoryId.slice(0, 8)})`,
      `put the original back or, to use the other one from now on, run ${replace}`,
    );
  return error(
    `repository ${name} is missing from ${url}`,
    `${isLocal ? 'mount it, or start the host that has it' : 'check the server'}; only if its backups are lost, start over with ${replace}`,
  );
}
