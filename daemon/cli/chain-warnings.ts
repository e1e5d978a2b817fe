/** Shows the two warnings for an edit that the previous environment has not tested, and repeats the call once confirmed. */
import { ClusterError } from '../base/errors.ts';
import { plainText } from '../commands/plain-text.ts';
import type { Parsed } from './args.ts';
import type { CallHooks, Client, Params } from '../commands/client.ts';
import type { Terminal } from '../commands/terminal.ts';

export function withChainWarnings(
  client: Client,
  terminal: Terminal,
  { isConfirmed, confirmedEnv }: Parsed['globals'],
): Client {
  const ask = async (question: string): Promise<string> =>
    terminal.isInTty ? (await terminal.ask(question)).trim() : '';
  const call = async (
    name: string,
    params: Params,
    hooks?: CallHooks,
    shown = 0,
  ): Promise<unknown> => {
    try {
      return await client.call(name, params, hooks);
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'UNTESTED_CHANGE') throw error;
      const { step, env, warning, lines, ticket } = error.details as {
        step: number;
        env: string;
        warning: string;
        lines: string[];
        ticket: string;
      };
      if (step <= shown) throw error;
      terminal.note(
        terminal.style.warn(plainText([`warning ${step} of 2: ${warning}`, ...lines].join('\n  '))),
      );
      const isAccepted =
        step === 1
          ? isConfirmed || /^y(es)?$/i.test(await ask(`Continue in ${env}? [y/N] `))
          : (confirmedEnv ?? (await ask(`Type ${env} to confirm: `))) === env;
      if (!isAccepted) throw error;
      return await call(
        name,
        { ...params, overrideTicket: ticket, ...(step === 2 && { overrideEnv: env }) },
        hooks,
        step,
      );
    }
  };
  return { call, open: (name, params) => client.open(name, params) };
}
