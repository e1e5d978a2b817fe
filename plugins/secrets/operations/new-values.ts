/** Prepares new values of secrets: finds out which have changed, assigns versions, and stores them in the vault. */
import { createHmac, randomBytes } from 'node:crypto';
import { encode } from '../../../crdt/codec.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { secretBytesMax, type Secret } from '../../../crdt/files/secrets.ts';
import { listed } from '../../../crdt/listed.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { withheldReason } from '../../reboots/service.ts';
import { createEntry, inBatches, lettersAndDigits, type Entry } from '../vault/entry.ts';
import { hostStatuses, unknownVault, vaultState, isLost } from '../vault/status.ts';
import type { SecretChange } from './answers.ts';
import { approvePasswords, type PasswordOptions } from './repository-passwords.ts';
import { vaultHosts } from '../service.ts';
import { startGuardAdvice } from '../../../daemon/member/problems/log-location.ts';
import { versionPuts } from '../../../daemon/operations/desired/file-edits.ts';
import { callOf } from '../../../daemon/commands/call.ts';

const requestBytesMax = 512 << 10;

export interface NewValue {
  readonly secret: Pick<Secret, 'id' | 'name' | 'version' | 'generate' | 'isVolatile'>;
  /** Null to generate a value. */
  readonly value: Uint8Array | null;
}

export interface PreparedValues {
  readonly secrets: SecretChange['secrets'];
  readonly puts: readonly LeafPut[];
  /** Stores the values in the vault. Call it before writing `puts`. Throws VAULT_UNAVAILABLE. */
  readonly write: () => Promise<Pick<SecretChange, 'storedOn' | 'notStoredOn'>>;
}

/**
 * The source of salts and generated values. It changes only when values are stored, so that a dry run and the change
 * that follows it arrive at the same plan.
 */
let randomKey = randomBytes(32);

/** Decodes a value from a request. Throws INVALID if it is too large. */
export function decodeValue(name: string, text: string, encoding: 'utf8' | 'base64'): Uint8Array {
  const value = Buffer.from(text, encoding);
  if (value.length <= secretBytesMax) return value;
  throw new ClusterError('INVALID', {
    reason: `the value of secret ${name} has ${value.length} bytes, but the limit is ${secretBytesMax >> 10} kB`,
  });
}

/**
 * `ifUnknown` says what to do when no vault host can compare a value with the current one: store it as a new version,
 * assume that it is unchanged, or throw VAULT_UNAVAILABLE.
 */
export async function prepareValues(
  context: OperationContext,
  values: readonly NewValue[],
  ifUnknown: 'store' | 'skip' | 'fail',
  passwordOptions: PasswordOptions = {},
): Promise<PreparedValues> {
  const isSame = await compare(context, values);
  const drafts = values.map((one) => {
    const { name, version } = one.secret;
    const isComparable = version !== undefined && one.value !== null;
    if (isComparable && !isSame.has(name) && ifUnknown === 'fail')
      throw unavailable(context, `cannot check whether secret ${name} has changed`);
    const isKept = isComparable && (isSame.get(name) ?? ifUnknown === 'skip');
    return { secret: one.secret, entry: isKept ? null : entryFor(one) };
  });
  const changed = drafts.flatMap(({ secret, entry }) =>
    entry === null ? [] : { secret, ...entry },
  );
  const changes = changed.map(({ secret, id, value }) => ({
    secret,
    next: { secretValue: Buffer.from(value).toString() },
    puts: versionPuts(secret, id),
  }));
  const addKeys = await approvePasswords(context, changes, passwordOptions);
  return {
    secrets: drafts.map(({ secret: { name, version = '' }, entry }) => ({
      name,
      version: entry?.id ?? version,
      isChanged: entry !== null,
    })),
    puts: changes.flatMap(({ puts }) => puts),
    write: async () => {
      await addKeys();
      return await store(context, changed);
    },
  };
}

