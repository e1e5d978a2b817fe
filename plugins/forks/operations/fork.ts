/** `trellis project fork`, `project forks` and `backup verify`. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { invalid, refuse } from '../../../daemon/base/errors.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editDocument } from '../../../daemon/operations/edit-document.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import {
  nodeOf,
  type Operation,
  type OperationContext,
} from '../../../daemon/operations/operation.ts';
import { parseTime, timeParam } from '../../../daemon/operations/time-param.ts';
import { waitAtMost } from '../../../daemon/operations/until.ts';
import { lastBackupOf } from '../../backups/service.ts';
import { forkDirectories } from '../../storage/service.ts';
import type { ForkAnswer, VerificationRow } from '../answers.ts';
import commands from '../commands.ts';
import { forkRows } from '../rows.ts';
import { settingPut } from '../schema.ts';
import { liveForks, verificationName, verificationOf, verificationRow } from '../service.ts';
import { assertLevel, failWith, hostsOfRole, hostsWithData, launch } from './launch.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';

type Given = ParamsOf<(typeof commands)['project fork']>;

export const forkOperations: readonly Operation[] = [
  handle(commands['project fork'], {
    params: { at: timeParam.optional() },
    run: (context, given) =>
      given.rm === undefined ? fork(context, given) : remove(context, given),
  }),
  handle(commands['project forks'], (context, given) =>
    forkRows(nodeOf(context, given)).filter(
      ({ project }) => project === (given.project ?? project),
    ),
  ),
  handle(commands['backup verify'], verify),
];

export function findProject(node: NodeApi, project: string): Storage {
  const storage = node.envView().storage.get(project);
  if (storage === undefined) throw notFound('project', project, 'trellis project ls');
  return storage;
}

/** Fork names start with that of their project, so that their services are not mistaken for another project's. */
export function forkName(project: string, name: string): string {
  return name.startsWith(`${project}-`) ? name : `${project}-${name}`;
}

export function freeName(node: NodeApi, stem: string): string {
  const taken = new Set([
    ...liveForks(node).map(({ name }) => name),
    ...node.envView().storage.keys(),
  ]);
  let name = stem;
  for (let number = 2; taken.has(name); number++) name = `${stem}${number}`;
  return name;
}

/** Waits until this host knows of a change, so that the caller's next command finds it. */
export async function untilKnown(context: OperationContext, isKnown: () => boolean): Promise<void> {
  await waitAtMost(context, 5_000, () => isKnown() || null);
}

async function fork(context: OperationContext, given: Given): Promise<ForkAnswer> {
  const { env: _env, as, at, on: _on, rm: _rm, ...options } = given;
  const [node, { project, backup, quarantined, dryRun }] = [nodeOf(context, given), given];
  const storage = findProject(node, project);
  if ([at, backup, quarantined].filter((one) => one !== undefined).length > 1)
    throw invalid('choose only one of --at, --backup and --quarantined');
  const atMs = at === undefined ? undefined : Date.parse(parseTime(at, context.clock.wallMs())!);
  const name = as === undefined ? freeName(node, `${project}-fork`) : forkName(project, as);
  const params = { ...options, name, atMs, purpose: 'manual' } as const;
  const advice =
    at === undefined ? undefined : `\`trellis storage snapshots ${project}\` lists the times`;
  const answer = await launch(context, hostsFor(context, storage, given), params, advice);
  const { fork: row, error, notes } = answer;
  if (row === null)
    refuse(
      `${project} has no service that a fork can run`,
      `see \`trellis project show ${project}\``,
    );
  if (dryRun) {
    const reach = row.allowsOutgoing ? 'with access to the internet' : 'without network access';
    const plan = [
      `create fork ${name} on ${row.host} with ${row.data}`,
      `start ${listed(row.services)}, ${reach}`,
    ];
    return { fork: row, plan: [...plan, ...notes] };
  }
  for (const note of notes) context.progress(warningMark + note);
  if (error !== undefined)
    failWith(
      context,
      answer,
      `fork ${name} was removed, because ${error}`,
      'to keep it anyway, add --no-wait; to start only some services, add --service',
    );
  const isListed = (): boolean =>
    liveForks(node).some((one) => one.name === name && (given.noWait || one.state === 'running'));
  await untilKnown(context, isListed);
  return { fork: row, ...(notes.length > 0 && { warnings: notes }) };
}

