/** Adds the servers' settings, and reports those that cannot work as intended. */
import type { NetworkServerRow } from './commands.ts';
import { serverSettings } from './settings.ts';
import { serverRows } from './status.ts';
import { defineHooks, type Symptom } from '../../daemon/sdk/hooks.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';

export default defineHooks({
  settings: serverSettings,
  checks: [
    {
      code: 'server-settings',
      find: (node) => serverRows(node).flatMap((row) => problemOf(node, row) ?? []),
    },
  ],
});

function problemOf(
  node: NodeApi,
  { kind, role, hosts, upstream }: NetworkServerRow,
): Symptom | null {
  const problem = (text: string, command: string): Symptom => ({
    subject: `${kind} server`,
    text,
    todo: `run \`trellis ${command}\``,
  });
  if (role === null) return null;
  if (hosts.length === 0)
    return problem(
      `no host runs the ${kind} server, because none has the role ${role}`,
      `role add ${role} --host HOST`,
    );
  if (kind === 'mail' && upstream.length === 0)
    return problem(
      'the mail relay delivers nothing, because it has no upstream server',
      'env set mail.upstream HOST',
    );
  if (kind === 'dns' && node.envView().firewall?.policy === 'off')
    return problem(
      'the DNS server answers anyone who can reach it, because the firewall is off',
      'env set firewall own',
    );
  return null;
}