function entryFor({ secret: { name, version, generate = 0 }, value }: NewValue): Entry {
  const derive = (purpose: string): Uint8Array =>
    createHmac('sha256', randomKey)
      .update(encode([purpose, name, version ?? '', value]))
      .digest();
  return createEntry(
    name,
    value ?? lettersAndDigits(derive('value'), '', generate),
    derive('salt'),
  );
}

/** Returns the vault hosts that may be given values now, starting with this host. */
function usableHosts(context: OperationContext): readonly HostView[] {
  const node = nodeOf(context);
  return (vaultHosts(node, context.leases) ?? [])
    .filter((host) => isOnline(host) && withheldReason(node, host.id) === null)
    .toSorted((a, b) => Number(b.id === node.self.host) - Number(a.id === node.self.host));
}

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/** Asks the vault hosts which values equal the current ones. Secrets that none of them can read are omitted. */
async function compare(
  context: OperationContext,
  values: readonly NewValue[],
): Promise<ReadonlyMap<string, boolean>> {
  const known = new Map<string, boolean>();
  // Comparing would let a viewer guess passwords.
  if (context.caller.session === null || context.isViewer === true) return known;
  const all = values.flatMap(({ secret: { name, version }, value }) =>
    version === undefined || value === null ? [] : { name, version, value: base64(value) },
  );
  const unknown = (): typeof all => all.filter(({ name }) => !known.has(name));
  for (const host of usableHosts(context))
    for (const secrets of inBatches(unknown(), requestBytesMax)) {
      const call = callOf('secret/compare', { secrets });
      const results = await context.remote(host.id, call).catch((error: unknown) => {
        context.log.debug('secrets.not-compared', { host: host.name, reason: reasonOf(error) });
        return [];
      });
      for (const [index, { name }] of secrets.entries())
        if (typeof results[index] === 'boolean') known.set(name, results[index]);
    }
  // If the current value has been lost, any value replaces it.
  const holders = hostStatuses(nodeOf(context)).filter(({ isVault }) => isVault);
  for (const { name } of unknown()) if (isLost(name, holders)) known.set(name, false);
  return known;
}

async function store(
  context: OperationContext,
  entries: readonly (Entry & Pick<NewValue, 'secret'>)[],
): ReturnType<PreparedValues['write']> {
  if (entries.length === 0) return { storedOn: [], notStoredOn: [] };
  randomKey = randomBytes(32);
  const all = entries.map(({ name, salt, value, secret }) => ({
    name,
    salt: base64(salt),
    value: base64(value),
    isVolatile: secret.isVolatile === true,
  }));
  const hosts = usableHosts(context);
  const results = await Promise.allSettled(
    hosts.map(async ({ id }) => {
      for (const secrets of inBatches(all, requestBytesMax))
        await context.remote(id, callOf('secret/store', { secrets }));
    }),
  );
  const storedOn = hosts.flatMap(({ name }, i) => (results[i]?.status === 'fulfilled' ? name : []));
  const failure = results.find((one) => one.status === 'rejected');
  if (storedOn.length === 0)
    throw failure === undefined ? unavailable(context, 'cannot store the value') : failure.reason;
  const names = (vaultHosts(nodeOf(context), context.leases) ?? []).map(({ name }) => name);
  return {
    storedOn: storedOn.toSorted(),
    notStoredOn: names.filter((name) => !storedOn.includes(name)).toSorted(),
  };
}

function unavailable(context: OperationContext, what: string): ClusterError {
  const node = nodeOf(context);
  const hosts = vaultHosts(node, context.leases);
  const fail = (reason: string, todo: string): ClusterError =>
    new ClusterError('VAULT_UNAVAILABLE', { what, reason, todo });
  if (hosts === null) return fail(unknownVault, `${startGuardAdvice}; or use another host`);
  if (hosts.length === 0)
    return fail(
      `environment ${node.env} has no hosts`,
      `add one with \`trellis invite --env ${node.env}\``,
    );
  if (usableHosts(context).length > 0 && vaultState(hostStatuses(node)) === 'closed')
    return fail('the vault is closed', 'run `trellis login` to open it');
  const names = listed(hosts.map(({ name }) => name));
  return fail(`no vault host (${names}) is available`, 'run `trellis secret vault`');
}