function hostsFor(context: OperationContext, storage: Storage, given: Given): readonly HostView[] {
  const [node, { on, backup, quarantined }] = [nodeOf(context), given];
  if (quarantined !== undefined)
    return [
      forkDirectories.findQuarantined(context, {
        name: storage.name,
        aside: quarantined,
        host: on,
        here: false,
      }).host,
    ];
  const hosts = backup === undefined ? hostsWithData(node, storage) : backupHosts(context, storage);
  if (on === undefined) return hosts;
  const named = findHost(node, on);
  if (hosts.some(({ id }) => id === named.id)) return [named];
  refuse(`${named.name} is offline, or has no copy of ${storage.name}`, 'see `trellis storage ls`');
}

/** A backup is needed most when no host has the data. */
function backupHosts(context: OperationContext, storage: Storage): readonly HostView[] {
  const node = nodeOf(context);
  if (storage.backup === undefined)
    refuse(`${storage.name} has no backups`, 'add a `backup` section to its `x-trellis` settings');
  const { hosts } = lastBackupOf(node, storage, context.clock.wallMs());
  return hosts.length > 0 ? hosts : hostsOfRole(node, storage.role);
}

async function remove(
  context: OperationContext,
  { project, rm = '', dryRun }: Given,
): Promise<ForkAnswer> {
  const node = nodeOf(context);
  const isMeant = (one: { name: string; project: string }): boolean =>
    one.project === project && one.name === forkName(project, rm);
  const found = liveForks(node).filter(isMeant);
  if (found.length === 0) throw notFound('fork', rm, `trellis project forks ${project}`);
  const textOf = (verb: string): string[] =>
    found.map(
      ({ name, host, purpose }) =>
        `${verb} fork ${name} on ${host.name}, with its data${purpose === 'preview' ? '; it starts again while its branch exists' : ''}`,
    );
  if (dryRun) return { fork: null, plan: textOf('remove') };
  for (const { host, id } of found)
    await runOn(context, host, callOf('project/remove-fork', { id }));
  await untilKnown(
    context,
    () => !liveForks(node).some((one) => found.some(({ id }) => id === one.id)),
  );
  return { fork: null, plan: textOf('removed') };
}

async function verify(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['backup verify']>,
): Promise<VerificationRow> {
  const [node, { project, everyMs, off, from = 'latest', timeoutMs }] = [
    nodeOf(context, given),
    given,
  ];
  const storage = findProject(node, project);
  if ([everyMs, off || undefined, given.from].filter((one) => one !== undefined).length > 1)
    throw invalid('choose only one of --every, --off and --from');
  const hosts = off ? [] : backupHosts(context, storage);
  if (off || everyMs !== undefined) {
    assertLevel(node);
    const message = `${off ? 'stop verifying' : 'verify'} the backups of ${project} regularly`;
    await editDocument(context, {
      message,
      puts: [settingPut(project, 'verifyEveryMs', everyMs ?? null)],
    });
    return verificationRow(node, storage);
  }
  const before = verificationOf(node, storage)?.atMs;
  const name = verificationName(project);
  const answer = await launch(context, hosts, {
    project,
    name,
    purpose: 'verification',
    backup: from,
    timeoutMs,
  });
  for (const note of answer.notes) context.progress(warningMark + note);
  if (from === 'latest')
    await untilKnown(context, () => verificationOf(node, storage)?.atMs !== before);
  const { fork: row, error } = answer;
  if (row === null)
    failWith(
      context,
      answer,
      `the backup of ${project} cannot be verified: ${error ?? 'it has no service that a fork can run'}`,
      `see \`trellis backup ls ${project}\`, or make one with \`trellis backup run ${project}\``,
    );
  if (error !== undefined)
    failWith(
      context,
      answer,
      `${project} does not start on ${row.data}: ${error}`,
      `inspect it with \`trellis project fork ${project} --backup ${from} --no-wait\``,
    );
  const verifiedAt = isoTime(context.clock.wallMs());
  return { ...verificationRow(node, storage), verifiedAt, backup: row.backup, error: null };
}
