/** Finds the commands that findings and errors suggest, and holds the Advice check. */
import type { Finding } from '../../daemon/health/findings/finding.ts';
import { act } from './faults.ts';
import { outputOf } from './operator.ts';
import { definitionOf, mayRun, runCommand } from './run-command.ts';
import type { Run } from './run.ts';
import { Violation, type HostState } from './state.ts';

/** The sentence around these commands says on which host to run them. */
const forOtherHost = /^(leave|join|init|invite|lease yield(?! --undo))\b/;

/** Returns the suggested commands that change something, ready to run. `host` is used where any host will do. */
export function suggestedCommands(text: string, host: string): readonly string[] {
  const lines = [...text.matchAll(/`trellis ([^`]+)`/g)].map(([, line = '']) =>
    line.replace(/(--host|--on) HOST/, `$1 ${host}`),
  );
  return lines.filter((line) => isComplete(line) && !forOtherHost.test(line)).map(confirmed);
}

function isComplete(line: string): boolean {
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
 * its error must suggest a command that does. The Writes and Preview checks cover what it does to data.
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
    const isQuery = 'isMutation' in definition && !definition.isMutation;
    // Simulated machines have no logs, and little for `doctor` to probe.
    if (!isQuery || / [A-Z]+( |$)|^(logs|doctor) /.test(line)) continue;
    const output = outputOf(await run.operator.run(host.name, line));
    if (/^error [A-Z_]+/m.test(output)) throw fail(line, output);
  }
  const [line] = suggestedCommands(
    findings.find(({ severity }) => severity === 'bad')?.todo ?? '',
    host.name,
  );
  // A host that is declared lost must be off, and changes need a working host.
  const isFaulty = run.state
    .members(host.env)
    .some(
      (one) =>
        one.isOn && (one.isIsolated || one.isDiskFull || one.isPluginBroken || !one.hasDaemon),
    );
  if (line === undefined || isFaulty || !mayRun(run, host, line)) return;
  const isForced = line.startsWith('env force-voters') && !line.includes('--confirm ');
  const result = await runCommand(run, host, isForced ? `${line} --confirm ${host.env}` : line);
  if (isForced) await bringBack(run, host.env);
  if (result.code === 0) return;
  const next = suggestedCommands(outputOf(result), host.name).find((one) => one !== line);
  if (next === undefined || (await runCommand(run, host, next)).code !== 0)
    throw fail(line, outputOf(result));
}

/** Hosts that were declared dead return while the survivor is online, as the manual requires. */
async function bringBack(run: Run, env: string): Promise<void> {
  for (const host of run.state.members(env)) await act(run, host, 'power on');
  await run.wait(3_000);
}
