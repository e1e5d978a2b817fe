/** Pins a project to one host if it uses that host's directories or devices. */
import { listed } from '../../crdt/listed.ts';
import type { ProjectGround } from '../answers/project.ts';
import type { Desired } from './file-input.ts';
import { refuse } from '../base/errors.ts';

/** The maximum number of a project's host paths whose existence is checked on other hosts. */
const partsMax = 64;

export interface Bound {
  readonly name: string;
  /** The host directories and devices that the project uses, such as '/mnt/photos'. */
  readonly parts: readonly string[];
  /** The project's role, or null if a new role will be created for all hosts. */
  readonly role: string | null;
  /** The host that the user requested, or null. */
  readonly said: string | null;
  /** The project as it was last applied. */
  readonly applied: Desired;
  /** The host directories that the project mounts and that do not exist on this host. */
  readonly missing: readonly string[];
  readonly isFromGit?: boolean;
}

export interface BoundHost {
  readonly host: string;
  readonly notes: readonly string[];
  /** The directories that `apply` should create on this host, as Docker would. */
  readonly toMake: readonly string[];
}

type ClusterInfo = Pick<ProjectGround, 'hosts'> & Partial<Pick<ProjectGround, 'project'>>;
type Host = ProjectGround['hosts'][number];

/**
 * Lists the project's host directories and devices whose existence must be checked on other hosts before choosing the
 * host to pin it to. Empty if the choice is already clear.
 */
export function pathsToCheck(
  { hosts }: ClusterInfo,
  { name, parts, said, applied, missing }: Omit<Bound, 'role'>,
): readonly string[] {
  const [pinned] = hostsIn(applied.storage?.[name]?.['placement']);
  const host = said ?? pinned;
  const isHere = hosts.find((one) => one.name === host)?.isSelf === true;
  const isKept = pinned === undefined || (host === pinned && missing.length === 0);
  if (host === undefined || (isHere && isKept)) return [];
  return parts.filter((part) => part.startsWith('/')).slice(0, partsMax);
}

/**
 * Chooses the host to pin a project to, or returns null if it can run anywhere. Throws if that host lacks the role or
 * the paths that the project uses.
 */
export function choosePinnedHost(info: ClusterInfo, bound: Bound): BoundHost | null {
  const { name, parts, role, said, applied, missing, isFromGit } = bound;
  const { hosts } = info;
  if (parts.length === 0) return null;
  const [pinned] = hostsIn(applied.storage?.[name]?.['placement']);
  const stranded = said === null ? strandedOn(info, pinned) : null;
  const self = hosts.find(({ isSelf }) => isSelf)?.name;
  const host = said ?? (stranded === null ? pinned : info.project?.runsOn) ?? self;
  const found = hosts.find((one) => one.name === host);
  const used = parts.join(' and ');
  if (host === undefined)
    refuse(
      `project ${name} uses ${used} of a host, but this host is in another environment`,
      isFromGit ? 'deploy it from a host of its environment' : 'choose one with `--init-on HOST`',
    );
  if (found !== undefined && role !== null && !found.roles.includes(role))
    refuse(
      `project ${name} uses ${used} on ${host}, which does not have role ${role}`,
      `add the role with \`trellis role add ${role} --host ${host}\`${isFromGit ? '' : `, or use \`--init-on HOST\` to choose another host that has ${used}`}`,
    );
  const isThere = applied.storage?.[name] !== undefined;
  if (found !== undefined && isThere && said !== null && host !== pinned)
    refuseMove(found, name, used, info.project?.runsOn ?? pinned);
  const stays =
    stranded === null
      ? []
      : [`${name} stays on ${host}: ${stranded.name} does not have ${missingPathsOf(stranded)}`];
  if (found?.isSelf !== true)
    return { host, notes: [...stays, ...missingPathNotes(hosts, found, bound)], toMake: [] };
  // Do not recreate a directory that an earlier apply used, because its disk may just be unmounted.
  const known = pathsIn(applied);
  const gone = missing.filter((path) => known.has(path));
  const toMake = missing.filter((path) => !known.has(path));
  return {
    host,
    notes: [
      ...stays,
      ...(toMake.length === 0
        ? []
        : [
            `${isFromGit ? 'create' : '`apply` creates'} ${listed(toMake, toMake.length)} on ${host} (currently missing)`,
          ]),
      ...gone.map((path) => `${path} no longer exists on ${host}: check that its disk is mounted`),
    ],
    toMake,
  };
}

/**
 * Detects a project that is pinned to a host that lacks its paths while it still runs on a host that has them all.
 * Returns the pinned host in that case, and otherwise null.
 */
function strandedOn({ hosts, project }: ClusterInfo, pinned: string | undefined): Host | null {
  const bound = hosts.find(({ name }) => name === pinned);
  const home = hosts.find(({ name }) => name === project?.runsOn);
  if (bound === undefined || home === undefined || missingPathsOf(bound) === '') return null;
  return home.lacks?.length === 0 ? bound : null;
}

/**
 * Rejects moving an existing project to a host that is offline or lacks its paths. The project would keep running where
 * it is and wait forever for the new host.
 */
function refuseMove(host: Host, name: string, used: string, home = 'its current host'): void {
  const lacked = missingPathsOf(host);
  if (host.isAlive && lacked === '') return;
  const reason = host.isAlive
    ? `${host.name} does not have ${lacked}, which project ${name} uses`
    : `project ${name} uses ${used}, which cannot be checked because ${host.name} is not responding`;
  const todo = `omit \`--init-on\` so that it stays on ${home}, or choose a host that has ${used}`;
  refuse(reason, todo);
}

/** Returns a warning if the project is to be pinned to a remote host that lacks paths it uses. */
function missingPathNotes(
  hosts: readonly Host[],
  host: Host | undefined,
  { name, role, isFromGit }: Bound,
): readonly string[] {
  if (host === undefined || missingPathsOf(host) === '') return [];
  const mayRun = ({ roles }: Host): boolean => role === null || roles.includes(role);
  const other = hosts.find((one) => one.lacks?.length === 0 && mayRun(one));
  const way =
    other === undefined || isFromGit
      ? ''
      : `; run \`trellis apply --init-on ${other.name}\` to use ${other.name}, which has all required paths`;
  return [
    `${host.name} does not have ${missingPathsOf(host)}, so ${name} cannot start there yet${way}`,
  ];
}

/** Lists the paths that a host lacks. Returns '' if it has all of them or did not report. */
function missingPathsOf({ lacks = [] }: Host): string {
  return lacks.join(' and ');
}

function pathsIn({ services = {} }: Desired): ReadonlySet<string> {
  const texts = Object.values(services).flatMap(({ hostPaths }) => Object.values(hostPaths ?? {}));
  return new Set(texts.map((text) => String(text).split(':')[0] ?? ''));
}

/**
 * Pins a project's storage to a host in its desired-state JSON. Storage that is not marked `exclusive` never moves
 * anyway, so it is left unchanged.
 */
export function pinToHost(text: string, name: string, host: string): string {
  const desired = JSON.parse(text) as Desired;
  const storage = desired.storage?.[name];
  if (storage?.['exclusive'] !== true) return text;
  const placed = { ...storage, placement: { policy: 'pinned', hosts: [host] } };
  return JSON.stringify({ ...desired, storage: { ...desired.storage, [name]: placed } }, null, 1);
}

function hostsIn(placement: unknown): readonly string[] {
  const { policy, hosts } = (placement ?? {}) as Readonly<Record<string, unknown>>;
  return policy === 'pinned' && Array.isArray(hosts) ? hosts.map(String) : [];
}
