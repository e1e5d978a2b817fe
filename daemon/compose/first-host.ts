/** Chooses the first host of a new project, and determines whether the project can move later. */
import { ClusterError } from '../errors.ts';
import type { ProjectGround } from '../operations/projects/project-answers.ts';

type ClusterInfo = Pick<ProjectGround, 'hosts'>;

interface StartRequirements {
  /** The project's role, or null if a new role will be created for all hosts. */
  readonly role: string | null;
  /**
   * The host resources that the project needs exclusively: ports such as '8123/tcp', and host-network images (see
   * `imageClaim`).
   */
  readonly ports: readonly string[];
  /** Whether the project uses paths or devices of the host where it is applied. */
  readonly isBound: boolean;
}

interface Found {
  /**
   * The chosen host, or null to let the planner decide, for example because an offline host may have the project's
   * files.
   */
  readonly host: string | null;
  readonly notes: readonly string[];
}

/**
 * Chooses the host on which a new project starts: the local host if it is eligible and the project's ports are free
 * there. A host with data from an earlier project of the same name takes priority; if there are several, the user must
 * choose.
 */
export function firstHost(
  { hosts }: ClusterInfo,
  { role, ports, isBound }: StartRequirements,
): Found {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const full = able.filter(({ hasFiles }) => hasFiles).map(({ name }) => name);
  if (full.length > 1)
    throw new ClusterError('CONFLICT', {
      reason: `${full.join(' and ')} have files from an earlier project with this name`,
      todo: "choose which host's files to use with `--init-on HOST`",
    });
  const [found] = full;
  if (found !== undefined || able.some(({ isAlive }) => !isAlive))
    return { host: found ?? null, notes: [] };
  const self = able.find(({ isSelf }) => isSelf);
  const voter = able.find(
    ({ isSoleVoter, leaseFault }) => isSoleVoter === true && leaseFault === null,
  );
  // In a two-host cluster only one host votes on leases, so a project on the other host would stop if either failed.
  // Leave the choice to the planner, which prefers the voting host and knows whether the project fits there.
  if (voter !== undefined && voter !== self && !isBound) return { host: null, notes: [] };
  const takenOn = ({ ports: taken = [] }: ClusterInfo['hosts'][number]): string | undefined =>
    ports.find((port) => taken.includes(port));
  const taken = self === undefined ? undefined : takenOn(self);
  const other = able.find((host) => takenOn(host) === undefined);
  if (self === undefined || taken === undefined || isBound || other === undefined)
    return { host: self?.name ?? null, notes: [] };
  const why = taken.startsWith('host/')
    ? `another service runs the same image with host networking on ${self.name}`
    : `port ${taken} of ${self.name} belongs to another service`;
  return { host: other.name, notes: [`the project starts on ${other.name}: ${why}`] };
}

/** Explains why a project cannot fail over, or returns null if it can move with its data. */
export function noFailoverReason({ hosts }: ClusterInfo, role: string | null): string | null {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const [first] = able;
  if (first === undefined || able.some(({ leaseFault }) => leaseFault === null)) return null;
  return `the project cannot fail over to another host: no host can hold leases (${first.name}: ${first.leaseFault})`;
}
