import { expect, test, expectTypeOf } from 'vitest';
import { commands } from '../../../daemon/commands/table.ts';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { Operations } from '../../../daemon/answers/api-types.ts';
import type { CallName } from '../../../daemon/commands/call.ts';
import { camelCase } from '../../../daemon/commands/lookup.ts';

const operations = allOperations({ clock: { monotonicMs: () => 0 } } as unknown as OperationsDeps);
const names = operations.map(({ group, command }) => `${group}/${command}`);

/**
 * Operations without their own CLI command. They are called only by other hosts, the web UI or a custom command
 * handler.
 */
const internal = new Set([
  'totp/prepare',
  'project/fork-settings',
  'project/remove-fork',
  'project/start-fork',
  'project/template-of',
  'audit/seen',
  'backup/download',
  'backup/write',
  'cert/store',
  'check/probe',
  'cluster/moment',
  'file/put',
  'file/salt',
  'git/finish',
  'host/lacks',
  'image/fetch',
  'image/find',
  'image/keep',
  'image/tag',
  'instance/ends',
  'instance/exec',
  'instance/logs',
  'job/wait',
  'lb/look',
  'lb/try',
  'link/forward',
  'link/identify',
  'link/read',
  'image/store',
  'lock/prepare',
  'log/read',
  'log/search',
  'network/routes',
  'host/depart',
  'capacity/quote',
  'pool/accept',
  'pool/prepare',
  'pool/reserve',
  'pool/delete-copy',
  'pool/accept-copy',
  'hw/probe',
  'hw/release',
  'account/sessions',
  'machine/report',
  'operator/redeem',
  'oidc/offer',
  'oidc/start',
  'oidc/finish',
  'project/adoptable',
  'project/copy-dir',
  'project/confirm-deployment',
  'project/deployment-log',
  'project/finish-deployment',
  'project/log-build',
  'project/log-part',
  'project/reserve-host',
  'project/preview-isolation',
  'project/ground',
  'project/host-dirs',
  'repository/add-key',
  'repository/identify',
  'repository/test-password',
  'secret/compare',
  'secret/store',
  'storage/look',
  'storage/measure',
  'task/kill',
  'task/read',
  'task/report',
  'task/start',
]);
/** Flags that the CLI handles itself and does not send to the daemon. */
const clientFlags = new Set([
  'ps --verbose',
  'doctor --verbose',
  'events --verbose',
  'storage ls --verbose',
  'file put --exact',
  'secret put --exact',
  'secret import --prefix',
  'project set-variables --from-file',
  'project set-variables --unset',
  'project set-variables --service',
  ...['log', 'follow', 'confirm', 'rehearse', 'no-wait'].map(
    (name) => `project deployments --${name}`,
  ),
  'secret',
  'ssh --identity',
  'ssh --option',
  'plain',
  'keep-secrets',
  'apply --verbose',
  'apply --confine',
  'apply --local-images',
  'apply --build-cpu',
  'apply --build-memory',
  'git add --credentials-file',
  'git inspect --credentials-file',
  'project catalog --credentials-file',
  'oidc set --client-secret-file',
  'oidc set --ca-file',
  'forward --address',
  'plan --verbose',
  'passphrase-file',
  'new-passphrase-file',
  'key-file',
  'code-file',
  'ca-file',
  'file',
  'output',
  'tty',
  'no-tty',
  'interactive',
  'build',
  'profile',
  'env-file',
  'strict',
  'project',
  'role',
  'empty',
  'build',
  'profile',
  'env-file',
  'strict',
  'invite --wait',
  'job run --follow',
  'around',
  ...'stored grep source level boot boots cursor'.split(' ').map((name) => `logs --${name}`),
  'upgrade --detach',
  'upgrade --timeout',
  'upgrade rollback --detach',
  'upgrade rollback --timeout',
]);

test('every command maps to an operation, and every operation has a command', () => {
  expect(new Set(names).size).toBe(names.length);
  const called = new Set(commands.flatMap((command) => command.call ?? []));
  expect([...called].filter((call) => !names.includes(call))).toEqual([]);
  expect(names.filter((name) => !called.has(name) && !internal.has(name))).toEqual([]);
});

/** The operation groups that can change which services run on which hosts. */
const plannedGroups =
  'conflicts desired env history host image lease role service storage volume'.split(' ');
/** Operations without a dry run: `exec` runs a user's command, and the others have no effect until the host shuts down. */
const withoutDryRun = ['service/exec', 'lease/park', 'lease/unpark', 'lease/yield'];

test('every command that changes what runs supports a dry run', () => {
  const isSeen = ({ params }: (typeof operations)[number]): boolean =>
    'dryRun' in (params as unknown as { shape: object }).shape;
  const nameOf = ({ group, command }: (typeof operations)[number]) => `${group}/${command}`;
  const blind = operations.filter(
    (one) => one.isMutation && plannedGroups.includes(one.group) && !isSeen(one),
  );
  expect(blind.map(nameOf).toSorted()).toEqual(withoutDryRun.toSorted());
  const seen = new Set(operations.filter(isSeen).map(nameOf));
  const flagless = commands.filter(
    ({ call = '', flags = [] }) => seen.has(call) && !flags.some(({ name }) => name === 'dry-run'),
  );
  expect(flagless.map(({ words }) => words.join(' '))).toEqual([]);
});

test('every flag and positional argument of a command is a parameter of its operation', () => {
  for (const command of commands) {
    const operation = operations.find(
      ({ group, command: name }) => `${group}/${name}` === command.call,
    );
    if (operation === undefined) continue;
    const shape = Object.keys((operation.params as unknown as { shape: object }).shape);
    const words = command.words.join(' ');
    const flags = (command.flags ?? []).filter(
      ({ name }) => !clientFlags.has(name) && !clientFlags.has(`${words} --${name}`),
    );
    const given = [
      'env',
      ...flags.map((flag) => flag.param ?? camelCase(flag.name)),
      ...(command.positionals ?? []).flatMap(({ param, only }) => (only === 'cli' ? [] : param)),
    ];
    for (const param of given) expect(shape, command.words.join(' ')).toContain(param);
    const summary = command.summary.length;
    expect(summary, command.words.join(' ')).toBeLessThan(80);
  }
});

test('every operation in the API description has a typed answer', () => {
  expectTypeOf<Exclude<keyof Operations, CallName>>().toBeNever();
});
