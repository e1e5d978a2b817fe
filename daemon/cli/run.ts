/** Runs one CLI command, from parsing its arguments to returning its exit code. */
import { homedir } from 'node:os';
import { asClusterError, ClusterError, errorTable, refuse } from '../base/errors.ts';
import { parseArgs, rejectForeignCommand, type Parsed } from './args.ts';
import { makeClient } from './client.ts';
import { type Context, localContext, selectContext } from './contexts/saved.ts';
import { Interrupted, interruptedExit } from './interrupted.ts';
import { plainText } from '../commands/plain-text.ts';
import { printAnswer, callOperation, withProgressCleanup } from './show.ts';
import { socketPath } from './socket.ts';
import type { Command, Run } from '../commands/spec.ts';
import { commands } from '../commands/table.ts';
import { withChainWarnings } from './chain-warnings.ts';
import { withDataPrompt } from './data-prompt.ts';
import { withEnvInHints } from '../commands/env-hints.ts';
import { isWritable } from '../base/system-calls.ts';
import type { Client, Params, TypedClient } from '../commands/client.ts';
import type { Terminal } from '../commands/terminal.ts';
import { loadHandler } from './load-handler.ts';

type Connect = (socket: string, env?: unknown) => Client;

/**
 * Runs the CLI and returns the exit code: 0 success, 1 failure, 2 usage error, 3 rejected, 4 not found, 5 timeout, 130
 * interrupted. `exec` returns the exit code of the remote command.
 */
export async function runCli(
  argv: readonly string[],
  terminal: Terminal,
  connect: Connect = (socket, env) => makeClient(socket, terminal.env['TRELLIS_OPERATOR'], env),
): Promise<number> {
  const isJson = wantsJson(argv);
  try {
    return (await dispatch(argv, terminal, connect)) ?? 0;
  } catch (error) {
    if (error instanceof Interrupted) return interruptedExit;
    return showError(asClusterError(error), isJson, terminal);
  }
}

async function dispatch(
  argv: readonly string[],
  terminal: Terminal,
  connect: Connect,
): Promise<number | void> {
  if (argv[0] === '--version' || argv[0] === '-V' || argv[0] === 'version') {
    const { version } = await import('../base/version.ts');
    terminal.out(wantsJson(argv) ? `${JSON.stringify({ version })}\n` : `trellis ${version}\n`);
    return 0;
  }
  const socket = () =>
    socketPath(terminal.env, { isRoot: process.getuid?.() === 0, home: homedir() }, isWritable);
  if (argv[0] === '__complete') {
    const { complete } = await import('./complete.ts');
    return complete(argv.slice(1), terminal, connect(socket()));
  }
  if (argv.length === 0 || (argv.length === 1 && (argv[0] === '--help' || argv[0] === '-h'))) {
    const { overview } = await import('./help.ts');
    return terminal.out(overview(commands, terminal.style));
  }
  rejectForeignCommand(argv);
  const isGroupHelp = argv.includes('--help') || argv.includes('-h');
  if (isGroupHelp) {
    const { groupHelp } = await import('./help.ts');
    const text = groupHelp(commands, argv, terminal.style);
    if (text !== null) return terminal.out(text);
  }
  const line = await parsed(argv, terminal);
  const { command, params, globals } = line;
  if (globals.isHelp) {
    const { commandHelp } = await import('./help.ts');
    return terminal.out(commandHelp(commands, command, terminal.style));
  }
  const path = globals.socket ?? socket();
  const { client, context } = await connectFor(line, terminal, path, connect);
  const { isJson, isConfirmed } = globals;
  const options = { context, isJson, isConfirmed, socket: path };
  const plain = withProgressCleanup(client, terminal);
  const ask = async (lines: readonly string[]): Promise<void> =>
    (await import('../commands/confirm.ts')).askForConfirmation(run, lines);
  const run: Run = {
    command,
    commands,
    params,
    options,
    terminal: { ...terminal, note: (text) => terminal.note(withEnvInHints(text, run)) },
    client: withChainWarnings(
      isConfirmed ? plain : withDataPrompt(plain, ask),
      terminal,
      globals,
    ) as TypedClient,
  };
  try {
    const handler =
      command.handler === undefined ? { run: runPlain } : await loadHandler(command.handler);
    return await handler.run(run);
  } catch (error) {
    throw await inTermsOfCommand(error, run);
  } finally {
    client.close?.();
  }
}

/** Rewords an error of the API for the command line that the user typed. */
async function inTermsOfCommand(cause: unknown, run: Run): Promise<unknown> {
  const { withCliParamNames } = await import('./param-names.ts');
  const error = withCliParamNames(cause, run.command);
  if (!(error instanceof ClusterError)) return error;
  const message = run.command.describeError?.(error, run.params) ?? error.message;
  error.message = withEnvInHints(message, run);
  return error;
}

