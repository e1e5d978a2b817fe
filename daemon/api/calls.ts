/**
 * Bidirectional calls for browsers, which cannot upgrade a connection to a custom protocol. `POST /api/v1/calls` starts
 * an operation and streams its output, with the call's ID in the first line. The client sends input in separate
 * requests to `/api/v1/calls/NUMBER/input`. The input requests return immediately, because browsers allow only a few
 * open connections.
 *
 * A call belongs to the login that started it. It ends when the operation finishes, when that login ends, or after
 * `callMsMax`.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { z } from 'zod';
import { ClusterError, invalid, refuse } from '../base/errors.ts';
import type { CallControl, Watched } from '../operations/bus.ts';
import type { CallInputBody, ClientLine } from '../answers/wire.ts';
import { streamResponse } from './stream-response.ts';
import { CallInput } from './call-input.ts';
import type { ApiContext } from './context.ts';
import { randomToken } from '../trust/text-forms.ts';
import { Timers } from '../../plugins/timers.ts';
import { invalidParams } from '../operations/param-errors.ts';
import type { Caller } from '../trust/caller.ts';

const callsMax = 128;
/** Maximum number of concurrent calls per login, so that one login cannot use up the listener's limit. */
const callsOfLoginMax = 32;
/** Maximum duration of a call, which equals the maximum lifetime of a login. */
const callMsMax = 12 * 3_600_000;
const numberBytes = 24;
/**
 * How often a streaming call checks that its login is still valid. A remote shell must close when its login is revoked,
 * even if the notification of the revocation is late or lost.
 */
const loginCheckMs = 1_000;
const inputBodyBytesMax = 128 << 10;
const linesMax = 1_000;

const nameSchema = z.string().min(1).max(40);
export const startSchema = z.strictObject({
  group: nameSchema,
  command: nameSchema,
  params: z.record(z.string(), z.unknown()).default({}),
});
const sizeSchema = z.int().min(1).max(10_000);
const lineSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('input'), bytes: z.string() }),
  z.strictObject({ type: z.literal('end') }),
  z.strictObject({ type: z.literal('resize'), columns: sizeSchema, rows: sizeSchema }),
]) satisfies z.ZodType<ClientLine>;
export const inputSchema = z.strictObject({
  seq: z.int().min(0),
  lines: z.array(lineSchema).max(linesMax),
}) satisfies z.ZodType<CallInputBody>;

interface OpenCall {
  readonly owner: string;
  readonly input: CallInput;
}

export function addCalls(
  app: FastifyInstance,
  context: ApiContext,
  callerOf: (request: FastifyRequest) => Caller,
): void {
  const open = new Map<string, OpenCall>();
  app.post('/api/v1/calls', async (request, reply) => {
    const caller = callerOf(request);
    const call = parsed(startSchema, request.body);
    const operation = context.bus.find(call.group, call.command);
    if (operation !== null && operation.isStream !== true)
      throw invalid(`${call.group} ${call.command} is not a streaming operation`);
    const owner = ownerOf(caller);
    assertCapacity(open, owner);
    const number = randomToken(numberBytes);
    const input = new CallInput(context.clock);
    open.set(number, { owner, input });
    const limit = limitCall(context, caller);
    const run = (control: CallControl): Promise<unknown> => {
      const signals = control.signal === undefined ? [] : [control.signal];
      const signal = AbortSignal.any([limit.signal, ...signals]);
      // The call ends with the operation, even if its last lines are still waiting for a slow client.
      return context.bus.run(call, caller, { ...control, signal }).finally(() => {
        open.delete(number);
        input.end();
      });
    };
    const taking = { input, first: { type: 'call', call: number } } as const;
    return streamResponse(reply, run, { beats: context.clock, taking }).finally(() =>
      limit.release(),
    );
  });
  app.post<{ Params: { number: string } }>(
    '/api/v1/calls/:number/input',
    { bodyLimit: inputBodyBytesMax },
    async (request) => {
      const found = open.get(request.params.number);
      // Return the same error for a call that belongs to another login as for one that does not exist, so that guessing
      // call IDs reveals nothing.
      if (found === undefined || found.owner !== ownerOf(callerOf(request)))
        refuse(
          'this call has ended or was started by another login',
          'start a new one with POST /api/v1/calls',
        );
      const { seq, lines } = parsed(inputSchema, request.body);
      await found.input.take(seq, lines);
      return { next: seq + 1 };
    },
  );
}

/**
 * Returns a signal that aborts when a call has run for too long or its login has ended. Calls over the unix socket need
 * no login.
 */
function limitCall(context: ApiContext, { via, session }: Caller): Watched {
  const limit = new AbortController();
  const timers = new Timers(context.clock);
  timers.after(callMsMax, () => {
    const seconds = callMsMax / 1_000;
    const todo = 'start a new call';
    limit.abort(new ClusterError('TIMED_OUT', { what: 'the call', seconds, todo }));
  });
  timers.every(loginCheckMs, () => {
    if (via === 'socket' || session === null || context.session(session.id) !== null) return;
    limit.abort(new ClusterError('LOGIN_REQUIRED', { action: 'continuing this call' }));
  });
  return { signal: limit.signal, release: () => timers.stop() };
}

/**
 * Returns a key that identifies the login behind a request. Unix socket clients that are not logged in all share one
 * key, so they can send input to each other's calls.
 */
function ownerOf({ via, session }: Caller): string {
  return `${via} ${session?.id ?? ''}`;
}

function assertCapacity(open: ReadonlyMap<string, OpenCall>, owner: string): void {
  const own = [...open.values()].filter((one) => one.owner === owner).length;
  const what = 'streaming calls';
  if (open.size >= callsMax) throw new ClusterError('BUSY', { max: callsMax, what });
  if (own >= callsOfLoginMax)
    throw new ClusterError('BUSY', { max: callsOfLoginMax, what: `${what} for this login` });
}

function parsed<T>(schema: z.ZodType<T>, body: unknown): T {
  const found = schema.safeParse(body);
  if (found.success) return found.data;
  throw invalidParams(found.error, body);
}
