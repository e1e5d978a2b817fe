/** A fake daemon client that responds from a table and records its requests. */
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { ServerLine } from '../../../daemon/answers/wire.ts';
import type { CallHooks, Client, Params } from '../../../daemon/commands/client.ts';

export interface Asked {
  readonly call: string;
  readonly params: Params;
}

export type Answer = (params: Params, hooks: CallHooks) => unknown;

/** Creates the fake client. `lines` is the response to any bidirectional call. */
export function fakeClient(
  answers: Readonly<Record<string, Answer>>,
  lines: readonly ServerLine[] = [],
): Client & { asked: Asked[]; opened: Asked[] } {
  const asked: Asked[] = [];
  const opened: Asked[] = [];
  return {
    asked,
    opened,
    call: async (call, params, hooks = {}) => {
      // Every confirmation prompt asks this, to name the environment.
      if (call === 'cluster/info' && answers[call] === undefined) return {};
      asked.push({ call, params });
      const answer = answers[call];
      if (answer === undefined)
        throw new ClusterError('INTERNAL', { reason: `no answer for ${call}` });
      return answer(params, hooks);
    },
    open: (call, params) => {
      opened.push({ call, params });
      return Promise.resolve({
        send: () => true,
        drained: () => Promise.resolve(),
        lines: (async function* () {
          yield* lines;
        })(),
        close: () => undefined,
      });
    },
  };
}
