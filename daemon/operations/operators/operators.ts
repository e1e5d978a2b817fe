/** Operations that manage operators, their permissions, and the invitation codes for new operators. */
import { clusterDoc } from '../../../crdt/environments.ts';
import { totpRequirement } from '../../trust/second-factor.ts';
import { z } from 'zod';
import { hex, type ClusterId, type SessionId } from '../../../crdt/ids.ts';
import { nameSchema, seal, type OperatorRecord } from '../../../crdt/records.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { refuse, invalid } from '../../base/errors.ts';
import { createRevocation, type RevocationSigner } from '../../trust/revocations.ts';
import { inviteState } from '../../trust/invites.ts';
import { createLogin } from '../../trust/login.ts';
import { createOperatorCode, isCodeOpen } from '../../trust/operator-codes.ts';
import { generatePassphrase, createOperator, resealOperator } from '../../trust/operators.ts';
import { assertStrongPassphrase } from '../../trust/passphrase.ts';
import { parseRecovery } from '../../trust/recovery.ts';
import type { OperatorRow } from '../../answers/operator.ts';
import { handle } from '../handle.ts';
import { isoTime } from '../../base/format-time.ts';
import {
  clusterOf,
  signerOf,
  type ClusterAccess,
  type Lifecycle,
  type Signing,
} from '../cluster/lifecycle.ts';
import type { Operation, OperationContext } from '../operation.ts';
import { revertOperation } from '../history/revert.ts';
import { operatorCommands } from '../../commands/core/operators.ts';
import { count } from '../../../crdt/listed.ts';
import { ttlParam } from '../cluster/host-params.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { reportBypass, approverWarnings } from '../planning/approval.ts';
import type { NodeApi } from '../../node-api.ts';
import { warningMark } from '../../answers/wire.ts';
import { notFound } from '../../base/only-match.ts';
import { permissionList, permissionRows } from './permission-list.ts';
import { isHome } from '../../member/self.ts';
import { operatorExposure } from '../../../plugins/secrets/operations/exposure.ts';

const rights = ['viewer', 'operator', 'admin'] as const;
export const passphraseParam = z.string().min(1).max(1_024);
const permissionParams = {
  /** The environment in which the permission applies. If omitted, it applies in all environments. */
  env: nameSchema.optional(),
  right: z.enum(rights, `must be one of ${rights.join(', ')}`).default('operator'),
};

export function operatorsOperations(lifecycle: Lifecycle): readonly Operation[] {
  return [
    handle(operatorCommands['operator ls'], ({ clock }) => {
      const { roster } = clusterOf(lifecycle);
      const row = (record: OperatorRecord, state: OperatorRow['state']): OperatorRow => {
        const key = hex(record.publicKey);
        const all = state === 'active' ? roster.rightsOf(key) : (record.rights ?? []);
        return {
          name: record.name,
          key: key.slice(0, 12),
          state,
          rights: permissionRows(all),
          expiresAt: state === 'active' ? null : isoTime(record.expiresAt ?? 0),
        };
      };
      const codes = roster.operatorCodes().filter((one) => isCodeOpen(roster, one, clock.wallMs()));
      return [
        ...roster.operators().flatMap((one) => (one.isToken ? [] : row(one, 'active'))),
        ...codes.map((one) => row(one, 'invited')),
      ];
    }),
    add(lifecycle),
    handle(operatorCommands['operator grant'], {
      params: permissionParams,
      run: async (context, { name, right, env, projects }) => {
        const cluster = clusterOf(lifecycle);
        const record = operatorNamed(cluster, name);
        const { session, sign } = signerOf(cluster, context, 'granting a permission');
        if (record.group !== undefined)
          refuse(`${name} stands for a group`, 'change its permissions with `trellis oidc map`');
        if (record.isToken)
          refuse(`${name} is a token`, 'create another one with `trellis token create`');
        const more = permissionList(cluster.node, { right, env, projects });
        const changed = { seq: record.seq + 1, isFirst: false, rights: more, signedBy: session.id };
        await cluster.keep(seal({ ...record, ...changed }, sign));
        if (right !== 'viewer') reportBypass(context, `gave ${name} the ${right} permission`);
        return { name, rights: cluster.roster.rightsOf(hex(record.publicKey)) };
      },
    }),
    remove(lifecycle),
    revertOperation(lifecycle),
    passwd(lifecycle),
    recover(lifecycle),
  ];
}

