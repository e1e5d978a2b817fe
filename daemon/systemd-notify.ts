/** Reports readiness to systemd. Node cannot write to a Unix datagram socket, so systemd's own tool sends the message. */
import type { Log } from './ports.ts';
import { programOutput } from '../plugins/shared/start-program.ts';

/** Returns the function that reports readiness. Removes NOTIFY_SOCKET from `env`, so that other child processes do not use it. */
export function readinessNotifier(env: NodeJS.ProcessEnv, log: Log): () => void {
  const unitEnv = { ...env };
  delete env['NOTIFY_SOCKET'];
  return () => {
    if (unitEnv['NOTIFY_SOCKET'] === undefined) return;
    void programOutput('systemd-notify', ['--ready'], { env: unitEnv }).then(({ code, stderr }) => {
      if (code !== 0) log.error('daemon.notify-failed', { reason: stderr || `exit code ${code}` });
    });
  };
}
