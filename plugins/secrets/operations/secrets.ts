/** `trellis secret …`: lists secrets, changes their values, and updates the services that use them. */
import { z } from 'zod';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import { secretsInTexts } from '../../../crdt/file/templates.ts';
import { secretNameError, type Secret, signOnSecretPrefix } from '../../../crdt/files/secrets.ts';
import { commandSource, objectToLeaves } from '../../../crdt/kinds/object.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { ClusterError, invalid, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import commands from '../commands.ts';
import { usersBySecret } from '../users.ts';
import { isText } from '../vault/entry.ts';
import { hostStatuses } from '../vault/status.ts';
import type { SecretChange, SecretRow } from './answers.ts';
import { decodeValue, prepareValues, type PreparedValues } from './new-values.ts';
import { waitForHostFiles } from '../../files/service.ts';
import { credentialError, credentialUsers, refuseCredentialsInUse } from '../credentials.ts';
import { exposureWarnings, secretsSeenBy, tokenAdvice, type ExposedSecret } from './exposure.ts';
import {
  approvePasswords,
  repositoryPasswords,
  type PasswordOptions,
} from './repository-passwords.ts';
import { isOnline } from '../../../crdt/model.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { authorsOf } from '../../../daemon/operations/history/authors.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { newFileErrors, versionPuts } from '../../../daemon/operations/desired/file-edits.ts';
import { objectIds } from '../../../daemon/operations/object-ids.ts';
import { tryDocument } from '../../../daemon/operations/edit-document.ts';
import { viewAfter } from '../../../daemon/operations/planning/plan-after.ts';
import { changeServices, type Change } from '../../../daemon/operations/services/service-change.ts';
import { removalPuts } from '../../../daemon/operations/desired/remove-objects.ts';
import { handle } from '../../../daemon/operations/handle.ts';

const importedMax = 1_000;
const nothingStored = { storedOn: [], notStoredOn: [] };

export const secretOperations: readonly Operation[] = [
  handle(commands['secret ls'], (context, given) => rowsOf(nodeOf(context, given), given.prefix)),
  handle(commands['secret put'], (context, given) => {
    const todo = tokenAdvice(given.name);
    if (todo !== null) refuse(`${given.name} is a token that Trellis creates itself`, todo);
    const value = decodeValue(given.name, given.secretValue, given.encoding);
    return putValues(context, given, new Map([[given.name, value]]));
  }),
  handle(commands['secret import'], {
    params: {
      secrets: z
        .record(z.string(), z.string())
        .refine(
          (all) => Object.keys(all).length <= importedMax,
          `has more than ${importedMax} entries`,
        ),
    },
    run: (context, given) => {
      const values = Object.entries(given.secrets).map(
        ([name, text]) => [name, decodeValue(name, text, 'utf8')] as const,
      );
      return putValues(context, given, new Map(values));
    },
  }),
  handle(commands['secret renew'], async (context, given) => {
    const node = nodeOf(context, given);
    const { names = [], seenBy } = given;
    if ((names.length === 0) === (seenBy === undefined)) {
      const reason = 'give either the names of secrets or --seen-by';
      throw new ClusterError('USAGE', { reason, command: 'secret renew' });
    }
    const seen = seenBy === undefined ? [] : secretsSeenBy(context, seenBy);
    const isRenewable = ({ generate, isPassword }: ExposedSecret): boolean =>
      generate !== undefined && !isPassword;
    const secrets = [
      ...[...new Set(names)].map((name) => findSecret(node, name)),
      ...seen.filter(isRenewable),
    ];
    const manual = secrets.find(({ generate }) => generate === undefined);
    if (manual !== undefined)
      refuse(
        `secret ${manual.name} is not generated`,
        `set a new value with \`trellis secret put ${manual.name}\``,
      );
    const values = secrets.map((secret) => ({ secret, value: null }));
    const answer: SecretChange =
      values.length === 0
        ? { hash: null, changed: 0, secrets: [], ...nothingStored }
        : await change(context, given, 'renew', await prepareValues(context, values, 'store'));
    const left = seen.filter((secret) => !isRenewable(secret));
    const warnings = [...(answer.warnings ?? []), ...exposureWarnings(seenBy ?? '', left)];
    return { ...answer, warnings };
  }),
  handle(commands['secret rollback'], async (context, given) => {
    const secret = findSecret(nodeOf(context, given), given.name);
    const { name, previous } = secret;
    if (previous === undefined)
      refuse(
        `secret ${name} has no previous value`,
        `set a new value with \`trellis secret put ${name}\``,
      );
    const puts = versionPuts(secret, previous);
    await approvePasswords(context, [{ secret, next: { version: previous }, puts }], given);
    return await change(context, given, 'roll back', {
      secrets: [{ name, version: previous, isChanged: true }],
      puts,
      write: () => Promise.resolve(nothingStored),
    });
  }),
  handle(commands['secret rm'], (context, given) => {
    const node = nodeOf(context, given);
    const names = [...new Set(given.names)];
    const puts = names.flatMap((name) => removalPuts(node.envView(), 'secret', name));
    const users = usersBySecret(node.planInputs());
    const used = names.find((name) => users.has(name));
    if (used !== undefined)
      refuse(
        `secret ${used} is used by ${firstOf(users.get(used) ?? [])}`,
        'remove it from the files that refer to it, and apply them first',
      );
    refuseCredentialsInUse(node, names, given.force);
    const passwords = repositoryPasswords(node);
    const password = names.find((name) => passwords.has(name));
    if (password !== undefined && !given.force)
      refuse(
        `secret ${password} is the password of the removed repository ${passwords.get(password)}, whose backups cannot be read without it`,
        'add --force if you have a copy of the password or no longer need those backups',
      );
    const message = `remove secret ${firstOf(names)}`.slice(0, 400);
    const actions = names.map((name) => `remove secret ${name}`);
    const noPlan = names.every((name) => name.startsWith(signOnSecretPrefix));
    return editAndPlan(context, { ...given, actions, noPlan }, { message, puts });
  }),
];

