/** Recommends what to do about a problem that keeps a standby from starting the services of a lease. */
import type { NodeApi } from '../../node-api.ts';
import { instanceRows } from '../state/host-rows.ts';
import { startFailureOf } from './start-failures.ts';

/** `code` is that of the reason which the host reports. Returns null if no action is needed or known. */
export function standbyRemedy(
  node: NodeApi,
  standby: { readonly host: string; readonly services: readonly string[] },
  code: string,
): string | null {
  const { host, services } = standby;
  switch (code) {
    case 'engine':
      return `run \`systemctl restart docker\` on ${host}`;
    case 'port-taken':
      return `stop the container or program that uses the port on ${host}`;
    case 'disk-full':
      return `free up space on that disk of ${host}; \`docker system df\` shows what Docker uses`;
    case 'missing-device':
      return `attach the device to ${host}, or remove it from the service's file`;
    case 'host-path':
      return `mount or restore it on ${host}; if the change is intended, run \`trellis host accept-paths ${host}\``;
    case 'secrets':
      return `run \`trellis secret vault\` to see why ${host} lacks them`;
    case 'create-failed':
      for (const row of instanceRows(node, {})) {
        const failure = row.host === host && services.includes(row.service) && startFailureOf(row);
        if (failure) return failure.todo({ ...row, isStopped: false });
      }
      return null;
    default:
      return null;
  }
}
