/** Formats the progress of an invited host for users. Keep the imports light, because the CLI loads this file too. */
import type { InvitedHost } from './invite-answers.ts';

export function formatInviteProgress({ host, address, step, reason, todo }: InvitedHost): string {
  const from = host === null ? address : address === '' ? host : `${host} (${address})`;
  switch (step) {
    case 'asked':
      return `${from} requested the installer`;
    case 'checked':
      return `${from} has a valid code and is installing Trellis`;
    case 'refused':
      return `${from} could not join: ${reason ?? 'reason unknown'}; ${todo ?? 'try again'}`;
    case 'joined':
      return `${from} joined the cluster and is starting up`;
    case 'ready':
      return `${from} is ready`;
  }
}
