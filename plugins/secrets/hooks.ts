/** Stores secrets during `apply`, and reports hosts that cannot get theirs. */
import { firstOf } from '../../crdt/listed.ts';
import { objectRefs } from '../../daemon/health/problem.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { prepareApply } from './operations/apply.ts';
import { hostStatuses, isOnline, vaultState } from './vault/status.ts';

const holdMs = 10_000;

export default defineHooks({
  prepareApply,
  checks: [
    {
      code: 'vault-closed',
      severity: 'warn',
      holdMs,
      find: (node) => {
        const statuses = hostStatuses(node);
        if (vaultState(statuses) !== 'closed') return [];
        const waiting = statuses.filter(
          ({ host, missing }) => isOnline(host) && missing.length > 0,
        );
        const names = [...new Set(waiting.flatMap(({ missing }) => missing))].toSorted();
        const effect =
          names.length === 0
            ? 'no host can get a secret that it does not have yet'
            : `services are waiting for ${firstOf(names)}`;
        return [
          {
            subject: 'vault',
            severity: names.length === 0 ? 'warn' : 'alarm',
            text: `the vault is closed because its hosts have rebooted: ${effect}`,
            todo: 'run `trellis login` on any host',
          },
        ];
      },
    },
    {
      code: 'secret-missing',
      severity: 'warn',
      holdMs,
      find: (node) => {
        const statuses = hostStatuses(node);
        const state = vaultState(statuses);
        const vault = statuses.filter(({ isVault }) => isVault);
        return statuses
          .filter(({ host, missing }) => state !== 'closed' && isOnline(host) && missing.length > 0)
          .map(({ host, missing, reason }) => {
            const lost = missing.find((name) =>
              vault.every(({ lacking }) => lacking.includes(name)),
            );
            const isLost = lost !== undefined && reason === undefined && state !== 'offline';
            const cause = isLost
              ? `no vault host has the value of ${lost}`
              : 'no vault host has sent them';
            return {
              subject: `secrets on ${host.name}`,
              objects: objectRefs('host', [host]),
              text: `${host.name} is waiting for secrets (${firstOf(missing)}): ${reason ?? cause}`,
              todo: isLost ? `run \`trellis secret put ${lost}\`` : 'run `trellis secret vault`',
            };
          });
      },
    },
  ],
});
