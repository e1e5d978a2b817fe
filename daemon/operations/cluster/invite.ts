/** Operations that create, list, watch and revoke invitations for new hosts. */
import { signerName } from '../../replication/access/session-entry.ts';
import { z } from 'zod';
import { hex, type SessionId } from '../../../crdt/ids.ts';
import { listedIn, objectsOf } from '../../../crdt/kinds/kinds.ts';
import { levelOf, levelPointer, provenInvitesLevel } from '../../../crdt/levels.ts';
import { privilegesOfRoles } from '../../../crdt/privileges/objects.ts';
import type { InviteRecord } from '../../../crdt/records.ts';
import { ClusterError, invalid, refuse } from '../../base/errors.ts';
import { hostNames } from '../../member/host-names.ts';
import type { NodeApi } from '../../node-api.ts';
import { createRevocation } from '../../trust/revocations.ts';
import {
  invitationForms,
  inviteState,
  createInvite,
  countInviteUses,
} from '../../trust/invites.ts';
import type { RosterAccess, RosterMember } from '../../trust/roster-access.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { isoTime } from '../../base/format-time.ts';
import { nodeOf, type Operation } from '../operation.ts';
import { pollUntil } from '../until.ts';
import { firstRoleName } from '../hosts/first-role.ts';
import { apiPortDefault, metaParam, withPort, ttlParam } from './host-params.ts';
import type { InvitedHost } from '../../answers/invite.ts';
import { formatInviteProgress } from '../../commands/views/format-invite-progress.ts';
import { clusterOf, signerOf, type ClusterAccess, type Lifecycle } from './lifecycle.ts';
import { clusterCommands } from '../../commands/core/cluster.ts';
import { reportedAttempts, progressTopic, type HostAttempt } from '../../trust/join-progress.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import type { InviteDefaults } from '../operation-hooks.ts';
import { onlyMatch } from '../../base/only-match.ts';
import { heldKey, heldLevel } from '../../../crdt/held-hosts.ts';
import {
  assertCanActIn,
  assertLatest,
  canActIn,
  forbidden,
  mayView,
} from '../environments/access.ts';
import { apiDomains } from '../../../crdt/addresses/api-site.ts';
import { settingsOfRoles } from '../../../crdt/privileges/settings.ts';
import { isWitness, witnessLevel } from '../../../crdt/witness-hosts.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import type { renderInvitation as renderLine } from '../../../bootstrap/install/join-script.ts';

/** Maximum number of peers listed in a join command. The new host tries them in order. */
const commandPeersMax = 5;

export interface InviteDeps {
  readonly lifecycle: Lifecycle;
  /** Builds the join command. Implemented in `bootstrap/install/join-script.ts`. */
  readonly renderInvitation: (...args: Parameters<typeof renderLine>) => Promise<string>;
}

export function inviteOperations(deps: InviteDeps): readonly Operation[] {
  const { lifecycle } = deps;
  return [
    inviteCreate(deps),
    handle(clusterCommands['invite ls'], (context) => {
      const { clock } = context;
      const cluster = clusterOf(lifecycle);
      const { roster } = cluster;
      const creatorOf = creatorLookup(cluster);
      const hostsOf = invitedHosts(cluster, clock.wallMs());
      return roster
        .invites()
        .filter(({ issuers, env }) => issuers === undefined && mayView(context, env))
        .toSorted((a, b) => b.expiresAt - a.expiresAt)
        .map((record) => ({
          id: record.id,
          env: record.env,
          roles: record.roles,
          uses: record.uses,
          used: countInviteUses(roster, record.id),
          expiresAt: isoTime(record.expiresAt),
          state: inviteState(roster, record, clock.wallMs()),
          hostName: record.hostName ?? null,
          meta: record.meta ?? {},
          ...creatorOf(record.session),
          progress: hostsOf(record.id),
        }));
    }),
    inviteWatch(deps),
    handle(clusterCommands['invite revoke'], (context, given) => {
      const cluster = clusterOf(lifecycle);
      const { roster } = cluster;
      const invite = findInvite(roster, given.id);
      const { node } = cluster;
      if (node.allHosts().some(({ env }) => env === invite.env)) assertCanActIn(node, invite.env);
      if (roster.isRemoved('invite', invite.id) !== null) return { id: invite.id };
      const { session, sign } = signerOf(cluster, context, 'revoking an invitation');
      if (!cluster.mayWrite(session.id, `env/${invite.env}`))
        throw forbidden(context, `revoke an invitation for environment ${invite.env}`);
      const reason = `revoked by ${session.operator}`;
      const signer = { by: session.id, reason, sign };
      publish(cluster, createRevocation(roster, { subject: 'invite', id: invite.id }, signer));
      return { id: invite.id };
    }),
  ];
}

