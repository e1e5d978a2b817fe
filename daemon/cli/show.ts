/** Prints a command's progress and result, as text or as JSON. */
import { warningMark, type ProgressCode } from '../answers/wire.ts';
import { planTable } from '../commands/layout.ts';
import { plainData, plainText } from '../commands/plain-text.ts';
import type { Run } from '../commands/spec.ts';
import { printsReport, withEnvInHints } from '../commands/env-hints.ts';
import type { AnswerTo, CallName, CallParams } from '../commands/call.ts';
import type { CallHooks, Client, Params } from '../commands/client.ts';
import { camelCase } from '../commands/lookup.ts';

/** The plan that a command has already printed with its progress, so that the result does not repeat it. */
const printedPlans = new WeakMap<Run['options'], string>();

const printedWarnings = new WeakMap<Run['options'], Set<string>>();

const interruptMessages: Partial<Record<ProgressCode, string>> = {
  'change-saved':
    'the change was saved and continues in the background; check it with `trellis status`',
  'no-change': 'nothing was changed; check the cluster with `trellis status`',
};

export function progressHooks(run: Run): Required<Pick<CallHooks, 'onProgress'>> {
  const { terminal, options } = run;
  // A call that is repeated after a confirmation sends its warnings again.
  const warned = printedWarnings.get(options) ?? new Set<string>();
  printedWarnings.set(options, warned);
  return {
    onProgress: (text, plan = [], code?) => {
      if (plan.length > 0 && !options.isJson) {
        const lines = `${planTable(plainData(plan), terminal.style).join('\n')}\n`;
        terminal.out(lines);
        printedPlans.set(options, lines);
      }
      const message = code && interruptMessages[code];
      if (message) terminal.setInterruptMessage(withEnvInHints(message, run));
      const { style } = terminal;
      const words = plainText(text);
      if (code !== undefined && terminal.showProgress !== undefined) terminal.showProgress(words);
      else if (code !== 'detail' && text !== '' && !warned.has(text))
        terminal.note(text.startsWith(warningMark) ? style.warn(words) : style.dim(words));
      if (text.startsWith(warningMark)) warned.add(text);
    },
  };
}

/** Removes the progress line when a call ends, so that it cannot mix with a prompt or another program's output. */
export function withProgressCleanup(client: Client, terminal: Run['terminal']): Client {
  return {
    call: (...call) => client.call(...call).finally(() => terminal.showProgress?.('')),
    open: (...call) => client.open(...call),
  };
}

/** Calls the command's operation with the user's parameters, and prints its progress. `Name` types the answer. */
export function callOperation<Name extends CallName = CallName>(
  run: Run,
  { verbose: _verbose, ...params }: Params,
  hooks: CallHooks = progressHooks(run),
): Promise<AnswerTo<Name>> {
  return run.client.call(run.command.call as Name, params as CallParams<Name>, hooks);
}

/** Leaves out the warnings of an edit and its plan that were already printed as progress. */
function withoutPrinted(data: unknown, run: Run): unknown {
  const printed = printedWarnings.get(run.options);
  const { warnings, planned } = (data ?? {}) as { warnings?: unknown; planned?: unknown };
  if (!printed?.size || !Array.isArray(warnings)) return data;
  return {
    ...(data as object),
    warnings: warnings.filter((text) => !printed.has(warningMark + String(text))),
    ...(planned != null && { planned: withoutPrinted(planned, run) }),
  };
}

/** Prints the result as a single JSON value with `--json`, and otherwise as text, by default with the command's view. */
export function printAnswer(run: Run, data: unknown, ownView = run.command.view): void {
  const { terminal, options, command } = run;
  if (options.isJson) return terminal.out(`${JSON.stringify(data ?? null)}\n`);
  const { draft } = run.params;
  if (typeof draft === 'string' && run.params['dryRun'] !== true) {
    const text = `added to draft ${draft}, and not applied; review it with \`trellis change show ${draft}\` and deploy it with \`trellis promote ${draft}\`\n`;
    return terminal.out(withEnvInHints(text, run));
  }
  const flag = command.flags?.find(
    ({ name, param, view }) => view !== undefined && run.params[param ?? camelCase(name)] === true,
  );
  const view = flag?.view ?? ownView;
  const text =
    view === undefined
      ? JSON.stringify(data ?? null, null, 2)
      : view(plainData(withoutPrinted(data, run)) as never, {
          style: terminal.style,
          params: run.params,
        });
  const whole = text === '' || text.endsWith('\n') ? text : `${text}\n`;
  const rest = whole.replace(printedPlans.get(options) ?? '', '');
  if (rest !== '') terminal.out(printsReport(run) ? withEnvInHints(rest, run) : rest);
}
