/** Stores secrets during `apply`, and reports hosts that cannot get theirs. */
import { firstOf, listed } from '../../crdt/listed.ts';
import { objectRefs } from '../../daemon/base/problem.ts';
import { defineHooks, type ApplyValues } from '../../daemon/operations/operation-hooks.ts';
import { guardPasswords } from './operations/repository-passwords.ts';
import {
  hostStatuses,
  vaultState,
  reasonCodeOf,
  digestOf,
  secretsTopic,
  type SecretsFact,
  type HostStatus,
} from './vault/status.ts';
import { exposureHooks } from './operations/exposure.ts';
import { dnsSecretSettings } from '../sites/service.ts';
import { refuseCredentialsInUse } from './credentials.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { withheldReason } from '../reboots/service.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import type { DesiredFile } from '../../crdt/file/desired-file.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import {
  decodeValue,
  prepareValues,
  type NewValue,
  type PreparedValues,
} from './operations/new-values.ts';
import { warningMark } from '../../daemon/answers/wire.ts';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { secretsFor, versionsInUse } from './vault/needs.ts';
import { startGuardAdvice } from '../../daemon/member/problems/log-location.ts';
import { resultOf, type CheckResult } from '../../daemon/health/check-result.ts';
import { objectIds } from '../../daemon/operations/object-ids.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { CopySurvey, SoleCopy } from '../../daemon/operations/data/copy-survey.ts';

/** Stores the secrets that come with an applied file, and generates the values that it declares with `generate`. */
async function prepareApply(
  context: OperationContext,
  file: DesiredFile,
  { secrets = {}, set = {}, dryRun }: ApplyValues,
): Promise<PreparedValues | null> {
  const node = nodeOf(context);
  const known = node.envView().secrets;
  const declared = new Map(file.secrets?.map((spec) => [spec.name, spec]));
  const given = new Map<string, Uint8Array | null>();
  for (const { name, generate } of declared.values())
    if (generate !== undefined && known.get(name)?.version === undefined) given.set(name, null);
  for (const [name, text] of Object.entries(set))
    if ((declared.get(name) ?? known.get(name))?.isConfig === true)
      given.set(name, decodeValue(name, text, 'utf8'));
  for (const [name, text] of Object.entries(secrets))
    given.set(name, decodeValue(name, text, 'base64'));
  if (given.size === 0) return null;
  const newId = objectIds(context, node);
  const values = [...given].map(([name, value]): NewValue => {
    const [spec, now] = [declared.get(name), known.get(name)];
    if (spec === undefined && now === undefined)
      throw new ClusterError('NOT_FOUND', { kind: 'secret', name, list: 'trellis secret ls' });
    const { generate, isVolatile } = spec ?? now ?? {};
    const secret = {
      id: now?.id ?? newId('secret', name),
      name,
      ...(now?.version !== undefined && { version: now.version }),
      ...(generate !== undefined && { generate }),
      ...(isVolatile === true && { isVolatile }),
    };
    return { secret, value };
  });
  const isKnown = values.some(
    ({ secret, value }) => secret.version !== undefined && value !== null,
  );
  if (isKnown && (context.caller.session === null || context.isViewer === true))
    context.progress(
      `${warningMark}changed values of secrets are not shown: run \`trellis login\` as an operator to compare them`,
    );
  // Treating unknown values as new would restart services although nothing has changed.
  return await prepareValues(context, values, dryRun ? 'skip' : 'fail');
}

function explainWait(
  status: HostStatus,
  all: readonly HostStatus[],
): Record<'subject' | 'cause' | 'todo', string> {
  const { host, missing, reason } = status;
  const vault = all.filter(({ isVault }) => isVault);
  const lost = missing.find((name) => vault.every(({ lacking }) => lacking.includes(name)));
  const todo =
    reasonCodeOf(status) === 'unknown-vault' ? startGuardAdvice : 'run `trellis secret vault`';
  if (reason !== undefined) return { subject: `secrets on ${host.name}`, cause: reason, todo };
  if (lost === undefined || vaultState(all) === 'offline')
    return { subject: 'vault', cause: 'no vault host has sent them', todo };
  const cause = `no vault host has the value of ${lost}`;
  return { subject: `secret ${lost}`, cause, todo: `run \`trellis secret put ${lost}\`` };
}

