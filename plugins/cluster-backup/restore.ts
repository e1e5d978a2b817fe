/** Opens a backup for `trellis init --restore`, and writes its contents to the new cluster. */
import { hostname } from 'node:os';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { beginLeaf } from '../../crdt/kinds/storage.ts';
import { boundariesLevel, knownLevel } from '../../crdt/levels.ts';
import { postponeIsolation } from '../../crdt/projects/isolation.ts';
import { listed } from '../../crdt/listed.ts';
import { awaitingRestore, isAwaitingRestore } from '../../crdt/restored-storage.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { RestoreRequest } from '../../daemon/operations/operation-hooks.ts';
import { rebuildPuts } from '../git/service.ts';
import { vaultKey } from '../secrets/service.ts';
import { readArchive, readHeader, tooNew, unusable, type Header } from './archive.ts';
import { formatCounts } from './cli/views.ts';
import { countsOf, putsOf, type Contents } from './contents.ts';
import { restoredAtPointer, restoredHostPointer } from './schema.ts';
import type { Control, InitRequest } from '../../daemon/operations/cluster/lifecycle.ts';
import { commit, proposePresent } from '../../daemon/operations/planning/planning.ts';
import { editDocument } from '../../daemon/operations/edit-document.ts';
import { needsApproval } from '../../daemon/health/plans/waiting-steps.ts';
import { requestApproval } from '../../daemon/operations/planning/approval.ts';
import { isoTime } from '../../daemon/base/format-time.ts';
import { dnsLabelOf } from '../../daemon/trust/identity.ts';
import { parseRecovery } from '../../daemon/trust/recovery.ts';
import { requirementPointer } from '../../daemon/trust/second-factor.ts';
import { unsealSeed } from '../../daemon/trust/operators.ts';

/** Well below the size limit of one edit. */
const editCharsMax = 512 << 10;
/** Records of the old cluster's hosts and disks. System versions stay, so that their numbers are not used again. */
const hardwareSettings = /^\/(pools|volumes|metal\/(machine|rescue|window))\//;

export async function openBackup(request: RestoreRequest, control: Control): Promise<InitRequest> {
  const { file, recovery } = request;
  const header = await readHeader(file);
  control.progress('opening and verifying the backup');
  const { seed, operator } = await unlock(request, header, control.signal);
  const contents = await readArchive(file, { seed }, control.signal);
  if (contents.level > knownLevel) throw tooNew(file, `feature level ${contents.level}`);
  if ((request.env ?? contents.env) !== contents.env)
    throw unusable(`${file} is a backup of environment ${contents.env}`, 'omit --env');
  const [only, second] = contents.hosts;
  const hostName = request.hostName ?? (second ? null : only?.name) ?? dnsLabelOf(hostname());
  const host = contents.hosts.find(({ name }) => name === hostName);
  const others = contents.hosts.filter((one) => one !== host);
  const roles = request.roles.length > 0 ? request.roles : (host?.roles ?? []);
  const operators = contents.operators.filter(({ name }) => recovery === null || name !== operator);
  const names = [...new Set([operator, ...operators.map(({ name }) => name)])].toSorted();
  const counts = countsOf(contents);
  const notes = [
    `it has ${formatCounts(counts)}`,
    `operators: ${listed(names, names.length)}; ${describeAdmin(contents, operator, recovery !== null)}`,
    `this host has ${roles.length === 0 ? 'no roles' : `the roles: ${roles.join(', ')}`}${host ? '' : `; the backup has no host named ${hostName}`}`,
    'the old recovery key opens only old backups',
    ...contents.omitted.map((text) => `not restored: ${text}`),
  ];
  return {
    name: request.name ?? contents.cluster,
    env: contents.env,
    operator,
    passphrase: recovery === null ? null : request.passphrase,
    hostName,
    roles,
    meta: { ...host?.meta, ...request.meta },
    recoveryFile: request.recoveryFile,
    restore: {
      operators,
      seed: recovery === null ? Uint8Array.from(seed) : null,
      fill: async (context, find) => {
        context.progress('restoring files and secrets');
        await readArchive(file, { seed }, context.signal, (bytes) => context.blobs.put(bytes));
        seed.fill(0);
        const entries = contents.secrets.map(({ isVolatile: _isVolatile, ...entry }) => entry);
        const volatile = contents.secrets.flatMap(({ id, isVolatile }) => (isVolatile ? id : []));
        if (entries.length > 0) await find(vaultKey)!.add(entries, new Set(volatile));
        const pending = await restoreConfiguration(context, { ...contents, hosts: others });
        const waiting = [...nodeOf(context).envView().storage.values()].filter(isAwaitingRestore);
        return {
          createdAt: isoTime(contents.createdMs),
          counts,
          operators: names,
          roles,
          hosts: others.map(({ name }) => name),
          storage: waiting.map(({ name }) => name),
          notes: [...notes, ...pending],
        };
      },
    },
  };
}