function add(lifecycle: Lifecycle): Operation {
  return handle(operatorCommands['operator add'], {
    params: { ...permissionParams, ttlMs: ttlParam.default(86_400_000) },
    run: async (context, { name, right, env, projects, ttlMs }) => {
      const cluster = clusterOf(lifecycle);
      if (cluster.roster.operators().some((one) => one.name === name))
        refuse(
          `operator ${name} already exists`,
          `choose another name, or give them more permissions with \`trellis operator grant ${name}\``,
        );
      const { session, sign } = signerOf(cluster, context, 'adding an operator');
      const granted = permissionList(cluster.node, { right, env, projects });
      const older = cluster.roster.operatorCodes().filter((one) => one.name === name);
      const ending = { by: session.id, reason: 'replaced by a new code', sign };
      for (const { publicKey } of older)
        await revoke(cluster, { subject: 'operator', id: hex(publicKey) }, ending);
      const expiresAtWallMs = context.clock.wallMs() + ttlMs;
      const made = createOperatorCode({
        clusterId: cluster.node.clusterId,
        name,
        rights: granted,
        expiresAtWallMs,
        session: session.id,
        sign,
      });
      await cluster.keep(made.record);
      if (right !== 'viewer') reportBypass(context, `invited ${name} as a new operator`);
      const { code } = made;
      const expiresAt = isoTime(expiresAtWallMs);
      return { name, right, env: env ?? null, code, expiresAt, isReplaced: older.length > 0 };
    },
  });
}

function remove(lifecycle: Lifecycle): Operation {
  return handle(operatorCommands['operator rm'], async (context, { name, dryRun }) => {
    const cluster = clusterOf(lifecycle);
    const { roster, node } = cluster;
    // One operator name can have several keys if invitation codes for that name were used on hosts that could not
    // reach each other.
    const keys = new Set(operatorsNamed(cluster, name).map(({ publicKey }) => hex(publicKey)));
    const isTheirs = (by: string): boolean =>
      keys.has(roster.session(by as SessionId)?.operatorKey ?? '');
    const codes = roster
      .operatorCodes()
      .filter((one) => one.name === name || isTheirs(one.signedBy ?? ''));
    if (keys.size === 0 && codes.length === 0) throw notFound('operator', name);
    if (keys.size > 0) assertAdminLeft(cluster, keys);
    const { session, sign } = signerOf(cluster, context, 'removing an operator');
    const now = context.clock.wallMs();
    const open = roster
      .invites()
      .filter((one) => isTheirs(one.session) && inviteState(roster, one, now) === 'open');
    const changes = node.changesBy(({ session: by }) => isTheirs(by));
    const plan =
      keys.size === 0
        ? [`revoke the invitation code for ${name}`]
        : [
            `revoke all logins of ${name} on all hosts`,
            ...open.map(({ id }) => `revoke invitation ${id.slice(0, 8)}`),
            ...codes
              .filter((one) => one.name !== name)
              .map((one) => `revoke the invitation code for ${one.name}`),
            `keep ${count(changes.length, 'value')} set by ${name}; to revert these changes, run \`trellis operator revert ${name}\``,
          ];
    const held = [...keys].flatMap((key) => roster.rightsOf(key));
    const mayChange = (env: string): boolean =>
      held.some((one) => ['operator', 'admin'].includes(one.right) && (one.env ?? env) === env);
    const remaining = node
      .environments()
      .flatMap((env) => removalNotes(node.at(env), name, mayChange(env)));
    const offers = remaining.flatMap(({ command }) => (command === undefined ? [] : [command]));
    const answer = {
      name,
      wasInvited: keys.size === 0,
      changes: changes.length,
      plan,
      warnings: remaining.map(({ text }) => text),
      ...(offers.length > 0 && { offers }),
    };
    if (dryRun) return answer;
    const ending = { by: session.id, reason: `removed by ${session.operator}`, sign };
    for (const { id } of open) await revoke(cluster, { subject: 'invite', id }, ending);
    for (const { publicKey } of codes)
      await revoke(cluster, { subject: 'operator', id: hex(publicKey) }, ending);
    // Revoke the caller's own key last, because it signs the other revocations.
    const own = roster.session(session.id)?.operatorKey;
    for (const id of [...keys].toSorted((a, b) => Number(a === own) - Number(b === own)))
      await revoke(cluster, { subject: 'operator', id }, ending);
    return answer;
  });
}