const objectsMax = 5;

export default defineHooks({
  prepareApply,
  beforeEdit: guardPasswords,
  // `apply --prune` must not remove the DNS credentials either.
  validate: (context, { secrets = [] }) => {
    const node = nodeOf(context);
    for (const { secret } of dnsSecretSettings(node.envView().siteSettings))
      if (node.envView().secrets.has(secret) && !secrets.some(({ name }) => name === secret))
        refuseCredentialsInUse(node, [secret], false);
    return Promise.resolve();
  },
  ...exposureHooks,
  soleCopies: soleSecretCopies,
  doctorChecks: (node) =>
    hasVolatileSecrets(node) ? [['volatile secrets', () => volatileMemoryCheck()]] : [],
  checks: [
    {
      code: 'secret-unset',
      find: (node) => {
        const { secrets } = node.envView();
        const services = secrets.size === 0 ? [] : (node.committedPlan()?.inputs.services ?? []);
        const unset = services.flatMap(({ isEnabled, given }) =>
          (given?.secrets ?? []).flatMap(({ name, version }) =>
            isEnabled && version === '' && secrets.get(name)?.version === undefined ? name : [],
          ),
        );
        return [...new Set(unset)].map((name) => ({
          subject: name,
          objects: objectRefs('secret', [name]),
          text: `secret ${name} has no value`,
          todo: `run \`trellis secret put ${name}\``,
        }));
      },
    },
    {
      code: 'vault-closed',
      find: (node) => {
        const statuses = hostStatuses(node);
        if (vaultState(statuses) !== 'closed') return [];
        const waiting = statuses.filter(
          ({ host, missing }) => isOnline(host) && missing.length > 0,
        );
        const names = [...new Set(waiting.flatMap(({ missing }) => missing))].toSorted();
        const objects = objectRefs('secret', names.slice(0, objectsMax));
        const severity = names.length === 0 ? 'warn' : 'alarm';
        const closed = statuses.filter(({ host, locked }) => isOnline(host) && locked > 0);
        if (closed.length > 0 && closed.every((one) => reasonCodeOf(one) === 'unsafe-memory')) {
          const text = `the vault is closed on ${closed[0]!.host.name}: ${closed[0]!.reason}`;
          const todo =
            'turn swap off on that host, restart its daemon and run `trellis login`, or make the secrets persistent';
          return [{ subject: 'vault', objects, severity, text, todo }];
        }
        const effect =
          names.length === 0
            ? 'no host can get a secret that it does not have yet'
            : `services are waiting for ${firstOf(names)}`;
        const text = `the vault is closed because its hosts have rebooted: ${effect}`;
        const canOpen = statuses.some(
          ({ host, locked }) => locked > 0 && withheldReason(node, host.id) === null,
        );
        const todo = canOpen
          ? 'run `trellis login` on any host'
          : 'log in, run `trellis host ack HOST` for a vault host that `trellis host ls` reports, and run `trellis login` again';
        return [{ subject: 'vault', objects, severity, text, todo }];
      },
    },
    {
      code: 'secret-missing',
      find: (node) => {
        const statuses = hostStatuses(node);
        const state = vaultState(statuses);
        const waiting = statuses
          .filter(({ host, missing }) => state !== 'closed' && isOnline(host) && missing.length > 0)
          .map((status) => ({ ...status, ...explainWait(status, statuses) }));
        // Hosts that wait for the same reason share one alert.
        return [...Map.groupBy(waiting, ({ subject }) => subject)].map(([subject, all]) => {
          const hosts = all.map(({ host }) => host.name).toSorted();
          const names = [...new Set(all.flatMap(({ missing }) => missing))].toSorted();
          const { cause, todo } = all[0]!;
          const text = `${firstOf(hosts)} ${hosts.length === 1 ? 'is' : 'are'} waiting for secrets (${firstOf(names)}): ${cause}`;
          return { subject, objects: objectRefs('host', hosts), text, todo };
        });
      },
    },
    {
      code: 'secret-unsaved',
      find: (node) =>
        hostStatuses(node)
          .filter(({ unsaved }) => unsaved !== undefined)
          .map(({ host: { name }, unsaved }) => ({
            subject: name,
            objects: objectRefs('host', [name]),
            text: `${name} cannot save its secrets to disk, so it would need the vault after a reboot: ${unsaved}`,
            todo: `free up space or repair the disk on ${name}; Trellis retries automatically`,
          })),
    },
  ],
});

