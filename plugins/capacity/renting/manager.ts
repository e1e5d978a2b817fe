/** Connects each role's pool to the cluster, on the first authorized host that is online. */
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { type ProviderRole, providerRoles, pauseReason, activeInputs } from '../automation.ts';
import { Pool, type PoolCluster } from './pool.ts';
import { type CapacityFact, factOf } from '../fact.ts';
import type { RentingStatus } from '../answers.ts';
import { grantsFor, rentalsOf, isGrantorRemoved, joinMsMax } from './rentals.ts';
import { hex, type SessionId } from '../../../crdt/ids.ts';
import type { InviteRecord } from '../../../crdt/records.ts';
import type { Provider } from '../../../crdt/objects.ts';
import type { ProviderClient } from '../providers/provider.ts';
import { secretSource } from '../../api.ts';
import { clientFor } from '../providers/client.ts';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { isRented, providerKey } from '../../../crdt/rented-hosts.ts';
import { needsOf, type Needs } from './needs.ts';
import type { HostView } from '../../../crdt/model.ts';
import { envDoc } from '../../../daemon/node-api.ts';
import { createInvite } from '../../../daemon/trust/invites.ts';
import { createRevocation } from '../../../daemon/trust/revocations.ts';
import { signedInvite } from '../../../daemon/trust/proof.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';
import { jobLeaseOf } from '../../../daemon/exclusive/periodic-tasks.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';

/** Far more than `env force-voters` adds to every epoch, which must not use up the hours to come. */
const epochsPerHour = 2 ** 26;

export function providerClient(context: HostContext, provider: Provider): ProviderClient | null {
  const token =
    provider.secret === undefined
      ? ''
      : context.find(secretSource)?.credential(provider.secret)?.text;
  return typeof token === 'string' ? clientFor(provider, token, context.timers) : null;
}

export function issuersOf(
  { member: { node, roster } }: HostContext,
  role: string,
): readonly HostView[] {
  const keys = grantsFor(roster, node.env, role)[0]?.issuers?.map(hex) ?? [];
  return keys.flatMap((key) => envMembers(node).find((host) => host.node === key) ?? []);
}

interface Managed {
  readonly settings: string;
  readonly pool: Pool;
  status: RentingStatus | null;
  isBusy: boolean;
  needs?: { readonly key: string; readonly value: Needs };
}

export class Manager {
  readonly #context: HostContext;
  #managed = new Map<string, Managed>();

  constructor(context: HostContext) {
    this.#context = context;
  }

