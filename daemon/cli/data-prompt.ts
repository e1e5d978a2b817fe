/** Asks before any command changes existing data, and repeats the call once confirmed. */
import { ClusterError } from '../base/errors.ts';
import type { Client } from '../commands/client.ts';

/** `ask` throws unless the user agrees to the lines. */
export function withDataPrompt(
  client: Client,
  ask: (lines: readonly string[]) => Promise<void>,
): Client {
  let confirmedData = 'none';
  const call: Client['call'] = async (name, params, hooks) => {
    try {
      return await client.call(name, params, { ...hooks, confirmedData });
    } catch (error) {
      const { dataTicket = confirmedData, plan } =
        error instanceof ClusterError ? error.details : {};
      if (dataTicket === confirmedData) throw error;
      await ask(plan as readonly string[]);
      confirmedData = dataTicket as string;
      return await call(name, params, hooks);
    }
  };
  return { call, open: (name, params) => client.open(name, params) };
}
