/**
 * Runs a command with the Preview check: its dry run, or its confirmation prompt, must name every project that the
 * command then interrupts or whose data it replaces or deletes. A destructive command is consent only if it does.
 */
import { commands } from '../../daemon/commands/table.ts';
import { checkExport } from './adoption.ts';
import type { CommandResult } from './cluster.ts';
import { isTypedIn } from './neighbors.ts';
import { inputOf, outputOf, variableForm } from './operator.ts';
import { planRestore } from './restore.ts';
import type { Run } from './run.ts';
import { recordSetting } from './settings.ts';
import { rentedHost } from './setup.ts';
import { Violation, type HostState } from './state.ts';

/** Commands with which an operator chooses to run a service on other data. */
const replacesData =
  /^(lease force-active|env force-voters|backup restore|storage (restore|rollback|init))\b|^apply .*--empty|^project rollback .*--with-data/;
/** Commands that deploy another version, and ask before that changes which data a service reads. */
const deploys =
  /^(apply|image update|project (rollback|deployments)|service (update|rollback|scale)) .*--yes/;
/** Commands with which an operator chooses to give up a copy. */
const deletesData = /^(storage|pool) discard\b|^(leave|host remove) .*--force\b/;
/** The exit codes of a command that timed out or was killed, and so may still take effect. */
const unfinishedCodes = [5, 137];
/** How long after a command an interruption still counts as its effect. */
const effectMs = 1_000;

export function isDestructive(line: string): boolean {
  return replacesData.test(line) || deletesData.test(line);
}

export function definitionOf(line: string): (typeof commands)[number] | undefined {
  const matching = commands.filter(({ words }) => `${line} `.startsWith(`${words.join(' ')} `));
  return matching.toSorted((a, b) => b.words.length - a.words.length)[0];
}

function removedBy(line: string): string {
  return /^host remove (\S+)/.exec(line)?.[1] ?? '';
}

/** Whether a careful operator could run this command now. */
export function mayRun({ state }: Run, host: HostState, line: string): boolean {
  const members = state.members(host.env);
  const ended = /^leave\b/.test(line) ? host : state.host(removedBy(line));
  // The last host takes the environment with it.
  if (ended?.isMember === true && members.length < 2) return false;
  // Forcing requires that the missing hosts are off, and not only unreachable.
  const isForced = /^lease force-active\b|^(leave|host remove) .*--force\b/.test(line);
  if (isForced && members.some(({ isOn, isIsolated }) => isOn && isIsolated)) return false;
  // A removed host has to leave before it can join again.
  return (host.isMember || (host.isRemoved && ended === host)) && host.hasDaemon;
}

interface Preview {
  readonly text: string;
  readonly hasSucceeded: boolean;
}

/** Returns what the operator sees before they decide, or null if the command has no preview. */
async function previewOf(run: Run, host: string, line: string): Promise<Preview | null> {
  const { operator, cluster } = run;
  const definition = definitionOf(line);
  const hasDryRun = definition?.flags?.some(({ name }) => name === 'dry-run') === true;
  if (hasDryRun || variableForm.test(line)) {
    const result = await operator.run(host, `${line} --dry-run`);
    // A failover can end between the refusal and the command. The operator has then chosen the project that they typed.
    const isTransient =
      result.code !== 0 && replacesData.test(line) && cluster.nowMs() < run.unsettledUntilMs;
    const text = isTransient ? `${line}\n${outputOf(result)}` : outputOf(result);
    return { text, hasSucceeded: result.code === 0 };
  }
  if (!line.startsWith('leave')) return null;
  const text = outputOf(await operator.run(host, line.replace(' --yes', '')));
  return { text, hasSucceeded: true };
}

/** Runs a command. The word EXPORT in it stands for a new path, which must get the project's writes. */
export async function runCommand(run: Run, host: HostState, line: string): Promise<CommandResult> {
  const startMs = run.cluster.nowMs();
  const path = `/root/export-${Math.round(startMs)}`;
  const wasAlone = run.background.size === 0;
  const result = await runPreviewed(run, host, line.replace(' EXPORT', ` ${path}`));
  run.changedMs = run.cluster.nowMs();
  const client = run.clients.find(({ project }) => line.includes(` ${project.name}`));
  if (result.code !== 0 || client === undefined || !line.includes(' EXPORT')) return result;
  // `eject` stops the project, so it must export every write, unless another command may have started it again.
  const isFinal = line.startsWith('eject ') && wasAlone && run.background.size === 0;
  await checkExport(run, client, {
    host: host.name,
    path,
    untilMs: isFinal ? run.cluster.nowMs() : startMs,
  });
  return result;
}

