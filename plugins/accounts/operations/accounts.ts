/** `trellis account …` and the lookup for `trellis ssh`. */
import { readdirSync } from 'node:fs';
import { createHash } from 'node:crypto';
import { pointerOf, type LeafPut, type LeafValue } from '../../../crdt/document/leaves.ts';
import { commandSource, objectToLeaves } from '../../../crdt/kinds/object.ts';
import { count } from '../../../crdt/listed.ts';
import commands from '../commands.ts';
import { formatKey, keyLabel, parseKeys, storedKeys, type PublicKey } from '../schema/keys.ts';
import { accountsMax, isOnHost, namePattern, nameRule, type Account } from '../schema/kind.ts';
import type { AccountRow } from './answers.ts';
import { hostsWith, stateOn, waitForAccounts } from './hosts.ts';
import {
  ClusterError,
  invalid,
  definedFields,
  type EditAnswer,
} from '../../../daemon/sdk/basics.ts';
import {
  nodeOf,
  askHosts,
  callOf,
  handle,
  editAndPlan,
  objectIds,
  type Operation,
  type OperationContext,
  type ParamsOf,
  type EditOptions,
} from '../../../daemon/sdk/operations.ts';
import { readTextOrEmpty } from '../../../daemon/sdk/system.ts';
import { removalPuts } from '../../../daemon/sdk/daemon.ts';
import { findHost, selfHost, type NodeApi } from '../../../daemon/sdk/cluster.ts';

const askMsMax = 5_000;

export const accountOperations: readonly Operation[] = [
  handle(commands['account ls'], (context, given) => rowsOf(nodeOf(context, given))),
  handle(commands['account add'], add),
  handle(commands['account set'], (context, given) => {
    const { name, role, allHosts, sudo } = given;
    if (allHosts ? role !== undefined : role === undefined && sudo === undefined) {
      const reason = 'give --sudo, or one of --role and --all-hosts';
      throw new ClusterError('USAGE', { reason, command: 'account set' });
    }
    const account = editable(nodeOf(context, given), name);
    const fields = { role: allHosts ? null : role, hasSudo: sudo && sudo === 'on' };
    return change(context, given, `change account ${name}`, putsOf(account, fields));
  }),
  handle(commands['account rm'], remove),
  handle(commands['account sessions'], (context, given) => ({
    host: selfHost(nodeOf(context, given)).name,
    pids: sessionPids(given.name),
  })),
  handle(commands.ssh, (context, given) => {
    const node = nodeOf(context, given);
    const { name: host, address, roles } = findHost(node, given.host);
    // The host reports its own address, and ssh may pass it to a shell in a ProxyCommand.
    if (address === null || !/^[\w:][\w.:-]*$/.test(address))
      throw new ClusterError('CONFLICT', {
        reason: `the address of ${host} is not known`,
        todo: `check the host with \`trellis host show ${host}\``,
      });
    const account = node.envView().accounts.get(context.caller.session?.operator ?? '');
    const isThere = account !== undefined && isOnHost(account, roles);
    return { host, address, user: isThere ? account.name : null };
  }),
];

function add(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['account add']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { name, role } = given;
  const { accounts } = node.envView();
  if (!namePattern.test(name)) throw invalid(`an account's name ${nameRule}`);
  const added = given.keys.flatMap(keysIn);
  if (added.length === 0) throw invalid('no key was given: name a .pub file, or use --key');
  const known = accounts.has(name) ? editable(node, name) : undefined;
  const keys = keysIn([...(known?.keys ?? []), ...added].join('\n'));
  const fields = definedFields({ keys, role, hasSudo: given.sudo || undefined });
  if (known !== undefined) {
    // Moving the account here would remove it from its present hosts without a confirmation.
    if (role !== undefined && role !== known.role)
      throw new ClusterError('CONFLICT', {
        reason: `account ${name} already exists on other hosts`,
        todo: `leave out --role, or run \`trellis account set ${name} --role ${role}\` first`,
      });
    return change(context, given, `add keys to account ${name}`, putsOf(known, fields));
  }
  if (accounts.size >= accountsMax)
    throw new ClusterError('CONFLICT', {
      reason: `an environment can have at most ${accountsMax} accounts`,
      todo: 'remove one with `trellis account rm NAME`',
    });
  const id = objectIds(context, node)('account', name);
  const leaves = objectToLeaves('account', { name, source: commandSource, ...fields });
  return change(context, given, `add account ${name}`, [
    ...[...leaves].map(([pointer, value]) => ({ object: id, pointer, value })),
    { object: 'names', pointer: pointerOf('account', name), value: id },
  ]);
}

