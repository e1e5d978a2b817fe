/** The `trellis totp` commands, and the login over HTTPS that checks the second factor. */
import { base32nopad } from '@scure/base';
import { equalBytes } from '../../../crdt/codec.ts';
import { clusterDoc } from '../../../crdt/environments.ts';
import { hex } from '../../../crdt/ids.ts';
import { seal, type OperatorRecord } from '../../../crdt/records.ts';
import { totpCommands as commands } from '../../commands/core/totp.ts';
import type { TotpSetup, TotpStatus } from '../../answers/operator.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import type { EditSession, NodeApi } from '../../node-api.ts';
import { systemRandom } from '../../base/random.ts';
import { withSeed } from '../../trust/operators.ts';
import {
  type CodeVerifier,
  needsTotp,
  recoveryCodeCount,
  recoveryCodes,
  requirementPointer,
  stepOf,
  totpRequirement,
  totpSecret,
} from '../../trust/second-factor.ts';
import { clusterOf, type ClusterAccess, type Lifecycle } from '../cluster/lifecycle.ts';
import { editDocument } from '../edit-document.ts';
import { handle } from '../handle.ts';
import { sessionOf, type Operation, type OperationContext } from '../operation.ts';
import { warningMark } from '../../answers/wire.ts';
import { operatorNamed, passphraseParam } from './operators.ts';
import { assertLevelEverywhere } from './permission-list.ts';

export async function loginWithCode(
  cluster: ClusterAccess,
  codes: CodeVerifier,
  { code, ...request }: { operator: string | null; passphrase: string; code: string | undefined },
): Promise<EditSession> {
  let spent: { record: OperatorRecord; index: number } | undefined;
  const verify = (seed: Uint8Array, record: OperatorRecord): void => {
    if (record.totp === undefined && isRequired(cluster, record))
      throw new ClusterError('TOTP_NOT_ENABLED', { operator: record.name });
    const index = codes.verify(record, seed, code);
    if (index !== undefined) spent = { record, index };
  };
  const session = await cluster.login({ ...request, isKept: false, verify });
  if (spent !== undefined) {
    const { record, index } = spent;
    await store(
      cluster,
      session,
      record,
      (totp) => totp && { ...totp, used: [...totp.used, index] },
    );
    const text = `${record.name} has logged in with a recovery code`;
    cluster.node.emit({ kind: 'operator.recovery-code', severity: 'warn', text });
  }
  return session;
}

/** Tells a new operator that this login is their chance to set up a required second factor. */
export function remindOfTotp(
  context: OperationContext,
  cluster: ClusterAccess,
  name: string,
): void {
  if (isRequired(cluster, operatorNamed(cluster, name)))
    context.progress(
      `${warningMark}your next login over HTTPS needs a second factor; run \`trellis totp enable\` now`,
    );
}

export function totpOperations(lifecycle: Lifecycle, codes: CodeVerifier): readonly Operation[] {
  const params = { passphrase: passphraseParam };
  const withOwnKey = <Result>(
    context: OperationContext,
    passphrase: string,
    use: (own: OwnKey) => Promise<Result>,
  ): Promise<Result> => {
    const cluster = clusterOf(lifecycle);
    const session = sessionOf(context, 'changing the second factor');
    const request = {
      operator: session.operator,
      passphrase,
      isKept: context.caller.via === 'socket',
    };
    return withSeed(cluster.roster, request, (seed, record) =>
      use({ cluster, session, seed, record }),
    );
  };
  return [
    handle(commands['totp status'], () => statusOf(clusterOf(lifecycle))),
    handle(commands['totp prepare'], {
      params,
      run: (context, { passphrase }) => withOwnKey(context, passphrase, prepare),
    }),
    handle(commands['totp enable'], {
      params,
      run: (context, { passphrase, setup: salt = '', code = '' }) =>
        withOwnKey(context, passphrase, async ({ cluster, session, seed, record }) => {
          assertCanEnable(cluster.node, record);
          if (stepOf(code, totpSecret(seed, salt), context.clock.wallMs()) === undefined)
            throw new ClusterError('TOTP_REFUSED');
          await store(cluster, session, record, () => ({ salt, used: [] }));
          return { operator: record.name, recoveryCodes: recoveryCodes(seed, salt) };
        }),
    }),
    handle(commands['totp disable'], {
      params,
      run: (context, { passphrase, code }) =>
        withOwnKey(context, passphrase, async ({ cluster, session, seed, record }) => {
          if (context.caller.via !== 'socket') codes.verify(record, seed, code);
          return await remove(cluster, session, record);
        }),
    }),
    handle(commands['totp reset'], (context, { name }) => {
      const cluster = clusterOf(lifecycle);
      const session = sessionOf(context, 'totp reset');
      if (session.operator === name && context.caller.via !== 'socket')
        refuse('removing your own second factor needs a code', 'run `trellis totp disable`');
      return remove(cluster, session, operatorNamed(cluster, name));
    }),
    handle(commands['totp require'], async (context, { who }) => {
      const cluster = clusterOf(lifecycle);
      const { operator } = sessionOf(context, 'totp require');
      if (who !== 'off') assertLevelEverywhere(cluster.node, 'a second factor');
      if (
        who !== 'off' &&
        context.caller.via !== 'socket' &&
        !operatorNamed(cluster, operator).totp
      )
        refuse('you could not log in over HTTPS again', 'run `trellis totp enable` first');
      const puts = [
        { object: 'settings', pointer: requirementPointer, value: who === 'off' ? null : who },
      ] as const;
      await editDocument(context, { message: `require a second factor: ${who}`, puts }, clusterDoc);
      return statusOf(cluster);
    }),
  ];
}

