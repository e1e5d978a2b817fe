/** Formats the progress of an invited host for users. Keep the imports light, because the CLI loads this file too. */
import type { InvitedHost } from '../../answers/invite.ts';

export function formatInviteProgress({ host, address, step, reason, todo }: InvitedHost): string {
  const from = host === null ? address : address === '' ? host : `${host} (${address})`;
  const steps: Readonly<Record<InvitedHost['step'], string>> = {
    asked: 'requested the installer',
    checked: 'has a valid code and is installing Trellis',
    refused: `could not join: ${reason ?? 'reason unknown'}; ${todo ?? 'try again'}`,
    joined: 'joined the cluster and is starting up',
    ready: 'is ready',
  };
  return `${from} ${steps[step]}`;
}
