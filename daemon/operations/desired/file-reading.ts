/**
 * Parses a desired state file, either in the daemon or in a worker thread. This file must not import the rest of the
 * daemon.
 */
import {
  parseDesiredFile,
  type DesiredFile,
  type ExistingServices,
} from '../../../crdt/file/desired-file.ts';
import type { FileError, FileNode } from '../../../crdt/file/file-tree.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { ClusterError } from '../../base/errors.ts';
import { namesIn } from '../../plan/files/liquid.ts';
import { isTimeZone } from '../../base/time-zones.ts';

export interface OwnPorts {
  readonly name: string;
  readonly roles: readonly string[];
  readonly ports: readonly number[];
  /** The entry of `ports` on which the API listens. */
  readonly apiPort?: number | undefined;
}

export const sshPort = 22;

/** Names of the hosts that prevent a service from publishing port 22. */
export interface SshHosts {
  readonly listening: readonly string[];
  /** Hosts that are unreachable or run a release that does not report its SSH ports. */
  readonly unknown: readonly string[];
}

const namedMax = 5;

/** The parser's input. It must be plain data, because it is copied to the worker thread. */
export interface Reading {
  readonly text: string | FileNode;
  readonly fileName: string;
  /** The environment's existing services and storage, which the file may refer to. */
  readonly existing: Omit<ExistingServices, 'portOwner' | 'isTimeZone' | 'hasRole' | 'namesIn'>;
  readonly ownPorts: readonly OwnPorts[];
  /** The hosts' SSH status. If omitted, the hosts were not queried and port 22 is rejected. */
  readonly ssh?: SshHosts;
}

/** The parser's result. `tooLarge` holds the details for EDIT_TOO_LARGE, computed from the new services only. */
export type ReadResult =
  | { readonly ok: DesiredFile }
  | { readonly errors: FileError[] }
  | { readonly tooLarge: ClusterError['details'] };

export function readHere({ text, fileName, existing, ownPorts, ssh }: Reading): ReadResult {
  return parseDesiredFile(text, fileName, {
    ...existing,
    portOwner: (port, role) =>
      port === sshPort ? sshOwner(ssh) : ownerAmong(ownPorts, port, role),
    isTimeZone,
    hasRole: (name) =>
      existing.roles?.has(name) === true || ownPorts.some(({ roles }) => roles.includes(name)),
    namesIn,
  });
}

/** Checks whether Trellis itself uses the port on a host with the role, or on any host if no host has the role. */
function ownerAmong(hosts: readonly OwnPorts[], port: number, role: string): string | null {
  const own = hosts.filter(({ roles }) => roles.includes(role));
  const owners = (own.length > 0 ? own : hosts).filter(({ ports }) => ports.includes(port));
  if (owners.length === 0) return null;
  const names = owners.map(({ name }) => name);
  const words = `Trellis itself on ${firstOf(names, namedMax)}; choose a different port`;
  if (!owners.every(({ apiPort }) => apiPort === port)) return words;
  return `${words}, or move the API on every host: add \`--api 0.0.0.0:PORT\` to TRELLIS_DAEMON_FLAGS in /etc/trellis/daemon.env and run \`systemctl restart trellis\``;
}

function sshOwner(ssh: SshHosts | undefined): string | null {
  if (ssh === undefined) return 'SSH; choose a different port';
  const other = 'publish a different port, such as 2222:22';
  if (ssh.listening.length > 0)
    return `SSH on ${firstOf(ssh.listening, namedMax)}; ${other}, or change the SSH port there: set \`Port\` in /etc/ssh/sshd_config (and in ssh.socket, if that is enabled) and restart SSH`;
  if (ssh.unknown.length === 0) return null;
  return `SSH by default, and ${firstOf(ssh.unknown, namedMax)} did not confirm that SSH uses another port; ${other}, or apply again when all hosts are online and run this release`;
}
