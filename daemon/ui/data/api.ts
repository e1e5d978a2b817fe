/** Calls the public API with the current session, using the same client (`client/api.ts`) that scripts can use. */
import { readProgress, type CallInputBody } from '../../answers/wire.ts';
import {
  ApiError,
  makeApi,
  type CallOptions,
  type Message,
  type OperationName,
  type Params,
} from '../client/api.ts';
import type { AnswerTo } from '../../commands/call.ts';
import { root } from './base-path.ts';
import { end, session } from './session.ts';
import { selectedEnv } from './environment.ts';
import { confirmDataChange } from './data-changes.ts';
import { confirmChainWarning } from './chain-warnings.ts';

export { ApiError };

/** The operations that the web UI may call. It sends the selected `env`, so those defined `withoutEnv` are excluded. */
export type Operation = {
  [Name in OperationName]: string extends Params<Name>['env' & keyof Params<Name>] ? Name : never;
}[OperationName];

export type Answer<Name extends Operation> = AnswerTo<Name>;

type KeysOf<Union> = Union extends unknown ? keyof Union : never;

/** The parameters of an operation. `Given` is inferred, to reject unknown parameters in variables and spreads too. */
export type ExactParams<Name extends Operation, Given> = NoInfer<Params<Name>> & {
  [Key in keyof Given]?: Key extends KeysOf<Params<Name>> ? unknown : never;
};

export type SendInput = (body: CallInputBody) => Promise<unknown>;

export interface Hooks<Sent = unknown> extends Omit<CallOptions, 'onCall' | 'onHeard'> {
  /**
   * Fails the call if it receives no data for this long. This is needed because a network failure such as an unplugged
   * cable does not close the connection.
   */
  readonly idleMsMax?: number;
  /** Makes a stream bidirectional. Called when the host has started it. */
  readonly onOpen?: ((send: SendInput) => void) | undefined;
  /** Called for each message of a stream. If it returns a promise, the next message waits for it. */
  readonly onData?: ((data: Sent) => void | Promise<void> | undefined) | undefined;
}

const api = makeApi({ base: root, token: () => session.peek()?.token ?? null });

/** Calls an operation. Throws ApiError, or the abort reason of `signal`. */
export async function callApi<Name extends Operation, Given>(
  name: Name,
  params: ExactParams<Name, Given>,
  hooks: Hooks<Message<Name>> = {},
): Promise<Answer<Name>> {
  const { onOpen, signal } = hooks;
  const [group, command] = name.split('/');
  // Operators belong to the whole cluster, but listing them needs a permission in one environment.
  const isGlobal = group === 'operator' && command !== 'ls' && command !== 'logins';
  const scope = selectedEnv === null || isGlobal ? {} : { env: selectedEnv };
  const onCall = (id: string): void =>
    onOpen?.((body) => post(`calls/${id}/input`, body, { signal }));
  const scoped = { ...scope, ...params };
  try {
    return (await (onOpen === undefined
      ? post(name, scoped, { confirmedData: 'none', ...hooks })
      : post('calls', { group, command, params: scoped }, { ...hooks, onCall }))) as Answer<Name>;
  } catch (error) {
    const confirmedData = await confirmDataChange(error);
    if (confirmedData !== null)
      return await callApi<Name, Given>(name, params, { ...hooks, confirmedData });
    const confirmation = await confirmChainWarning(error);
    if (confirmation === null) throw error;
    return await callApi<Name, Given>(name, { ...params, ...confirmation }, hooks);
  }
}

async function post(
  path: string,
  body: object,
  hooks: Hooks<never> & CallOptions,
): Promise<unknown> {
  const under = session.peek();
  const { onProgress, idleMsMax, signal } = hooks;
  const silence = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  const onHeard = (): void => {
    clearTimeout(timer);
    if (idleMsMax) timer = setTimeout(() => silence.abort(timeoutError()), idleMsMax);
  };
  onHeard();
  const messages = api.follow(path as OperationName, body as never, {
    ...hooks,
    onHeard,
    signal: idleMsMax ? AbortSignal.any([silence.signal, ...(signal ? [signal] : [])]) : signal,
    onProgress: onProgress && ((text) => onProgress(readProgress({ text }).message)),
  });
  try {
    for (;;) {
      const { done, value } = await messages.next();
      if (done === true) return value;
      const isTaken = hooks.onData?.(value as never);
      if (isTaken !== undefined) await isTaken;
    }
  } catch (error) {
    // Only LOGIN_REQUIRED ends the session. Other authentication errors, such as a wrong passphrase or an already used
    // login link, leave the current session intact.
    if (error instanceof ApiError && error.code === 'LOGIN_REQUIRED') end(under);
    throw error;
  } finally {
    clearTimeout(timer);
    // Always close the stream, even if `onData` threw, so that the host stops sending.
    await messages.return(undefined as never);
  }
}

function timeoutError(): ApiError {
  const message = 'the host stopped responding, or a proxy is buffering its responses';
  return new ApiError({ code: 'NO_ANSWER', message });
}