async function runPreviewed(run: Run, host: HostState, line: string): Promise<CommandResult> {
  const { cluster, state, operator } = run;
  const clients = run.clients.filter(({ project }) => state.envOf(project) === host.env);
  const typedMs = cluster.nowMs();
  const watched = await run.neighbors.begin(line);
  // A fault can delay an earlier deployment, which then interrupts its project at any time.
  const atRest = clients.filter(({ project }) => !run.neighbors.isDeploying(project.name, typedMs));
  const { text: preview = null, hasSucceeded = false } =
    (await previewOf(run, host.name, line)) ?? {};
  if (hasSucceeded) watched.previewed(preview!);
  const named = clients.filter(({ project }) => preview?.includes(project.name));
  const restore = await planRestore(run, host.name, line);
  const startMs = cluster.nowMs();
  const settledUntilMs = run.unsettledUntilMs;
  const steady = atRest.filter(({ isServed }) => isServed && startMs >= settledUntilMs);
  // The dry run of a command for one project names its users, whose own data must stay.
  const typed = clients.filter(({ project }) => isTypedIn(line, project.name));
  const affected = named.filter((client) => typed.length === 0 || typed.includes(client));
  const consents = replacesData.test(line)
    ? affected.map(({ writes }) => writes.consent(restore?.lostFromMs))
    : [];

  const isForcedOut = deletesData.test(line) && (removedBy(line) || host.name) === rentedHost;
  if (isForcedOut || line.startsWith('volume rm ')) state.mustKeepNotes = false;
  const takenDown = /^(?:down|project stop|service stop) ([a-z]+)/.exec(line)?.[1];
  if (takenDown !== undefined) state.takenDown.add(takenDown);
  if (line.startsWith('image auto-update ')) state.autoUpdated.add(line.split(' ')[2]!);
  const [, copied, target = ''] = /^storage copy (\S+) \S+ (\S+)/.exec(line) ?? [];
  for (const { project, writes } of named) if (project.name === copied) writes.giveUp(target);
  const input = inputOf(line, startMs);
  const isAlone = (): boolean =>
    run.background.size === 0 &&
    startMs >= run.unsettledUntilMs &&
    state.members(host.env).every((one) => one.hasDaemon && !one.isIsolated && !one.isDiskFull);
  const wasAlone = isAlone();
  const identities = deploys.test(line) ? clients.map(({ identity }) => identity) : [];
  if (/^\w+ rollback /.test(line)) for (const one of identities) one.noteRequest(startMs);
  const confirmations = identities.map((one) => one.consent(line));
  const result = host.hasDaemon
    ? await operator.run(host.name, restore?.line ?? line, input)
    : notRun;
  watched.end(result.code === 0);
  for (const end of confirmations) end(`${preview ?? ''}\n${outputOf(result)}`);
  const mayHaveActed =
    result.code === 0 || unfinishedCodes.includes(result.code) || !host.hasDaemon;
  for (const end of consents) end(mayHaveActed ? cluster.nowMs() : null);
  for (const { secret } of clients) {
    secret.record(line, input, result.code === 0 && wasAlone && isAlone());
    secret.mayBeLost ||= mayHaveActed && /^(leave|host remove) .*--force\b/.test(line);
  }
  if (host.env === 'prod') recordSetting(run, line, result.code === 0 && wasAlone && isAlone());
  const removed = state.host(removedBy(line));
  if (result.code === 0 && removed?.isMember === true)
    Object.assign(removed, { isMember: false, isRemoved: true });
  const onDisks = await run.readDisks();
  if (line.startsWith('pool discard ') && result.code === 0)
    await forgetVolumes(run, host.name, named);
  if (deletesData.test(line) && mayHaveActed)
    for (const { writes, isServed } of named)
      if (!isServed || removed !== undefined || !host.isMember) writes.keepOnly(onDisks);

  await run.wait(effectMs);
  if (result.code === 0) await restore?.check(outputOf(result));
  await run.neighbors.check();
  const isOnlyCause = run.unsettledUntilMs === settledUntilMs && run.background.size === 0;
  const surprised = steady.find(
    (client) =>
      client.interruptedMs > startMs &&
      !named.includes(client) &&
      !state.autoUpdated.has(client.project.name),
  );
  if (preview !== null && isOnlyCause && surprised !== undefined)
    throw new Violation(
      'Preview',
      `\`${line}\` interrupted ${surprised.project.name}, which its preview does not name:\n${preview}`,
    );
  return result;
}

/** Discarding the volume of a removed project also gives up its copies in offline pools. */
async function forgetVolumes(run: Run, host: string, clients: Run['clients']): Promise<void> {
  const projects = await run.operator.query<{ name: string }[]>(host, 'project ls');
  for (const { project, writes } of clients)
    if (projects?.every(({ name }) => name !== project.name)) writes.keepOnly([]);
}

const notRun: CommandResult = { code: 1, stdout: '', stderr: 'the daemon has stopped' };