  /** Starts the next step of each pool without waiting for the provider, and returns the latest results. */
  step(): CapacityFact['roles'] {
    const context = this.#context;
    const { node } = context.member;
    const [roles, previous] = [new Map<string, RentingStatus | null>(), this.#managed];
    this.#managed = new Map();
    const hasQuorum = context.isSynced() && context.leases.link.status()?.hasQuorum === true;
    for (const role of hasQuorum ? providerRoles(node) : []) {
      const issuers = issuersOf(context, role.name);
      const rank = issuers.findIndex(({ id }) => id === node.self.host);
      const client = rank < 0 ? null : providerClient(context, role.provider);
      if (client === null) continue;
      roles.set(role.name, null);
      if (issuers.slice(0, rank).some((host) => Object.hasOwn(factOf(node, host).roles, role.name)))
        continue;
      const [known, settings] = [previous.get(role.name), JSON.stringify(role.provider)];
      const managed =
        known && (known.isBusy || known.settings === settings)
          ? known
          : { settings, pool: new Pool(), status: known?.status ?? null, isBusy: false };
      this.#managed.set(role.name, managed);
      roles.set(role.name, managed.status);
      if (managed.isBusy) continue;
      managed.isBusy = true;
      void managed.pool
        .step(this.#clusterFor(role, client, managed))
        .then((status) => (managed.status = status))
        .catch((error: unknown) =>
          context.log.warn('provider.step-failed', { error: String(error) }),
        )
        .finally(() => (managed.isBusy = false));
    }
    return Object.fromEntries(roles);
  }

  #clusterFor(role: ProviderRole, client: ProviderClient, managed: Managed): PoolCluster {
    const { clock, leases, member } = this.#context;
    const { node, roster, admission } = member;
    const { env, clusterId, clusterName } = node;
    const grant = grantsFor(roster, env, role.name)[0]!;
    const acknowledged = node
      .reader(envDoc(node))
      .leaf('settings', pointerOf('acks', `renting-stopped:${role.name}`));
    return {
      role: role.name,
      provider: role.provider,
      client,
      labels: { 'trellis-cluster': clusterId, 'trellis-env': env, 'trellis-role': role.name },
      namePrefix: `${clusterName.slice(0, 14)}-${env.slice(0, 12)}-`,
      pause: pauseReason(node.envView()),
      isAuthorized: !isGrantorRemoved(roster, grant),
      acknowledgedMs: Array.isArray(acknowledged) ? Number(acknowledged[0]) || 0 : 0,
      nowMs: () => clock.wallMs(),
      rentals: () => rentalsOf(roster, env, role.name, clock.wallMs()),
      names: () => this.#names(role),
      host: (id) => {
        const host = node.hosts().find((one) => one.id === id);
        return {
          isDead: host?.liveness === 'dead',
          blocker: host ? factOf(node, host).blocker : '',
        };
      },
      needs: (size, starting) => {
        const plan = node.committedPlan()?.pointerHash;
        const key = JSON.stringify([plan, node.hosts(), size, starting]);
        if (managed.needs?.key !== key) {
          const inputs = activeInputs(node);
          const value = needsOf({ inputs, plan: makePlan(inputs) }, role, size, starting);
          managed.needs = { key, value };
        }
        return managed.needs.value;
      },
      claim: (name, hour) => {
        const epochMin = hour * epochsPerHour;
        return leases.holds.withLease(
          jobLeaseOf(env, `rent-${name}`),
          { title: `renting ${name}`, epochMin },
          ({ epoch }) => Promise.resolve(epoch === epochMin),
        );
      },
      invite: (name) => this.#invite(grant, role.provider, name),
      isUnused: (id) => admission.isUnused(roster.invites().find((one) => one.id === id)!),
      revoke: (id) => this.#revoke(id),
      report: (text) => node.emit({ kind: 'provider.machine', severity: 'info', text }),
    };
  }

  /** Numbers the machines from 1, skipping the names that permanent hosts have or joined with. */
  #names({ name, provider: { max } }: ProviderRole): readonly string[] {
    const { node, roster } = this.#context.member;
    const joined = roster
      .membersEver()
      .flatMap((one) => (roster.isMember(one.node) ? one.record : []));
    const taken = new Set(
      [...node.hosts(), ...joined].flatMap((one) =>
        isRented(one) || one.env !== node.env ? [] : one.name,
      ),
    );
    return Array.from({ length: max + taken.size }, (_, index) => `${name}-${index + 1}`)
      .filter((one) => !taken.has(one))
      .slice(0, max);
  }

  async #invite(
    grant: InviteRecord,
    provider: Provider,
    hostName: string,
  ): ReturnType<PoolCluster['invite']> {
    const { member, store, clock } = this.#context;
    const { keyPair } = store.identity;
    const { id, code, record, expiresAtWallMs } = createInvite({
      clusterId: member.node.clusterId,
      session: grant.session as SessionId,
      sign: (bytes) => keyPair.sign(bytes),
      env: grant.env,
      roles: grant.roles,
      uses: 1,
      ttlMs: joinMsMax,
      nowWallMs: clock.wallMs(),
      hostName,
      meta: { [providerKey]: provider.name, voter: 'never' },
      isProven: true,
      rental: { issued: { grant: signedInvite(member.roster, grant.id), by: keyPair.publicKey } },
    });
    const userData = await this.#context.userData({ invite: id, code, expiresAtWallMs });
    await member.keep(record);
    return { id, userData };
  }

  #revoke(invite: string): Promise<void> {
    const { member, store } = this.#context;
    const { keyPair } = store.identity;
    const host = member.roster.membersEver().find(({ record }) => record.invite === invite);
    const subject = host ? 'member' : 'invite';
    const revoked = { subject, id: host?.node ?? invite } as const;
    const record = createRevocation(member.roster, revoked, {
      by: 'self',
      issuer: keyPair.publicKey,
      reason: 'its machine does not exist',
      sign: (bytes) => keyPair.sign(bytes),
    });
    return member.keepMember(record);
  }
}
