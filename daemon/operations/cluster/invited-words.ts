/** Formats the progress of an invited host for users. Keep the imports light, because the CLI loads this file too. */
import type { InvitedHost } from './invite-answers.ts';

export function invitedWords({ host, address, step, reason, todo }: InvitedHost): string {
  const from = host === null ? address : address === '' ? host : `${host} (${address})`;
  switch (step) {
    case 'asked':
      return `${from} has asked for the installer`;
    case 'checked':
      return `${from} has a good code and is being installed`;
    case 'refused':
      return `${from} did not get in: ${reason ?? 'nobody knows why'}; ${todo ?? 'try again'}`;
    case 'joined':
      return `${from} is a member and gets ready`;
    case 'ready':
      return `${from} is ready`;
  }
}