/** Returns the private key that opens the backup, and the name of the new cluster's first operator. */
async function unlock(
  { file, recovery, passphrase, operator }: RestoreRequest,
  header: Header,
  signal: AbortSignal,
): Promise<{ readonly seed: Uint8Array; readonly operator: string }> {
  if (recovery !== null) {
    const key = parseRecovery(recovery);
    if (key === null) throw unusable('this is not a valid recovery key', 'check it for typos');
    if (key.clusterId === header.clusterId) return { seed: key.seed, operator };
    const todo = `use the key that cluster ${header.cluster} had when the backup was made`;
    throw unusable(`this recovery key does not open ${file}`, todo);
  }
  const namedFirst = header.operators.toSorted(
    (a, b) => Number(b.name === operator) - Number(a.name === operator),
  );
  for (const { name, publicKey, sealed } of namedFirst) {
    signal.throwIfAborted();
    const seed = sealed && passphrase && (await unsealSeed(sealed, publicKey, passphrase));
    if (seed) return { seed, operator: name };
  }
  const names = header.operators.map(({ name }) => name).toSorted();
  const todo = `use the passphrase that ${names.join(' or ') || 'an operator'} had when the backup was made, or the recovery key with --key-file`;
  throw unusable(`this passphrase does not open ${file}`, todo);
}

/** The operator who restores gets the new recovery key, which can create admins, and so is an admin from the start. */
function describeAdmin({ operators }: Contents, name: string, isNew: boolean): string {
  const known = operators.find((one) => one.name === name);
  if (isNew) return `${name} is ${known ? 'an admin with a new passphrase' : 'a new admin'}`;
  const isAdmin = known?.rights?.some(({ right, env }) => right === 'admin' && env === undefined);
  return `all keep their passphrases${isAdmin === true ? '' : `, and ${name} is now an admin`}`;
}

/** Writes the configuration and deploys it. Returns a note if that needs a second operator. */
export async function restoreConfiguration(
  context: OperationContext,
  contents: Pick<Contents, 'totpRequirement' | 'level' | 'fields' | 'hosts' | 'createdMs'>,
): Promise<readonly string[]> {
  const { fields, hosts, createdMs, totpRequirement: value = 'off' } = contents;
  context.progress('restoring the configuration');
  const node = nodeOf(context);
  const message = `restore the backup of ${isoTime(createdMs)}`;
  const origin: LeafPut[] = [
    { object: 'settings', pointer: restoredAtPointer, value: context.clock.wallMs() },
    ...hosts.map(({ name, roles, meta }): LeafPut => {
      return { object: 'settings', pointer: restoredHostPointer(name), value: [roles, meta] };
    }),
  ];
  let chars = 0;
  const batches = Map.groupBy(fields, (one) => Math.floor((chars += one.length) / editCharsMax));
  await editDocument(context, { message, puts: origin });
  const required: LeafPut = { object: 'settings', pointer: requirementPointer, value };
  if (value !== 'off') await editDocument(context, { message, puts: [required] }, 'cluster');
  for (const batch of batches.values()) {
    context.signal.throwIfAborted();
    await editDocument(context, { message, puts: batch.map(putsOf).flatMap(withoutHostState) });
  }
  const last = [
    ...rebuildPuts(node.envView()),
    ...(contents.level < boundariesLevel ? postponeIsolation(node.envView()) : []),
  ];
  if (last.length > 0) await editDocument(context, { message, puts: last });
  // A caller who has gone would never see the new recovery key.
  context.signal.throwIfAborted();
  const proposal = proposePresent(node);
  if (needsApproval(node, proposal.inputs)) {
    const { details } = await requestApproval(context, proposal.inputs, { isReviewed: true });
    return [
      `nothing runs until a second operator runs \`trellis plan approve ${String(details['id'])}\`, or you run \`trellis env set approval off\``,
    ];
  }
  if (proposal.isNews) await commit(context, proposal);
  return [];
}

/** Drops hardware records, unfreezes leases, and makes a storage wait for its data unless it is on a shared file system. */
function withoutHostState(puts: readonly LeafPut[]): readonly LeafPut[] {
  if (puts[0]?.object === 'settings')
    return puts.filter(({ pointer }) => !hardwareSettings.test(pointer));
  const fields = new Map(puts.map(({ pointer, value }) => [pointer, value]));
  const kept = puts.filter(({ pointer }) => pointer !== '/begin' && pointer !== '/lease/frozen');
  if (fields.get('/kind') !== 'storage' || fields.get('/isShared') === true) return kept;
  return [
    { object: puts[0]!.object, pointer: '/begin', value: beginLeaf(awaitingRestore) },
    ...kept,
  ];
}