function passwd(lifecycle: Lifecycle): Operation {
  return handle(operatorCommands['operator passwd'], {
    params: { passphrase: passphraseParam, newPassphrase: passphraseParam.optional() },
    run: async (context, request) => {
      const cluster = clusterOf(lifecycle);
      const { session, sign } = signerOf(cluster, context, 'changing the passphrase');
      const { operator } = session;
      const next = request.newPassphrase ?? generatePassphrase();
      const resealed = await resealOperator(cluster.roster, {
        passphrase: request.passphrase,
        next,
        operator,
        session: session.id,
        sign,
      });
      if (request.newKey) await renewKey(cluster, context, { session, sign, passphrase: next });
      else await cluster.keep(resealed);
      const { newKey } = request;
      return { operator, newKey, ...shownOnce(request.newPassphrase, next) };
    },
  });
}

/**
 * Replaces an admin's key, which only an admin can do because it creates a new operator record. The old key is revoked,
 * which invalidates anything signed with it afterwards.
 */
async function renewKey(
  cluster: ClusterAccess,
  context: OperationContext,
  { session, sign, passphrase }: Signing & { readonly passphrase: string },
): Promise<void> {
  const { roster, node } = cluster;
  const { clusterId } = node;
  const key = roster.session(session.id)?.operatorKey ?? '';
  const { operator } = session;
  if (!isAdmin(cluster, key))
    refuse(
      'only an admin can replace their own key',
      `ask an admin to run \`trellis operator rm ${operator}\` and then \`trellis operator add ${operator}\``,
    );
  if (context.caller.via !== 'socket' && totpRequirement(node.reader(clusterDoc)) !== 'off')
    refuse(
      'a new key has no second factor, so you could not log in over HTTPS again',
      'run this command on a host, or run `trellis totp require off` first',
    );
  if (operatorsNamed(cluster, operator).some(({ totp }) => totp !== undefined))
    context.progress(
      `${warningMark}the second factor ends with the old key; run \`trellis totp enable\` again`,
    );
  const made = await createOperator({
    clusterId,
    name: operator,
    passphrase,
    isFirst: false,
    rights: [{ right: 'admin' }],
    signedBy: session.id,
    sign,
  });
  await cluster.keep(made.record);
  const nowWallMs = context.clock.wallMs();
  const login = createLogin({ clusterId, operator, operatorKeys: made.keys, nowWallMs });
  const later = cluster.begin(login, context.caller.via === 'socket');
  const signLater = (bytes: Uint8Array): Uint8Array => cluster.sessions.sign(later.id, bytes);
  const ending = { by: later.id, reason: `${operator} has a new key`, sign: signLater };
  await revoke(cluster, { subject: 'operator', id: key }, ending);
}

function recover(lifecycle: Lifecycle): Operation {
  return handle(operatorCommands['operator recover'], {
    params: { recovery: z.string().min(1).max(1_000), passphrase: passphraseParam.optional() },
    run: async (context, request) => {
      const cluster = clusterOf(lifecycle);
      const { roster, node } = cluster;
      const seed = recoverySeed(request.recovery, node.clusterId);
      await cluster.unlocked(seed);
      if (request.check) return { cluster: node.clusterName, operator: null, removed: [] };
      const { name, passphrase = generatePassphrase() } = request;
      assertStrongPassphrase(passphrase, [request.name, node.clusterName]);
      const authority = systemCrypto.keyPair(seed);
      const sign = (bytes: Uint8Array): Uint8Array => authority.sign(bytes);
      const out = operatorsToRemove(roster, request.without);
      const taken = roster.operators().some(({ name }) => name === request.name);
      if (taken && !request.without.includes(request.name))
        refuse(
          `operator ${request.name} already exists`,
          `choose another name with --name, or remove the existing operator with --without ${request.name}`,
        );
      const { clusterId } = node;
      const made = await createOperator({ clusterId, name, passphrase, isFirst: true, sign });
      await cluster.keep(made.record);
      const ending: RevocationSigner = {
        by: 'authority',
        reason: 'removed with the recovery key',
        sign,
      };
      for (const { publicKey } of out)
        await revoke(cluster, { subject: 'operator', id: hex(publicKey) }, ending);
      const nowWallMs = context.clock.wallMs();
      const operatorKeys = made.keys;
      cluster.begin(createLogin({ clusterId, operator: name, operatorKeys, nowWallMs }), true);
      return {
        cluster: node.clusterName,
        operator: request.name,
        removed: out.map(({ name }) => name),
        ...shownOnce(request.passphrase, passphrase),
      };
    },
  });
}