interface OwnKey {
  readonly cluster: ClusterAccess;
  readonly session: EditSession;
  readonly seed: Uint8Array;
  readonly record: OperatorRecord;
}

async function prepare({ cluster: { node }, seed, record }: OwnKey): Promise<TotpSetup> {
  assertCanEnable(node, record);
  const setup = hex(systemRandom.bytes(16));
  const secret = base32nopad.encode(totpSecret(seed, setup));
  const url = `otpauth://totp/Trellis:${record.name}@${node.clusterName}?secret=${secret}&issuer=Trellis`;
  const { data } = (await import('uqr')).encode(url, { border: 2 });
  return { setup, secret, url, qr: data.map((row) => row.map(Number).join('')) };
}

async function remove(
  cluster: ClusterAccess,
  session: EditSession,
  record: OperatorRecord,
): Promise<TotpStatus> {
  if (record.totp === undefined)
    refuse(`${record.name} has no second factor`, 'see `trellis totp status`');
  await store(cluster, session, record, () => undefined);
  return statusOf(cluster);
}

function assertCanEnable(node: NodeApi, { name, totp }: OperatorRecord): void {
  // A host of an earlier release, in any environment, would accept the passphrase alone.
  assertLevelEverywhere(node, 'a second factor');
  if (totp !== undefined)
    refuse(
      `${name} already has a second factor`,
      'to replace it, run `trellis totp disable` first',
    );
}

function isRequired({ node, roster }: ClusterAccess, record: OperatorRecord): boolean {
  return needsTotp(totpRequirement(node.reader(clusterDoc)), roster, record);
}

function statusOf(cluster: ClusterAccess): TotpStatus {
  return {
    required: totpRequirement(cluster.node.reader(clusterDoc)),
    operators: cluster.roster
      .operators()
      .filter(({ isToken }) => isToken !== true)
      .map((record) => ({
        name: record.name,
        isEnabled: record.totp !== undefined,
        isRequired: isRequired(cluster, record),
        recoveryCodes: record.totp === undefined ? 0 : recoveryCodeCount - record.totp.used.length,
      })),
  };
}

/** Changes the operator's newest record, because another may have arrived while the passphrase was checked. */
function store(
  cluster: ClusterAccess,
  { id }: EditSession,
  seen: OperatorRecord,
  change: (totp: OperatorRecord['totp']) => OperatorRecord['totp'],
): Promise<void> {
  const newest = cluster.roster
    .operators()
    .find(({ publicKey }) => equalBytes(publicKey, seen.publicKey));
  const { rights: _, totp: before, ...own } = newest ?? seen;
  const totp = change(before);
  const record = { ...own, ...(totp && { totp }), seq: own.seq + 1, isFirst: false, signedBy: id };
  return cluster.keep(seal(record, (bytes) => cluster.sessions.sign(id, bytes)));
}
