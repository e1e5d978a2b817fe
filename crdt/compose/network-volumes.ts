/** NFS and CIFS volumes: `driver_opts` of a top-level volume, which Docker's local volume driver mounts on the service's host. */
import { hasPassword, networkVolumeProblem, secretOptions } from '../containers/network-volume.ts';
import type { NetworkVolume } from '../containers/network-volume.ts';
import type { ProjectFiles } from './project-files.ts';

export type NetworkShare = Pick<NetworkVolume, 'type' | 'device' | 'options'>;

/** Options with a password are packed like a secret, so that they appear in no plan, export or history. */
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
