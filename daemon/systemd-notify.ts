/** Reports readiness to systemd. Node cannot write to a Unix datagram socket, so systemd's own tool sends the message. */
import { execFile } from 'node:child_process';
import type { Log } from './ports.ts';

/** Returns the function that reports readiness. Removes NOTIFY_SOCKET from `env`, so that other child processes do not use it. */
export function readinessNotifier(env: NodeJS.ProcessEnv, log: Log): () => void {
  const unitEnv = { ...env };
  delete env['NOTIFY_SOCKET'];
  return () => {
    if (unitEnv['NOTIFY_SOCKET'] === undefined) return;
    execFile('systemd-notify', ['--ready'], { env: unitEnv }, (error) => {
      if (error !== null) log.error('daemon.notify-failed', { reason: error.message });
    });
  };
}
