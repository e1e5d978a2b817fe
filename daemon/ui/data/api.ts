/** Calls the public API with the current session, using the same client (`client/api.ts`) that scripts can use. */
import { readProgress } from '../../operations/wire.ts';
import { ApiError, makeApi } from '../client/api.ts';
import type { Answer, CallOptions, Message, OperationName, Params } from '../client/api.ts';
import { root } from './base-path.ts';
import { end, session } from './session.ts';
import { selectedEnv } from './environment.ts';
import { confirmChainWarning } from './chain-warnings.ts';

export { ApiError };

export interface Hooks<Sent = unknown> extends CallOptions {
  /** Called for each message of a stream. If it returns a promise, the next message waits for it. */
  readonly onData?: ((data: Sent) => void | Promise<void> | undefined) | undefined;
}

const api = makeApi({ base: root, token: () => session.peek()?.token ?? null });

/** Calls an operation. Throws ApiError, or the abort reason of `signal`. */
export function call<Name extends OperationName>(
  name: Name,
  params?: Params<Name>,
  hooks?: Hooks<Message<Name>>,
): Promise<Answer<Name>>;
/** An overload for operation names that are known only at run time. The caller specifies the response type. */
export function call<Data>(name: string, params?: object, hooks?: Hooks): Promise<Data>;
export async function call(name: string, params: object = {}, hooks: Hooks = {}): Promise<unknown> {
  const under = session.peek();
  const { onProgress } = hooks;
  // Logins belong to the whole cluster.
  const scope = selectedEnv === null || name.startsWith('operator/') ? {} : { env: selectedEnv };
  const messages = api.follow(name as OperationName, { ...scope, ...params } as never, {
    ...hooks,
    onProgress: onProgress && ((text) => onProgress(readProgress({ text }).message)),
  });
  try {
    for (;;) {
      const { done, value } = await messages.next();
      if (done === true) return value;
      const isTaken = hooks.onData?.(value);
      if (isTaken !== undefined) await isTaken;
    }
  } catch (error) {
    // Only LOGIN_REQUIRED ends the session. Other authentication errors, such as a wrong passphrase or an already used
    // login link, leave the current session intact.
    if (error instanceof ApiError && error.code === 'LOGIN_REQUIRED') end(under);
    const confirmation = await confirmChainWarning(error);
    if (confirmation === null) throw error;
    return await call(name, { ...params, ...confirmation }, hooks);
  } finally {
    // Always close the stream, even if `onData` threw, so that the host stops sending.
    await messages.return(undefined as never);
  }
}
