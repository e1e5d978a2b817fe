/**
 * Reads NFS and CIFS volumes from the `driver_opts` of a top-level volume. Docker's local volume driver mounts them on
 * the service's host.
 */
import { hasPassword, networkVolumeProblem, secretOptions } from '../containers/network-volume.ts';
import type { NetworkVolume } from '../containers/network-volume.ts';
import type { ProjectFiles } from './project-files.ts';

export type NetworkShare = Pick<NetworkVolume, 'type' | 'device' | 'options'>;

/**
 * Validates a network share. Mount options that contain a password are stored like a secret, so they never appear in a
 * plan, export or history.
 */
export function readNetworkShare(
  share: NetworkShare,
  files: Pick<ProjectFiles, 'packText'>,
): NetworkShare | { readonly problem: string } {
  const problem = networkVolumeProblem(share);
  if (problem !== null) return { problem };
  if (!hasPassword(share.options)) return share;
  const packed = files.packText(share.options, { mode: 0o400 });
  return 'hash' in packed
    ? { ...share, options: secretOptions(packed.hash) }
    : { problem: `o ${packed.refusal}` };
}
