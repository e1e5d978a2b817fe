/** Collects the values for a backup of the cluster. */
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { ClusterError } from '../../../daemon/errors.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import type { Vault } from '../service.ts';
import type { Memory } from './memory.ts';
import { versionsInUse } from './needs.ts';
import { hostStatuses, vaultState } from './status.ts';

export function exportValues(
  node: NodeApi,
  memory: Pick<Memory, 'get'>,
  vault: readonly HostView[],
): ReturnType<Vault['exportValues']> {
  const values = [...versionsInUse(node)].flatMap(([version, { isVolatile = false }]) => {
    const entry = memory.get(version);
    return entry === null ? [] : { ...entry, isVolatile };
  });
  const found = new Set(values.map(({ id }) => id));
  const absent = [...node.envView().secrets.values()].flatMap(({ name, version }) =>
    version === undefined || found.has(version) ? [] : name,
  );
  const statuses = hostStatuses(node);
  const holders = statuses.filter(({ isVault, stored }) => isVault || stored > 0);
  // A value that no host has must not prevent backups of everything else.
  const isLost = (name: string): boolean =>
    holders.length > 0 && holders.every(({ lacking }) => lacking.includes(name));
  const missing = absent.filter((name) => !isLost(name));
  if (missing.length === 0) return { values, lost: absent };
  const fail = (reason: string, todo: string): ClusterError =>
    new ClusterError('VAULT_UNAVAILABLE', { what: 'cannot back up the secrets', reason, todo });
  if (vaultState(statuses) === 'closed')
    throw fail('the vault is closed', 'run `trellis login` to open it');
  if (vault.length > 0 && !vault.some(({ id }) => id === node.self.host))
    throw fail(
      'only the vault hosts have all values',
      `run the command on one of them: ${listed(vault.map(({ name }) => name).toSorted())}`,
    );
  throw fail(`this host does not have ${firstOf(missing)}`, 'run `trellis secret vault`');
}
