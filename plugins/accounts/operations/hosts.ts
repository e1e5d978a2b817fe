/** Reads from the hosts' published status whether they have applied an account. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { isOnHost, type Account } from '../schema/kind.ts';
import { accountsTopic, versionOf } from '../schema/status.ts';
import type { AccountHost } from './answers.ts';
import { ClusterError } from '../../../daemon/sdk/basics.ts';
import { nodeOf, pollUntil, type OperationContext } from '../../../daemon/sdk/operations.ts';
import { envMembers, type NodeApi } from '../../../daemon/sdk/cluster.ts';

/** Returns an account's state on a host. `account` is undefined if the host should not have it. */
export function stateOn(
  node: NodeApi,
  host: HostView,
  name: string,
  account: Account | undefined,
): AccountHost {
  const { applied = [], faults = [] } = node.fact(accountsTopic, host.node)?.value ?? {};
  const isCurrent =
    applied.find((one) => one.startsWith(`${name} `)) === (account && versionOf(account));
  const fault = isCurrent ? faults.find(({ accounts }) => accounts.includes(name)) : undefined;
  const state = !isCurrent ? 'pending' : fault === undefined ? 'ready' : 'failed';
  return { name: host.name, state, reason: fault?.reason ?? '', todo: fault?.todo ?? '' };
}

export function hostsWith(node: NodeApi, account: Account): readonly HostView[] {
  return envMembers(node).filter(({ roles }) => isOnHost(account, roles));
}

/**
 * Waits until all online hosts have added, changed or removed these accounts as the active plan says. Throws
 * SERVICE_FAILED or TIMED_OUT.
 */
export async function waitForAccounts(
  context: OperationContext,
  names: readonly string[],
  timeoutMs: number,
): Promise<void> {
  if (names.length === 0) return;
  const node = nodeOf(context);
  const states = (): readonly AccountHost[] => {
    const { accounts = [] } = node.committedPlan()?.inputs ?? {};
    const online = envMembers(node).filter(({ liveness }) => liveness === 'alive');
    return online.flatMap((host) =>
      names.map((name) => {
        const account = accounts.find((one) => one.name === name && isOnHost(one, host.roles));
        return stateOn(node, host, name, account);
      }),
    );
  };
  const pending = (): readonly string[] => [
    ...new Set(states().flatMap(({ name, state }) => (state === 'pending' ? name : []))),
  ];
  await pollUntil(context, {
    timeoutMs,
    check: () => (pending().length === 0 ? true : null),
    timedOut: () => ({
      what: `updating the accounts on ${listed(pending())}`,
      todo: 'the change was saved; run `trellis account ls` to check its progress',
    }),
  });
  const failed = states().find(({ state }) => state === 'failed');
  if (failed === undefined) return;
  const { name, reason, todo } = failed;
  throw new ClusterError('SERVICE_FAILED', { reason: `on ${name}, ${reason}`, todo });
}

/** Lists the accounts that any host reports, including those that it has yet to remove. */
export function accountsOnHosts(node: NodeApi): readonly string[] {
  const versions = node.facts(accountsTopic).flatMap(({ value }) => value.applied);
  return [...new Set(versions.map((version) => version.split(' ')[0]!))];
}