export function hasVolatileSecrets(node: NodeApi): boolean {
  const { host } = node.self;
  const hasVault = hostStatuses(node).some((one) => one.host.id === host && one.stored > 0);
  const secrets = hasVault ? [...versionsInUse(node).values()] : secretsFor(node, host);
  return secrets.some(({ isVolatile }) => isVolatile);
}

/** Checks whether the kernel could write volatile secrets to a disk. `root` contains `proc` and `sys`. */
export function volatileMemoryCheck(root = '/'): CheckResult {
  const read = (path: string): string =>
    existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8').trim() : '';
  // Swap in compressed memory (zram) never reaches a disk, and cannot hold a hibernation image.
  const swaps = (read('proc/swaps').match(/^\/\S+/gm) ?? []).filter(
    (device) => !/\/zram\d+$/.test(device),
  );
  if (swaps.length === 0) return resultOf([], 'this host has no swap on a disk');
  // A limit applies to the cgroup that has it and to all below it.
  const cgroup = (/^0::(.*)$/m.exec(read('proc/self/cgroup'))?.[1] ?? '').split('/');
  const isProtected = cgroup.some(
    (_, index) =>
      read(join('sys/fs/cgroup', ...cgroup.slice(0, index + 1), 'memory.swap.max')) === '0',
  );
  const hibernation = {
    text: 'this host can hibernate, which would write volatile secrets to disk',
    todo: 'add `nohibernate` to the kernel command line and reboot, or turn swap off',
  };
  const swap = {
    text: `the daemon's memory, which contains volatile secrets, can be swapped to ${listed(swaps)}`,
    todo: 'run the daemon with `MemorySwapMax=0` on cgroup v2, as the installer does, or turn swap off',
  };
  const problems = [
    ...(/\bdisk\b/.test(read('sys/power/state')) ? [hibernation] : []),
    ...(isProtected ? [] : [swap]),
  ];
  return resultOf(
    problems.map((problem) => ({ ...problem, severity: 'warn' })),
    'the daemon is never swapped out, and this host cannot hibernate',
  );
}

/** Finds the values of secrets that only one host has in its vault files. */
async function soleSecretCopies(host: HostView, survey: CopySurvey): Promise<readonly SoleCopy[]> {
  const inUse = versionsInUse(survey.node);
  if (inUse.size === 0) return [];
  const { value, ageMs } = await survey.own(secretsTopic);
  const own = value ?? undefined;
  if (own?.stored === 0) return [];
  const others = (await survey.others(secretsTopic)).flatMap((one) => one.value ?? []);
  const enough = [own?.digest, digestOf([...inUse.keys()])];
  if (others.some(({ digest }) => enough.includes(digest))) return [];
  const lacks = (name: string, { isVault, lacking }: SecretsFact): boolean =>
    !isVault || lacking.includes(name);
  const names = [...new Set([...inUse.values()].map(({ name }) => name))]
    .filter((name) => own?.lacking.includes(name) !== true)
    .filter((name) => others.every((other) => lacks(name, other)))
    .toSorted();
  const what =
    names.length === 0
      ? 'previous values of secrets'
      : `the values of secrets ${listed(names, names.length)}`;
  const details =
    own === undefined
      ? `${host.name} has not reported its vault, and no other online host has stored them`
      : 'no other online host has stored them';
  const todo =
    ageMs === null
      ? 'run `trellis login`, and wait until `trellis secret vault` shows another open vault host, which must not have `voter=never`'
      : `bring ${host.name} or another vault host back online`;
  return [{ what, details, todo }];
}
