/** How a file of desired state is read, in the daemon or in a thread of its own. Loads nothing else of the daemon. */
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import type { DesiredFile, ExistingServices } from '../../../crdt/file/desired-file.ts';
import type { FileError } from '../../../crdt/file/file-tree.ts';
import type { ClusterError } from '../../errors.ts';
import { namesIn } from '../../plan/files/liquid.ts';
import { isTimeZone } from '../../time-zones.ts';

/** Ports that Trellis itself has on one host. */
export interface OwnPorts {
  readonly name: string;
  readonly roles: readonly string[];
  readonly ports: readonly number[];
}

/** Plain values: it is copied to the thread. */
export interface Reading {
  readonly text: string;
  readonly fileName: string;
  /** Services and storage of the environment, which the file may refer to. */
  readonly existing: Pick<
    ExistingServices,
    'services' | 'storage' | 'images' | 'siteSettings' | 'values' | 'configFiles' | 'set' | 'sent'
  >;
  readonly ownPorts: readonly OwnPorts[];
}

/** `tooLarge`: details of EDIT_TOO_LARGE, by the new services alone. */
export type ReadResult =
  | { readonly ok: DesiredFile }
  | { readonly errors: FileError[] }
  | { readonly tooLarge: ClusterError['details'] };

export function readHere({ text, fileName, existing, ownPorts }: Reading): ReadResult {
  return parseDesiredFile(text, fileName, {
    ...existing,
    portOwner: ownerAmong(ownPorts),
    isTimeZone,
    namesIn,
  });
}

/** Of hosts with the role; of all while nobody has it. */
function ownerAmong(hosts: readonly OwnPorts[]): (port: number, role: string) => string | null {
  return (port, role) => {
    const own = hosts.filter(({ roles }) => roles.includes(role));
    const host = (own.length > 0 ? own : hosts).find(({ ports }) => ports.includes(port));
    return host === undefined ? null : `Trellis itself on ${host.name}`;
  };
}
