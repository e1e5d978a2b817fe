/** Finds the commands that findings and errors suggest, and holds the Advice check. */
import type { Finding } from '../../daemon/answers/finding.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import type { ProjectRow } from '../../daemon/answers/project.ts';
import type { Client } from './client.ts';
import type { CommandResult } from './cluster.ts';
import { act, isolate } from './faults.ts';
import { outputOf } from './operator.ts';
import { definitionOf, mayRun, runCommand } from './run-command.ts';
import type { Run } from './run.ts';
import { Violation, type HostState } from './state.ts';

/** The sentence around these commands says on which host to run them. */
const forOtherHost = /^(leave|join|init|invite|lease yield(?! --undo))\b/;
/** A data change offers these to an operator who wants the data at its new place. */
const carriesData = /^(project (stop|start)|storage copy) /;
/** How long a database may take to start after the command that was meant to start it. */
const startMsMax = 30_000;
/** How many causes of one outage are dealt with in turn. */
const roundsMax = 3;

/** Returns the suggested commands that change something, ready to run. `host` is used where any host will do. */
export function suggestedCommands(text: string, host: string): readonly string[] {
  const lines = [...text.matchAll(/`trellis ([^`]+)`/g)].map(([, line = '']) =>
    line.replace(/(--host|--on) HOST/, `$1 ${host}`),
  );
  const isOptional = (line: string): boolean =>
    line.includes(' --with-data') ||
    (text.includes('`trellis storage copy ') && carriesData.test(line));
  return lines
    .filter((line) => isComplete(line) && !forOtherHost.test(line) && !isOptional(line))
    .map(confirmed);
}

function isConfirmation(line: string): boolean {
  return /^project deployments .* --confirm\b/.test(line);
}

function isComplete(line: string): boolean {
  if (isConfirmation(line)) return true;
  const definition = definitionOf(line);
  if (definition === undefined || !('isMutation' in definition && definition.isMutation))
    return false;
  const required = definition.positionals?.filter(({ isOptional }) => isOptional !== true) ?? [];
  const hasArguments = line.split(' ').length >= definition.words.length + required.length;
  const hasPlaceholder = / [A-Z]+( |$)/.test(line);
  return hasArguments && !hasPlaceholder;
}

/** Answers the prompts of a command. `lease force-active` asks for the name a second time. */
function confirmed(line: string): string {
  const name = /^lease force-active (?:storage )?([^-\s]\S*)/.exec(line)?.[1];
  const again = name === undefined || line.includes('--confirm ') ? '' : ` --confirm ${name}`;
  return `${line.replace('force-active storage ', 'force-active ').replace(' --yes', '')} --yes${again}`;
}

/**
 * The Advice check, while the faults last. Every suggested query must work. So must the first suggested change, or else
 * its error must suggest a command that does. A database that was down must then start, or get other advice.
 *
 * If a running host has a copy, in quarantine or not, there must be a suggestion. If that is a takeover, it must succeed
 * at once, and start the database with every write that a running host has.
 */