/** `context` names the cluster if the client does not use the local daemon. */
async function connectFor(
  { command, params: { env }, globals }: Parsed,
  terminal: Terminal,
  socket: string,
  connect: Connect,
): Promise<{ client: Client; context: string | undefined }> {
  const isOffline = ['context', 'daemon', 'dev', 'help', 'completion'].includes(command.words[0]!);
  const { TRELLIS_TOKEN, TRELLIS_HOST } = terminal.env;
  // A CI system sets a secret that is missing to the empty string, which must not select another login.
  if (!isOffline && globals.context === undefined && TRELLIS_TOKEN !== undefined) {
    if (['leave', 'lock'].includes(command.words[0]!))
      refuse(`\`trellis ${command.words[0]}\` cannot run with a token`, 'unset TRELLIS_TOKEN');
    const { tokenClient } = await import('./contexts/token-client.ts');
    return {
      client: await tokenClient(terminal, socket, env),
      context: TRELLIS_HOST?.trim() || undefined,
    };
  }
  const context = isOffline ? undefined : contextFor(command, globals, terminal);
  if (context === undefined) return { client: connect(socket, env), context };
  const { ContextClient } = await import('./contexts/context-client.ts');
  return { client: new ContextClient(context, terminal, env), context: context.name };
}

/** Returns the context that a command runs in. Throws if the command acts on the machine where it is typed. */
function contextFor(
  { words, isSocketOnly }: Command,
  globals: Parsed['globals'],
  { env }: Terminal,
): Context | undefined {
  const context = selectContext(env, globals);
  if (context === undefined || !(isSocketOnly || ['leave', 'lock'].includes(words[0]!)))
    return context;
  const todo =
    words[0] === 'ui'
      ? 'open https://HOST:8443/ in a browser, and log in with your passphrase'
      : 'run it on a host, or add `--context local` for this machine';
  refuse(`\`trellis ${words.join(' ')}\` cannot run through context ${context.name}`, todo);
}

async function parsed(argv: readonly string[], terminal: Terminal): Promise<Parsed> {
  try {
    return parseArgs(commands, argv);
  } catch (error) {
    const { withProject } = await import('./project-hint.ts');
    throw await withProject(error, argv, terminal);
  }
}

async function runPlain(run: Run): Promise<number> {
  const { command } = run;
  const isAsked = !run.options.isConfirmed && run.params['dryRun'] !== true;
  const call = (more: Params): Promise<unknown> =>
    callOperation(run, { ...command.fixed, ...run.params, ...more });
  let data: unknown;
  if (command.confirm !== undefined && isAsked) {
    const { lines, plan, params } = await command.confirm(run);
    const { askForConfirmation, applyConfirmedPlan } = await import('../commands/confirm.ts');
    await askForConfirmation(run, lines);
    data = await applyConfirmedPlan(plan, (more) => call({ ...params, ...more }));
  } else data = await call({});
  printAnswer(run, data);
  const isInteractive = isAsked && run.terminal.isInTty && !run.options.isJson;
  for (const argv of (isInteractive && command.offers?.(data as never)) || []) {
    const answer = await run.terminal.ask(`Run \`trellis ${argv.join(' ')}\` now? [y/N] `);
    if (!/^y(es)?$/i.test(answer.trim())) continue;
    const line = ['--context', run.options.context ?? localContext, ...argv];
    const exit = await runCli(line, run.terminal, () => run.client as Client);
    if (exit !== 0) return exit;
  }
  return command.isFailure?.(data as never) === true ? 1 : 0;
}

function showError(error: ClusterError, isJson: boolean, terminal: Terminal): number {
  const { code, message, details } = error;
  if (isJson) terminal.out(`${JSON.stringify({ error: { code, message, details } })}\n`);
  else terminal.note([`error ${code}: ${plainText(message)}`, ...outputIn(error)].join('\n'));
  if (code === 'INTERNAL' && (terminal.env['TRELLIS_DEBUG'] ?? '') !== '') {
    terminal.note(error.stack ?? '');
    if (error.cause instanceof Error) terminal.note(error.cause.stack ?? '');
  }
  return errorTable[code].exit;
}

function outputIn({ details }: ClusterError): string[] {
  const lines: readonly unknown[] = Array.isArray(details['output']) ? details['output'] : [];
  if (lines.length === 0) return [];
  return ['last output:', ...lines.map((line) => `  ${plainText(String(line))}`)];
}

/** Detects `--json` without the parser, so that parse errors are also reported as JSON. */
function wantsJson(argv: readonly string[]): boolean {
  const end = argv.indexOf('--');
  return (end < 0 ? argv : argv.slice(0, end)).includes('--json');
}