function inviteCreate({ lifecycle, renderInvitation }: InviteDeps): Operation {
  return handle(clusterCommands.invite, {
    params: {
      ttlMs: ttlParam.default(3_600_000),
      form: z.enum(invitationForms, `must be one of ${invitationForms.join(', ')}`).default('curl'),
      meta: metaParam,
    },
    run: async (context, given) => {
      const cluster = clusterOf(lifecycle);
      const node = nodeOf(context, given);
      assertMayInvite(node, given.uses);
      if (given.hostName !== undefined && given.uses > 1)
        throw invalid('hostName can only be set for a single-use invitation');
      const defaults = defaultsOf(node, given);
      const roles = (given.roles.length === 0 && defaults.roles) || rolesToGive(node, given.roles);
      const ownMeta = { ...defaults.meta, ...given.meta };
      if (given.hold) assertLevel(node, '--hold', heldLevel);
      const meta = given.hold ? { ...ownMeta, [heldKey]: 'yes' } : ownMeta;
      const { session, sign } = signerOf(cluster, context, 'inviting a host');
      if (context.isAdmin !== true) refusePrivilegedRoles(node, roles, session.operator);
      const made = createInvite({
        clusterId: node.clusterId,
        session: session.id,
        sign,
        env: node.env,
        roles,
        uses: given.uses,
        ttlMs: given.ttlMs,
        nowWallMs: context.clock.wallMs(),
        ...(given.hostName === undefined ? {} : { hostName: given.hostName }),
        ...(Object.keys(meta).length === 0 ? {} : { meta }),
        isProven: levelOfEnv(node) >= provenInvitesLevel,
      });
      publish(cluster, made.record);
      const peers = peersOf(cluster, given.addrs);
      const notes = [...unknownRoles(node, given.roles), ...(defaults.notes ?? [])];
      const caPem = cluster.caPem;
      const { id, code, expiresAtWallMs } = made;
      const [domain] = apiDomains(node.committedPlan()?.inputs);
      const options = isWitness({ roles, meta }) ? ['--witness'] : [];
      const shell = options.length === 0 ? 'sh' : `sh -s -- ${options.join(' ')}`;
      const { clusterName } = node;
      const target = { caPem, peers, clusterName, code, invite: id, expiresAtWallMs, options };
      return {
        id,
        command: await renderInvitation(target, given.form),
        ...(domain && { shortCommand: `curl -fsS https://${domain}/join | ${shell}` }),
        expiresAt: isoTime(expiresAtWallMs),
        code,
        caPem,
        peers,
        env: node.env,
        roles,
        uses: given.uses,
        ...(notes.length === 0 ? {} : { notes }),
      };
    },
  });
}

/** An environment that this host cannot act in gets only its first host from here, which then invites the others. */
function assertMayInvite(node: NodeApi, uses: number): void {
  if (canActIn(node, node.env) || node.hosts().length > 0) return assertCanActIn(node, node.env);
  assertLatest(node, `invite the first host of ${node.env}`);
  if (uses > 1)
    throw invalid(
      `only the first host of ${node.env} can be invited from ${node.homeEnv}; omit --uses, and invite the others on that host`,
    );
}

function refusePrivilegedRoles(node: NodeApi, roles: readonly string[], operator: string): void {
  const ofObjects = privilegesOfRoles(roles, (kind) => [
    ...objectsOf(node.envView(), kind).values(),
    ...listedIn(node.committedPlan()?.inputs ?? {}, kind),
  ]);
  const [privilege] = [...ofObjects, ...settingsOfRoles(roles, node.reader(`env/${node.env}`))];
  if (privilege === undefined) return;
  const action = `invite a host with a role that grants privileges (${privilege})`;
  throw new ClusterError('FORBIDDEN', { operator, action });
}