async function remove(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['account rm']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const { name } = given;
  const account = editable(node, name);
  const hosts = hostsWith(node, account);
  const key = given.key === undefined ? null : findKey(account, given.key);
  const answer = await (key === null
    ? change(context, given, `remove account ${name}`, removalPuts(node.envView(), 'account', name))
    : change(
        context,
        given,
        `remove key ${keyLabel(key)} from account ${name}`,
        putsOf(account, { keys: account.keys.filter((line) => line !== formatKey(key)) }),
      ));
  const call = callOf('account/sessions', { name });
  const { answers, unheard } = await askHosts(context, hosts, call, askMsMax);
  const notes = [
    ...answers
      .filter(({ pids }) => pids.length > 0)
      .map(
        ({ host, pids }) =>
          `${name} has ${count(pids.length, 'open SSH session')} on ${host}: to disconnect, run \`kill ${pids.map(Number).join(' ')}\` there`,
      )
      .toSorted(),
    ...unheard.map(
      ({ host, reason }) => `${host} ${reason}, so ${name} keeps access until it gets this change`,
    ),
    ...(key === null
      ? [`the user ${name} stays on the hosts, with their files and any keys that they added`]
      : []),
  ];
  return given.dryRun
    ? { ...answer, plan: [...(answer.plan ?? []), ...notes] }
    : { ...answer, warnings: [...(answer.warnings ?? []), ...notes] };
}

async function change(
  context: OperationContext,
  given: EditOptions & { readonly name: string },
  message: string,
  puts: readonly LeafPut[],
): Promise<EditAnswer> {
  const answer = await editAndPlan(context, given, { message, puts });
  const { plan = [], warnings = [] } = answer;
  // A confirmation prompt shows only the lines of `plan`.
  if (given.dryRun === true)
    return {
      ...answer,
      plan: [...plan, ...warnings.map((one) => `warning: ${one}`)],
      warnings: [],
    };
  if (given.wait) await waitForAccounts(context, [given.name], given.timeoutMs);
  return answer;
}

function putsOf({ id }: Account, fields: Record<string, LeafValue | undefined>): LeafPut[] {
  return Object.entries(fields).flatMap(([field, value]) =>
    value === undefined ? [] : { object: id, pointer: pointerOf(field), value },
  );
}

/** Finds an account that commands may change. Throws NOT_FOUND, or CONFLICT if a file declares it. */
function editable(node: NodeApi, name: string): Account {
  const account = node.envView().accounts.get(name);
  if (account === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'account', name, list: 'trellis account ls' });
  if (account.source === commandSource) return account;
  throw new ClusterError('CONFLICT', {
    reason: `account ${name} belongs to ${account.source}`,
    todo: 'change or delete it in that file, and run `trellis apply --prune`',
  });
}

function findKey({ name, keys }: Account, text: string): PublicKey {
  const found = storedKeys(keys).filter(
    (key) => text === fingerprintOf(key) || text === key.comment || text.includes(key.data),
  );
  if (found.length === 1) return found[0]!;
  throw new ClusterError('CONFLICT', {
    reason: `--key matches ${count(found.length, 'key')} of account ${name}`,
    todo: 'use a fingerprint that `trellis account ls` shows',
  });
}

function keysIn(text: string): readonly string[] {
  const parsed = parseKeys(text);
  if ('fault' in parsed) throw invalid(`the list of keys ${parsed.fault}`);
  return parsed.keys.map(formatKey);
}

function fingerprintOf({ data }: PublicKey): string {
  return `SHA256:${createHash('sha256').update(data, 'base64').digest('base64').replace('=', '')}`;
}

function rowsOf(node: NodeApi): readonly AccountRow[] {
  const accounts = [...node.envView().accounts.values()];
  return accounts
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((account) => ({
      name: account.name,
      role: account.role ?? null,
      hasSudo: account.hasSudo,
      keys: storedKeys(account.keys).map((key) => {
        const { type, comment, options } = key;
        return { fingerprint: fingerprintOf(key), type, comment, options };
      }),
      hosts: hostsWith(node, account).map((host) => stateOn(node, host, account.name, account)),
      source: account.source,
    }));
}

/** Returns the IDs of the sshd processes that serve a user. Their titles look like 'sshd: anna@pts/0'. */
function sessionPids(name: string): readonly number[] {
  const title = /^sshd(?:-session)?: ([^\s@\0]+)(?:@| *\0| *$)/;
  return readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid))
    .filter((pid) => title.exec(readTextOrEmpty(`/proc/${pid}/cmdline`))?.[1] === name)
    .map(Number);
}
