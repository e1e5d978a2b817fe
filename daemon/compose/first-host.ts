/** Where a new project begins, and whether it stays there. */
import { ClusterError } from '../errors.ts';
import type { ProjectGround } from '../operations/projects/project-answers.ts';

type Ground = Pick<ProjectGround, 'hosts'>;

interface Beginning {
  /** Null: one is made, and every host has it. */
  readonly role: string | null;
  /** Ports that it needs on its host alone: '8123/tcp'; and images in the network of the host, see `imageClaim`. */
  readonly ports: readonly string[];
  /** The project uses something of the host where it is brought. */
  readonly isBound: boolean;
}

interface Found {
  /** Null: the cluster decides, for example because a host is off that may have files of it. */
  readonly host: string | null;
  readonly notes: readonly string[];
}

/**
 * A new project begins where somebody brings it, if it may be there and its ports are free. Where data of an earlier one of that name is
 * left, it begins with that, and of several a person says which.
 */
export function firstHost({ hosts }: Ground, { role, ports, isBound }: Beginning): Found {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const full = able.filter(({ hasFiles }) => hasFiles).map(({ name }) => name);
  if (full.length > 1)
    throw new ClusterError('CONFLICT', {
      reason: `${full.join(' and ')} have files of an earlier project of this name`,
      todo: 'say whose files count with `--begin-on HOST`',
    });
  const [found] = full;
  if (found !== undefined || able.some(({ isAlive }) => !isAlive))
    return { host: found ?? null, notes: [] };
  const self = able.find(({ isSelf }) => isSelf);
  const voter = able.find(
    ({ isSoleVoter, leaseFault }) => isSoleVoter === true && leaseFault === null,
  );
  // On this host it would need both hosts. The planner prefers the voter, and knows whether the project fits there.
  if (voter !== undefined && voter !== self && !isBound) return { host: null, notes: [] };
  const takenOn = ({ ports: taken = [] }: Ground['hosts'][number]): string | undefined =>
    ports.find((port) => taken.includes(port));
  const taken = self === undefined ? undefined : takenOn(self);
  const other = able.find((host) => takenOn(host) === undefined);
  if (self === undefined || taken === undefined || isBound || other === undefined)
    return { host: self?.name ?? null, notes: [] };
  const why = taken.startsWith('host/')
    ? `another service has the same image in the network of ${self.name}`
    : `port ${taken} of ${self.name} belongs to another service`;
  return { host: other.name, notes: [`it begins on ${other.name}: ${why}`] };
}

/** Null: it moves with its data when its host dies. */
export function whyItStays({ hosts }: Ground, role: string | null): string | null {
  const able = hosts.filter(({ roles }) => role === null || roles.includes(role));
  const [first] = able;
  if (first === undefined || able.some(({ leaseFault }) => leaseFault === null)) return null;
  return `the project stays where it begins and does not move: no host can hold leases (${first.name}: ${first.leaseFault})`;
}