type InviteFlags = Pick<ParamsOf<typeof clusterCommands.invite>, 'roles' | 'hostName' | 'witness'>;

function defaultsOf(node: NodeApi, given: InviteFlags): InviteDefaults {
  const { roles, hostName, witness } = given;
  const ofPlugins = operationHooks.map((hooks) => hooks.inviteDefaults?.(node, hostName));
  if (!witness) return Object.assign({}, ...ofPlugins);
  if (roles.length > 0) throw invalid('a witness has no roles; omit --role or --witness');
  if (node.hosts().length === 0) throw invalid(`the first host of ${node.env} cannot be a witness`);
  assertLevel(node, '--witness', witnessLevel);
  const note =
    'the voters were set manually: after the witness has joined, run `trellis env set voters auto`';
  return { roles, meta: { witness: 'true' }, notes: node.envView().voters ? [note] : [] };
}

function assertLevel(node: NodeApi, flag: string, level: number): void {
  if (levelOfEnv(node) >= level) return;
  refuse(
    `${flag} needs feature level ${level}, because older releases would give the host roles and secrets`,
    `upgrade every host, then run \`trellis env set level ${level}\``,
  );
}

function levelOfEnv(node: NodeApi): number {
  return levelOf(node.reader(`env/${node.env}`).leaf('settings', levelPointer));
}

/** Warns about roles that do not exist. They are allowed because they may be created later, but they may also be typos. */
export function unknownRoles(node: NodeApi, asked: readonly string[]): readonly string[] {
  const { roles, services } = node.envView();
  const known = new Set([...roles.keys(), ...[...services.values()].map(({ role }) => role)]);
  return asked
    .filter((role) => !known.has(role))
    .map(
      (role) =>
        `role ${role} does not exist yet: the new host runs no services for it until you create it with \`trellis role create ${role}\` or by applying a file`,
    );
}

/**
 * If no roles were requested and the environment has only the automatically created default role, the new host gets
 * that role.
 */
export function rolesToGive(node: NodeApi, asked: readonly string[]): readonly string[] {
  const known = [...node.envView().roles.keys()];
  return asked.length === 0 && known.join() === firstRoleName ? known : asked;
}

function inviteWatch({ lifecycle }: InviteDeps): Operation {
  return handle(clusterCommands['invite watch'], async (context, given) => {
    const cluster = clusterOf(lifecycle);
    const nowMs = (): number => context.clock.wallMs();
    const invite = findInvite(cluster.roster, given.id);
    if (!mayView(context, invite.env)) throw forbidden(context, `view ${invite.env}`);
    const reported = new Set<string>();
    const progress = await pollUntil(context, {
      timeoutMs: given.timeoutMs,
      check: () => {
        const hosts = invitedHosts(cluster, nowMs())(invite.id);
        for (const one of hosts.toReversed()) {
          // Identify the host by name if possible. Its address may become known only later, and the same progress
          // step would then be reported twice.
          const step = `${one.host ?? one.address} ${one.step} ${one.reason ?? ''}`;
          if (!reported.has(step)) context.progress(formatInviteProgress(one));
          reported.add(step);
        }
        return isInviteFinished(cluster.roster, invite, hosts, nowMs()) ? hosts : null;
      },
      timedOut: () => ({
        what: `invitation ${invite.id.slice(0, 8)}`,
        todo: 'hosts can still join with the invitation; run `trellis invite ls` to check their progress',
      }),
    });
    return { id: invite.id, progress };
  });
}

/**
 * Whether there is nothing left to wait for: the invitation can no longer be used, and no host that joined is still
 * starting. Throws CONFLICT if the invitation expired or was revoked before any host joined.
 */
function isInviteFinished(
  roster: RosterAccess,
  invite: InviteRecord,
  hosts: readonly InvitedHost[],
  nowWallMs: number,
): boolean {
  const count = (step: InvitedHost['step']): number =>
    hosts.filter((host) => host.step === step).length;
  const state = inviteState(roster, invite, nowWallMs);
  if (state === 'open' || count('joined') > 0) return false;
  if (state === 'used-up' || count('ready') > 0) return true;
  refuse(
    `invitation ${invite.id.slice(0, 8)} ${state === 'revoked' ? 'was revoked' : 'expired'} before any host joined with it`,
    'run `trellis invite` to create a new one',
  );
}