/** Returns the secret seed of a recovery key. Throws INVALID if the key is malformed or belongs to another cluster. */
function recoverySeed(recovery: string, clusterId: ClusterId): Uint8Array {
  const found = parseRecovery(recovery);
  if (found === null) throw invalid('this is not a valid recovery key; check it for typos');
  if (found.clusterId === clusterId) return found.seed;
  throw invalid(`this recovery key is for another cluster (${found.clusterName})`);
}

/**
 * Returns the operators that `operator recover` removes. If two operators have removed each other, at least one of them
 * must be named, because hosts disagree on whose changes are valid until that is settled.
 */
function operatorsToRemove(
  roster: ClusterAccess['roster'],
  without: readonly string[],
): readonly OperatorRecord[] {
  const disputed = roster.disputedOperators();
  const out = [...roster.operators(), ...disputed].filter(({ name }) => without.includes(name));
  const unknown = without.find((name) => !out.some((one) => one.name === name));
  if (unknown !== undefined) throw notFound('operator', unknown);
  if (disputed.length > 0 && !disputed.some((one) => out.includes(one))) {
    const names = disputed.map(({ name }) => name).join(' and ');
    refuse(
      `${names} have removed each other, so hosts disagree on whose changes are valid`,
      'use --without to name the operator that you do not trust',
    );
  }
  return out;
}

// ---- Helpers ----

function revoke(
  cluster: ClusterAccess,
  ended: Parameters<typeof createRevocation>[1],
  ending: RevocationSigner,
): Promise<void> {
  return cluster.keep(createRevocation(cluster.roster, ended, ending));
}

/** Includes the passphrase in the response if it was generated. It is not stored anywhere. */
export function shownOnce(given: string | undefined, used: string): { passphrase?: string } {
  return given === undefined ? { passphrase: used } : {};
}

/** Lists what is left to do in one environment after an operator has been removed. */
function removalNotes(
  node: NodeApi,
  name: string,
  mayChange: boolean,
): readonly { readonly text: string; readonly command?: readonly string[] }[] {
  const warnings = [
    ...approverWarnings(node, name),
    ...(mayChange ? operatorExposure(node, name) : []),
  ];
  const notes = [
    ...warnings.map((text) => ({ text })),
    ...operationHooks.flatMap((hooks) => hooks.remainingAccess?.(node.envView(), name) ?? []),
  ];
  return isHome(node)
    ? notes
    : notes.map(({ text }) => ({ text: `in environment ${node.env}: ${text}` }));
}

function operatorsNamed({ roster }: ClusterAccess, name: string): readonly OperatorRecord[] {
  return roster.operators().filter((one) => one.name === name);
}

export function operatorNamed(cluster: ClusterAccess, name: string): OperatorRecord {
  const [found, another] = operatorsNamed(cluster, name);
  if (another !== undefined)
    refuse(
      `several operators are named ${name}`,
      `remove them all with \`trellis operator rm ${name}\`, then add one again`,
    );
  if (found !== undefined) return found;
  if (cluster.roster.operatorCodes().every((one) => one.name !== name))
    throw notFound('operator', name);
  refuse(
    `${name} has not used their invitation code yet`,
    `run \`trellis operator add ${name} --permission PERMISSION\` to replace the code with one that has the intended permission`,
  );
}

/** Throws CONFLICT if no admin would remain, because only the recovery key could then restore access. */
function assertAdminLeft(cluster: ClusterAccess, leaving: ReadonlySet<string>): void {
  const keys = cluster.roster.operators().map(({ publicKey }) => hex(publicKey));
  if (keys.some((key) => !leaving.has(key) && isAdmin(cluster, key))) return;
  refuse(
    'cannot remove the last admin',
    'add another admin first with `trellis operator add NAME --permission admin`',
  );
}

function isAdmin({ roster }: ClusterAccess, key: string): boolean {
  return roster.rightsOf(key).some(({ right, env }) => right === 'admin' && env === null);
}