export async function checkAdvice(
  run: Run,
  host: HostState,
  findings: readonly Finding[],
): Promise<void> {
  const advice = findings.map(({ todo }) => todo).join('\n');
  const fail = (line: string, output: string): Violation =>
    new Violation(
      'Advice',
      `\`${line}\` failed on ${host.name}: ${output}\nThe advice was:\n${advice}`,
    );
  for (const line of new Set(
    [...advice.matchAll(/`trellis ([^`]+)`/g)].map(([, one = '']) => one),
  )) {
    const definition = definitionOf(line);
    if (definition === undefined) throw fail(line, 'there is no such command');
    const isQuery = 'isMutation' in definition && !definition.isMutation && !isConfirmation(line);
    // Simulated machines have no logs, and little for `doctor` to probe.
    if (!isQuery || / [A-Z]+( |$)|^(logs|doctor) /.test(line)) continue;
    // Another finding says how to bring that host back.
    const target = run.state.host(/--host (\S+)/.exec(line)?.[1] ?? host.name);
    if (target?.hasDaemon === false || target?.isIsolated === !host.isIsolated) continue;
    const output = outputOf(await run.operator.run(host.name, line));
    if (/^error [A-Z_]+/m.test(output)) throw fail(line, output);
  }
  // A host that is declared lost must be off, and changes need a working host.
  const isFaulty = (): boolean =>
    run.state
      .members(host.env)
      .some(
        (one) =>
          one.isOn && (one.isIsolated || one.isDiskFull || one.isPluginBroken || !one.hasDaemon),
      );
  let finding = findings.find(isBad);
  // A host that returns during a round may be faulty too.
  for (let round = 0; finding !== undefined && round < roundsMax && !isFaulty(); round++) {
    if (!(await follow(run, host, finding))) return;
    finding = (await outagesOn(run, host))[0];
  }
}

/** Runs the first change that a finding suggests, and checks its effect. Returns false if it cannot be followed. */
async function follow(run: Run, host: HostState, finding: Finding): Promise<boolean> {
  const fail = (problem: string): Violation =>
    new Violation(
      'Advice',
      `${problem}\nThe finding on ${host.name} was:\n${finding.text}\n${finding.todo}`,
    );
  const onDisks = await readRunningDisks(run, host.env);
  const down = clientsDownIn(run, finding).map((client) => ({
    client,
    kept: client.writes.presentIn(onDisks),
  }));
  const hasCopy = down.some(({ kept }) => kept.length > 0);
  if (hasCopy && !finding.todo.includes('`trellis '))
    throw fail('no command is suggested, although a running host has a copy');
  const [first] = suggestedCommands(finding.todo, host.name);
  if (first === undefined || !mayRun(run, host, first)) return false;

  const result = await runSuggested(run, host, first);
  const isTakeover = hasCopy && first.startsWith('lease force-active ');
  if (result.code !== 0) {
    const next = suggestedCommands(outputOf(result), host.name).find((one) => one !== first);
    if (isTakeover || next === undefined || (await runSuggested(run, host, next)).code !== 0)
      throw fail(`\`${first}\` failed: ${outputOf(result)}`);
  }
  const untilMs = run.cluster.nowMs() + startMsMax;
  for (const { client, kept } of down) {
    const { name } = client.project;
    // If the command failed, only the prerequisite that its error named has run.
    const mustStart = result.code === 0 && first.startsWith(`lease force-active ${name} `);
    while (!client.isServed && run.cluster.nowMs() < untilMs) await run.wait(1_000);
    if (client.isServed) {
      // A change that waited for the start may have switched the service to other data.
      const missing = client.writes
        .presentIn(kept)
        .filter((id) => client.lastReply?.writes.includes(id) !== true);
      if (!mustStart || missing.length === 0) continue;
      throw fail(
        `\`${first}\` started ${name} without ${missing.join()}, which a running host has`,
      );
    }
    if (await isTakenDown(run, host, name)) continue;
    const next = (await outagesOn(run, host)).find((one) =>
      clientsDownIn(run, one).includes(client),
    );
    // An outage can have several causes, each with its own advice.
    if (mustStart || next === undefined || next.todo === finding.todo)
      throw fail(`\`${first}\` did not start ${name}: ${next?.text ?? 'no finding says why'}`);
  }
  return true;
}

/** A `down` or `stop` from the other side of a partition may have arrived since the advice was given. */
async function isTakenDown(
  { state, operator }: Run,
  host: HostState,
  name: string,
): Promise<boolean> {
  if (!state.takenDown.has(name)) return false;
  const projects = await operator.query<ProjectRow[]>(host.name, 'project ls');
  if (projects?.every((one) => one.name !== name) === true) return true;
  const status = await operator.query<StatusAnswer>(host.name, 'status');
  return status?.services.some((one) => one.name === `${name}-db` && !one.enabled) === true;
}

async function runSuggested(run: Run, host: HostState, line: string): Promise<CommandResult> {
  await checkEmptyAdvice(run, host, line);
  const isForced = line.startsWith('env force-voters') && !line.includes('--confirm ');
  const result = await runCommand(run, host, isForced ? `${line} --confirm ${host.env}` : line);
  if (isForced) await bringBack(run, host.env);
  return result;
}

/** Returns the findings that report a database which the client cannot use. */
async function outagesOn(run: Run, host: HostState): Promise<readonly Finding[]> {
  const findings = (await run.operator.query<Finding[]>(host.name, 'findings')) ?? [];
  return findings.filter((one) => isBad(one) && clientsDownIn(run, one).length > 0);
}

function isBad({ severity }: Finding): boolean {
  return severity === 'bad';
}

function clientsDownIn({ clients }: Run, { down = [] }: Finding): readonly Client[] {
  return clients.filter(
    ({ isServed, project }) => !isServed && down.includes(`${project.name}-db`),
  );
}

/** Fails if a suggested command would take over with empty storage, although a running host has a copy. */
export async function checkEmptyAdvice(run: Run, host: HostState, line: string): Promise<void> {
  const name = /^lease force-active (\S+) .*--empty/.exec(line)?.[1];
  const client = run.clients.find(({ project }) => project.name === name);
  const kept = client?.writes.presentIn(await readRunningDisks(run, host.env)) ?? [];
  if (kept.length > 0)
    throw new Violation(
      'Advice',
      `${host.name} suggests \`${line}\`, although a running host has a copy with ${kept.at(-1)}`,
    );
}

async function readRunningDisks({ state, cluster }: Run, env: string): Promise<readonly string[]> {
  const disks = await Promise.all(state.usable(env).map(({ name }) => cluster.readDisk(name)));
  return disks.flatMap(({ writes }) => writes);
}

/** Hosts that were declared dead return while they can reach the survivor, as the manual requires. */
async function bringBack(run: Run, env: string): Promise<void> {
  await isolate(run, []);
  for (const host of run.state.members(env)) await act(run, host, 'power on');
  await run.wait(3_000);
}