function findSecret(node: NodeApi, name: string): Secret {
  const secret = node.envView().secrets.get(name);
  if (secret !== undefined) return secret;
  throw new ClusterError('NOT_FOUND', { kind: 'secret', name, list: 'trellis secret ls' });
}

/** Sets the values of secrets, and creates those that no file has declared. */
async function putValues(
  context: OperationContext,
  given: Change & PasswordOptions & { readonly volatile: boolean },
  values: ReadonlyMap<string, Uint8Array>,
): Promise<SecretChange> {
  const node = nodeOf(context, given);
  const newId = objectIds(context, node);
  const created: LeafPut[] = [];
  const all = [...values].map(([name, value]) => {
    const known = node.envView().secrets.get(name);
    refuseUnsuitable(name, known, given.volatile);
    const reason = credentialError(node.envView(), () => node.planInputs(), { name, value });
    if (reason !== null) throw invalid(reason);
    if (!isText(value)) refuseBinary(node, name);
    if (known !== undefined) return { secret: known, value };
    const spec = { name, ...(given.volatile && { isVolatile: true as const }) };
    const id = newId('secret', name);
    for (const [pointer, leaf] of objectToLeaves('secret', { ...spec, source: commandSource }))
      created.push({ object: id, pointer, value: leaf });
    created.push({ object: 'names', pointer: pointerOf('secret', name), value: id });
    return { secret: { id, ...spec }, value };
  });
  const prepared = await prepareValues(context, all, 'store', given);
  return await change(context, given, 'set', { ...prepared, puts: [...created, ...prepared.puts] });
}

function refuseUnsuitable(name: string, known: Secret | undefined, isVolatile: boolean): void {
  // The name is not repeated, because it may be a value that was typed in the wrong place.
  const fault = secretNameError(name);
  if (fault !== null) throw new ClusterError('INVALID', { reason: `a secret's name ${fault}` });
  if (known?.isPerHost === true)
    refuse(
      `secret ${name} is generated for each host`,
      `generate new values with \`trellis secret renew ${name}\``,
    );
  if (known !== undefined && isVolatile && known.isVolatile !== true)
    refuse(
      `secret ${name} already exists and is persistent`,
      'declare it with `volatile: true` in a file, and apply that file first',
    );
}

function refuseBinary(node: NodeApi, name: string): void {
  const user = [...node.envView().services.values()].find(({ env, command, health }) =>
    secretsInTexts([...Object.values(env), ...command, ...(health?.command ?? [])]).includes(name),
  );
  if (user === undefined) return;
  const reason = `the new value of secret ${name} is not text, but ${user.name} uses it in a variable or command`;
  throw invalid(reason);
}

/** Stores prepared values, records their versions, and rolls them out. */
async function change(
  context: OperationContext,
  given: Change,
  verb: string,
  { secrets, puts, write }: PreparedValues,
): Promise<SecretChange> {
  const node = nodeOf(context, given);
  const names = secrets.map(({ name }) => name);
  const message = `${verb} secret ${firstOf(names)}`.slice(0, 400);
  const after = viewAfter(node, puts);
  const reason = newFileErrors(node, after);
  if (reason !== '') throw invalid(reason);
  // Check the feature level and the permissions before a value leaves this host.
  tryDocument(context, { message, puts });
  const stored = given.dryRun ? nothingStored : await write();
  const users = usersBySecret(node.planInputs({ view: after, without: null }));
  const services = [...new Set(names.flatMap((name) => users.get(name) ?? []))].flatMap(
    (name) => after.services.get(name) ?? [],
  );
  const answer = await changeServices(context, given, { services, message, also: puts }, () => []);
  const files = [...after.configFiles.values()].filter((file) =>
    names.some((name) => users.get(name)?.includes(`file ${file.name}`)),
  );
  if (given.wait && !given.dryRun && !given.noPlan)
    await waitForHostFiles(context, files, given.timeoutMs);
  return { ...answer, secrets, ...stored };
}

async function rowsOf(node: NodeApi, prefix = ''): Promise<readonly SecretRow[]> {
  const secrets = [...node.envView().secrets.values()]
    .filter(({ name }) => name.startsWith(prefix))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const authors = await authorsOf(
    node,
    secrets.flatMap(({ id, version }) =>
      version === undefined ? [] : { object: id, pointer: '/version', value: version },
    ),
  );
  const inputs = node.planInputs();
  const users = [usersBySecret(inputs), credentialUsers(node.envView(), inputs)];
  const statuses = hostStatuses(node).toSorted((a, b) => (a.host.name < b.host.name ? -1 : 1));
  const waiting = statuses.filter(({ host, missing }) => isOnline(host) && missing.length > 0);
  const vault = statuses.filter(({ isVault, stored }) => isVault && stored > 0);
  return secrets.map(({ id, name, version, source, ...secret }) => ({
    name,
    version: version ?? null,
    previous: secret.previous ?? null,
    isVolatile: secret.isVolatile === true,
    isPerHost: secret.isPerHost === true,
    generate: secret.generate ?? null,
    description: secret.description ?? '',
    setBy: authors.get(id) ?? null,
    usedBy: users.flatMap((one) => one.get(name) ?? []),
    waitingHosts: waiting.flatMap(({ host, missing }) => (missing.includes(name) ? host.name : [])),
    storedOn: vault.flatMap(({ host, lacking }) =>
      version === undefined || lacking.includes(name) ? [] : host.name,
    ),
    source,
  }));
}
