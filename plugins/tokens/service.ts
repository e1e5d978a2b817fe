/** Lets other plugins change a project without a person, through a token that is limited to it and stored as a secret. */
import type { Credential } from '../secrets-api.ts';
import { clusterName } from '../../crdt/compose/project-name.ts';
import { ownSecretPrefix, signOnSecretPrefix } from '../../crdt/files/secrets.ts';
import type { HostId } from '../../crdt/ids.ts';
import { isOnline, type EnvView, type HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { asClusterError, reasonOf, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { secretSource } from '../api.ts';
import { sendersOf } from '../notifications/service.ts';
import { createToken, hasToken, localMember, members, revokeToken } from './records.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { jobLeaseOf } from '../../daemon/exclusive/periodic-tasks.ts';
import { callOf, type TypedCall } from '../../daemon/commands/call.ts';
import type { TypedClient } from '../../daemon/commands/client.ts';
import { makeClient } from '../../daemon/cli/client.ts';
import { permissionList } from '../../daemon/operations/operators/permission-list.ts';
import { hostFactOf } from '../../daemon/health/state/host-rows.ts';
import type { RosterAccess } from '../../daemon/trust/roster-access.ts';

export { createToken, revokeToken };

export function rosterOf(context: OperationContext): RosterAccess {
  return localMember(context).roster;
}

/** Returns the projects of a node's environment that any token or operator is limited to. */
export function limitedProjects(node: NodeApi): readonly string[] {
  return members.get(node.at(node.homeEnv))?.roster.limitedProjects(node.env) ?? [];
}

/** Returns the name under which a plugin's changes to a project appear in the history. */
export function automationName(purpose: string, env: string, project: string): string {
  return clusterName(`${purpose}-${env}`, project);
}

export function automationSecret(kind: 'token' | 'git' | 'webhook', name: string): string {
  return `${ownSecretPrefix}${kind}:${name}`;
}

/** The hosts that send notifications also deploy. A webhook can arrive at any host that has a role. */
export function automationSecretsOf(
  { secrets }: EnvView,
  inputs: PlanInputs,
  host: HostId,
): readonly string[] {
  const names = [...secrets.keys()].filter(
    (name) => name.startsWith(ownSecretPrefix) && !name.startsWith(signOnSecretPrefix),
  );
  if (names.length === 0 || sendersOf(inputs, {}).some(({ id }) => id === host)) return names;
  const hasRole = inputs.hosts.some(({ id, roles }) => id === host && roles.length > 0);
  return names.filter((name) => hasRole && name.startsWith(automationSecret('webhook', '')));
}

/** Returns the host that deploys now. Hosts can disagree during a partition, so a deployment also takes a lease. */
export function deployerOf(node: NodeApi): HostView | undefined {
  const plan = node.committedPlan();
  const online = (plan === null || node.exclusion() !== null ? [] : sendersOf(plan.inputs, {}))
    .flatMap(({ id }) => node.hosts().find((host) => host.id === id) ?? [])
    // A witness holds no leases, even if it has a role.
    .filter((host) => isOnline(host) && host.meta['witness'] !== 'true');
  return online.find((host) => hostFactOf(node, host)?.engine === 'ok') ?? online[0];
}

export function withDeploymentLease<T>(
  { leases, member, timers }: HostContext,
  project: string,
  waitMs: number,
  work: (hold: { readonly signal: AbortSignal }) => Promise<T>,
): Promise<T> {
  const terms = { title: `deployment of ${project}`, waitMs, signal: timers.stopped };
  return leases.holds.withLease(jobLeaseOf(member.node.env, `deploy-${project}`), terms, work);
}

/** Returns the token of an automation, and a client that uses it on this host's socket. */
export async function automationLogin(
  context: HostContext,
  name: string,
): Promise<{ readonly token: string; readonly client: TypedClient }> {
  const token = (await readSecret(context, automationSecret('token', name))) ?? '';
  // Without a valid token, the socket would use the login of a person.
  context.member.tokens.sessionOf(token);
  return { token, client: makeClient(context.socket, undefined, undefined, token) as TypedClient };
}

/** Stores secrets, and creates the token of an automation unless it has a usable one. */
export async function setUpAutomation(
  context: OperationContext,
  name: string,
  project: string,
  more: Readonly<Record<string, string>> = {},
): Promise<void> {
  const node = nodeOf(context);
  const [secrets, secret] = [{ ...more }, automationSecret('token', name)];
  if (!node.envView().secrets.has(secret) || !hasToken(context, name)) {
    if (hasToken(context, name)) await revokeToken(context, name);
    secrets[secret] = await createToken(context, name, {
      rights: permissionList(node, { right: 'operator', env: node.env, projects: [project] }),
    });
  }
  if (Object.keys(secrets).length > 0)
    await changeSecrets(context, callOf('secret/import', { secrets }));
}

export async function removeAutomation(
  context: OperationContext,
  name: string,
  more: readonly string[] = [],
): Promise<void> {
  const names = [automationSecret('token', name), ...more].filter((one) =>
    nodeOf(context).envView().secrets.has(one),
  );
  if (hasToken(context, name)) await revokeToken(context, name);
  if (names.length > 0) await changeSecrets(context, callOf('secret/rm', { names }));
}

/** Hosts receive credentials without a plan, so a missing approval is only reported. */
async function changeSecrets(context: OperationContext, call: TypedCall): Promise<void> {
  await context.remote(nodeOf(context).self.host, call).catch((error: unknown) => {
    if (asClusterError(error).code !== 'APPROVAL_NEEDED') throw error;
    context.progress(reasonOf(error));
  });
}

/** Returns a secret's value, or null if it does not exist. It waits briefly for a value that is on its way. */
export async function readSecret(context: HostContext, name: string): Promise<string | null> {
  const read = (): Credential | null => context.find(secretSource)?.credential(name) ?? null;
  const polling = { everyMs: 100, timeoutMs: 10_000, signal: context.timers.stopped };
  if (await context.timers.poll(polling, () => read()?.text !== null)) return read()?.text ?? null;
  refuse(
    `this host has not received the secret ${name}`,
    `check \`trellis secret vault\`; if no host has the value, run \`trellis secret rm ${name}\` and set up its use again`,
  );
}