function findInvite(roster: RosterAccess, id: string): InviteRecord {
  const found = roster.invites().filter((invite) => invite.id.startsWith(id));
  const wanted = { kind: 'invitation', name: id, list: 'trellis invite ls' };
  return onlyMatch(found, (one) => one.id, wanted);
}

/**
 * Returns a function that looks up the operator and host of the login session that signed an invitation. Both are null
 * if this host no longer knows the session.
 */
function creatorLookup({
  node,
  roster,
}: ClusterAccess): (session: string) => { madeBy: string | null; madeOn: string | null } {
  const operators = new Map(
    roster.operatorsEver().map((record) => [hex(record.publicKey), record]),
  );
  // Include removed hosts, because invitations created on them are the most important to identify.
  const hosts = hostNames(node);
  return (id) => {
    const session = roster.session(id as SessionId);
    if (session === null) return { madeBy: null, madeOn: null };
    const [maker, { host }] = [operators.get(session.operatorKey), session];
    return { madeBy: maker ? signerName(maker, session) : null, madeOn: hosts.get(host) ?? host };
  };
}

function publish(cluster: ClusterAccess, record: Uint8Array): void {
  const added = cluster.roster.add(record);
  if (added.kind !== 'parked' && added.kind !== 'rejected') return;
  refuse(`this host rejected the record signed by your login: ${added.reason}`, 'log in again');
}

/** Returns the peers for a join command: the requested addresses first, then this host, then other online members. */
function peersOf(cluster: ClusterAccess, addrs: readonly string[]): readonly string[] {
  const known = cluster.apiPeers();
  const port = Number(/:(\d+)$/.exec(known[0] ?? '')?.[1] ?? apiPortDefault);
  const requested = addrs.map((address) => withPort(address, port));
  return [...new Set([...requested, ...known])].slice(0, commandPeersMax);
}

const hostsMax = 32;

/**
 * Reads the cluster state once and returns a function that lists the hosts of any invitation. Hosts that have joined
 * are read from the member list, and the rest from the join attempts that members have reported.
 */
export function invitedHosts(
  { node, roster }: Pick<ClusterAccess, 'node' | 'roster'>,
  nowWallMs: number,
): (invite: string) => readonly InvitedHost[] {
  const attempts = Map.groupBy(
    reportedAttempts(
      node.environments().flatMap((env) => node.at(env).facts(progressTopic)),
      nowWallMs,
    ),
    ({ invite }) => invite,
  );
  const ever = roster.membersEver();
  const live = ever.filter((member) => roster.isRemoved('member', member.node) === null);
  const members = Map.groupBy(live, ({ record }) => record.invite ?? '');
  const everNodes = new Set<string>(ever.map((member) => member.node));
  const liveNodes = new Set<string>(live.map((member) => member.node));
  /**
   * Hide the join attempts of current members, which are already listed. A host that has left is listed again only if
   * its installer reported why it could not rejoin.
   */
  const isShown = ({ node: key, step }: HostAttempt): boolean =>
    key === null || !(step === 'joined' ? everNodes : liveNodes).has(key);
  const names = hostNames(node);
  const memberRow = ({ node: key, host, record }: RosterMember): InvitedHost => {
    const fact = node.fact(hostTopic, key)?.value;
    const seen = attempts.get(record.invite ?? '')?.find((one) => one.node === key);
    return {
      host: names.get(host) ?? record.name,
      address: fact?.advertise ?? seen?.address ?? '',
      step: fact?.isReady === true ? 'ready' : 'joined',
      reason: null,
      todo: null,
      at: isoTime(record.admittedAt),
    };
  };
  return (invite) =>
    [
      ...(members.get(invite) ?? []).map(memberRow),
      ...(attempts.get(invite) ?? []).filter(isShown).map(attemptRow),
    ]
      .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at))
      .slice(0, hostsMax);
}

function attemptRow({ name, address, step, reason, todo, atMs }: HostAttempt): InvitedHost {
  return { host: name, address, step, reason, todo, at: isoTime(atMs) };
}
