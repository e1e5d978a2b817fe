/**
 * Runs an operation on another host under the caller's own session. The target trusts the operator's signature, never
 * the forwarding host.
 *
 * The first message contains the signed call and the session's record, which may not have reached the target yet. The
 * target checks the signature, that the session is valid and neither it nor its operator was revoked, that the call is
 * addressed to this host, that its timestamp is within `clockSkewMsMax`, and that it is not a replay. It then sends
 * `ServerLine`s, one JSON value per message. For bidirectional operations, `ClientLine`s are forwarded once the target
 * reports that the operation is reading them, so an earlier rejection still reaches the caller as an error. The target
 * never has the session's private key, so it cannot edit or sign anything in the operator's name.
 */
import { signerName } from '../replication/access/session-entry.ts';
import { decode, encode } from '../../crdt/codec.ts';
import { hex, type HostId, type NodeId, type SessionId } from '../../crdt/ids.ts';
import {
  openAs,
  seal,
  signedBytes,
  type CallRecord,
  type Opened,
  type SignedBytes,
} from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { asClusterError, ClusterError } from '../base/errors.ts';
import type { PeerNetwork } from '../net/peer-network.ts';
import type { EditSession } from '../node-api.ts';
import type { Clock, Log } from '../base/ports.ts';
import { systemRandom } from '../base/random.ts';
import type { RosterAccess } from '../trust/roster-access.ts';
import type { Bus, CallControl, RemoteCaller } from './bus.ts';
import type { StreamIo } from './operation.ts';
import { PastCalls } from './past-calls.ts';
import type { ServerLine } from '../answers/wire.ts';
import { fromWireError, toWireError } from './wire-error.ts';
import type { MessageStream } from '../net/rpc.ts';
import type { OriginCheck } from '../trust/call-origin.ts';
import { jsonOrNull } from '../../crdt/json.ts';
import type { Call } from '../commands/call.ts';
import { parseJson } from './wire-lines.ts';
import { notFound } from '../base/only-match.ts';
import type { Caller } from '../trust/caller.ts';

/** Maximum allowed difference between the clocks of two hosts. */
const clockSkewMsMax = 10 * 60_000;
/** The maximum number of calls remembered for replay protection. While the limit is reached, new calls are rejected. */
const noncesMax = 100_000;
const firstMessageTimeoutMs = 10_000;
/**
 * The timeout for sending one message. It is long because the process at either end may be slow to read; if a host
 * fails, the stream closes much sooner.
 */
const sendTimeoutMs = 24 * 3_600_000;
/**
 * How long to wait for the target host to confirm that it is reading input. Input is then forwarded anyway, because
 * older releases never confirm.
 */
const beginMsMax = 1_000;

/** A line sent between hosts. Older releases ignore line types that they do not know. */
type PeerLine = ServerLine | { readonly type: 'begun' };

export interface RemoteCallerOptions {
  readonly clusterId: string;
  readonly net: Pick<PeerNetwork, 'openStream'>;
  /** Returns a host's node ID, or null if it is not a member. */
  readonly nodeOf: (host: HostId) => NodeId | null;
  /** Returns a session's signed record, or null if the session was not started on this host. */
  readonly sessionRecord: (id: SessionId) => SignedBytes | null;
  readonly sign: (id: SessionId, bytes: Uint8Array) => Uint8Array;
  readonly clock: Clock;
}

export function createRemoteCaller(options: RemoteCallerOptions): RemoteCaller {
  return {
    call: async (host, call, session, control) => {
      const node = options.nodeOf(host);
      if (node === null) throw notFound('host', host);
      const first = callMessage(options, host, call, session);
      const { signal } = control;
      const stream = await options.net.openStream(node, signal === undefined ? {} : { signal });
      const abort = (): void => stream.abort('the caller disconnected');
      signal?.addEventListener('abort', abort, { once: true });
      // Resolves to true when the target has started the call, or to false if the call ended without starting.
      const begun = Promise.withResolvers<boolean>();
      const timer = options.clock.setTimer(beginMsMax, () => begun.resolve(true));
      try {
        signal?.throwIfAborted();
        await stream.send(first);
        if (control.io === undefined) await stream.close();
        else void forwardInput(control.io, stream, begun.promise);
        return await readReplies(stream, control, host, () => begun.resolve(true));
      } finally {
        timer.cancel();
        begun.resolve(false);
        signal?.removeEventListener('abort', abort);
        // Always abort the stream, so that the target also stops working on a call that failed partway.
        stream.abort('the call has ended');
      }
    },
  };
}

function callMessage(
  options: RemoteCallerOptions,
  host: HostId,
  call: Call,
  session: EditSession,
): Uint8Array {
  const signedCall = seal(
    {
      kind: 'call',
      v: 1,
      clusterId: options.clusterId,
      session: session.id,
      target: host,
      group: call.group,
      command: call.command,
      // Encode the parameters as JSON, because CBOR rejects some values that JSON allows and the target's schema
      // expects JSON.
      params: JSON.stringify(call.params ?? {}),
      nonce: systemRandom.bytes(16),
      at: options.clock.wallMs(),
    },
    (bytes) => options.sign(session.id, bytes),
  );
  return encode([signedCall, options.sessionRecord(session.id)]);
}

async function forwardInput(
  io: StreamIo,
  stream: MessageStream,
  isBegun: Promise<boolean>,
): Promise<void> {
  if (!(await isBegun)) return;
  try {
    for await (const line of io.input) await stream.send(textBytes(line), sendTimeoutMs);
    await stream.close();
  } catch (error) {
    // One side has disconnected. `readReplies` reports the error.
    stream.abort(asClusterError(error).message);
  }
}

async function readReplies(
  stream: MessageStream,
  control: CallControl,
  host: HostId,
  onBegun: () => void,
): Promise<unknown> {
  for await (const message of stream.messages) {
    const line = parseLine(message) as PeerLine | null;
    if (line?.type === 'begun' || line?.type === 'data') onBegun();
    // Line types from newer releases are ignored.
    if (line?.type === 'progress') control.progress?.(line.text, undefined, line.code);
    if (line?.type === 'data') await control.io?.send(line.data);
    if (line?.type === 'result') return line.data;
    if (line?.type === 'error') throw fromWireError(line.error);
  }
  control.signal?.throwIfAborted();
  throw new ClusterError('HOST_UNREACHABLE', {
    host,
    state: 'connection closed before the response was complete',
    ago: 'just now',
  });
}

// ---- Target side ----

export interface RemoteServerOptions {
  readonly clusterId: string;
  readonly self: HostId;
  readonly net: Pick<PeerNetwork, 'onStream'>;
  readonly bus: Pick<Bus, 'run'>;
  readonly checkOrigin: OriginCheck;
  readonly roster: RosterAccess;
  readonly clock: Clock;
  readonly log: Log;
  /** The file that stores the nonces of past calls. See `PastCalls`. */
  readonly pastCallsFile?: string;
  /** Called when a call is signed by a revoked login, which means that someone still has its keys. */
  readonly onLate?: (session: SessionId) => void;
}

/** Serves calls from other members until the network stops. This claims the network's only stream handler. */
export function serveRemoteCalls(options: RemoteServerOptions): void {
  const guard = new CallGuard(options);
  options.net.onStream(async (from, stream) => {
    const messages = stream.messages[Symbol.asyncIterator]();
    const timer = options.clock.setTimer(firstMessageTimeoutMs, () =>
      stream.abort('timed out waiting for the call'),
    );
    const first = await messages.next();
    timer.cancel();
    if (first.done === true) return;
    const reply = (line: PeerLine): Promise<void> => stream.send(textBytes(line));
    const notify = (line: PeerLine): void =>
      void reply(line).catch(() => stream.abort('unreadable'));
    try {
      const { call, caller } = guard.check(first.value);
      options.checkOrigin(from, call, caller);
      const input = inputOf(messages);
      const io: StreamIo = {
        send: (data) => stream.send(textBytes({ type: 'data', data }), sendTimeoutMs),
        get input() {
          notify({ type: 'begun' });
          return input;
        },
      };
      const control: CallControl = {
        signal: stream.ended,
        io,
        progress: (text, _plan, code) => notify({ type: 'progress', text, ...(code && { code }) }),
      };
      const data = await options.bus.run(call, caller, control);
      await reply({ type: 'result', data });
    } catch (error) {
      const fault = asClusterError(error);
      options.log.info('remote.failed', { from, failure: fault.code });
      if (!stream.ended.aborted) await reply({ type: 'error', error: toWireError(fault) });
    }
    await stream.close();
  });
}

async function* inputOf(messages: AsyncIterator<Uint8Array>): AsyncGenerator<unknown> {
  for (let next = await messages.next(); next.done !== true; next = await messages.next()) {
    const line = parseLine(next.value);
    if (line !== null) yield line;
  }
}

/** Decides whether a remote call may run on this host, and ensures that it runs only once. Exported for tests. */
export class CallGuard {
  readonly #options: Omit<RemoteServerOptions, 'net' | 'bus' | 'checkOrigin'>;
  readonly #past: PastCalls;

  constructor(options: Omit<RemoteServerOptions, 'net' | 'bus' | 'checkOrigin'>) {
    this.#options = options;
    const { clock, log, pastCallsFile: file = null } = options;
    // Keep nonces for twice the allowed clock skew. A call's timestamp may be ahead by that skew, and is then accepted
    // for as long again.
    this.#past = new PastCalls({ file, keepMs: 2 * clockSkewMsMax, clock, log });
  }

  /** Validates a call message. Throws CALL_REFUSED or BUSY. */
  check(message: Uint8Array): { call: Call; caller: Caller } {
    const parts = decode(message);
    const [signedCall, sessionRecord] = Array.isArray(parts) ? (parts as unknown[]) : [];
    const opened = signedCall instanceof Uint8Array ? openAs('call', signedCall) : null;
    if (opened === null)
      throw this.#refused('the message is not a valid call', 'upgrade the older of the two hosts');
    if (sessionRecord instanceof Uint8Array)
      this.#options.roster.meet(sessionRecord, { isGuest: true });
    const session = this.#session(opened);
    this.#assertFresh(opened.record);
    const { group, command, params: sent } = opened.record;
    const params =
      typeof sent === 'string' ? parseJson(sent, "the call's parameters are not valid JSON") : sent;
    return { call: { group, command, params }, caller: { via: 'peer', session } };
  }

  #session(opened: Opened<'call'>): EditSession {
    const { roster, clock, clusterId, self } = this.#options;
    const { record } = opened;
    if (record.clusterId !== clusterId)
      throw this.#refused(
        'it is from another cluster',
        'run the command on a host in that cluster',
      );
    if (record.target !== self) throw this.#refused('it is addressed to another host', 'try again');
    const session = roster.session(record.session as SessionId);
    if (session === null)
      throw this.#refused('its login session is unknown on that host', 'log in again');
    if (!systemCrypto.verify(session.sessionKey, signedBytes(opened.payload), opened.signature)) {
      throw this.#refused('its signature is invalid', 'log in again');
    }
    const operator = roster
      .operators()
      .find(({ publicKey }) => hex(publicKey) === session.operatorKey);
    const isGone = roster.endOf(session.id) !== null || operator === undefined;
    if (roster.endOf(session.id) !== null) this.#options.onLate?.(session.id);
    if (isGone) throw this.#refused('its login session was revoked', 'log in again');
    const { expiresAtWallMs } = session;
    if (expiresAtWallMs <= clock.wallMs())
      throw this.#refused('its login session has expired', 'log in again');
    const account = operator.group !== undefined && { account: operator.name };
    return { id: session.id, operator: signerName(operator, session), expiresAtWallMs, ...account };
  }

  #assertFresh(record: CallRecord): void {
    const { clock } = this.#options;
    const skewMs = Math.abs(clock.wallMs() - record.at);
    if (skewMs > clockSkewMsMax) {
      throw this.#refused(
        `the clocks of the two hosts differ by ${Math.round(skewMs / 60_000)} min`,
        'synchronize the clocks with NTP',
      );
    }
    if (record.at < this.#past.unknownBeforeWallMs)
      throw this.#refused('that host cannot read its list of earlier calls', 'try again later');
    const nonce = hex(record.nonce);
    if (this.#past.has(nonce))
      throw this.#refused('it is a duplicate of an earlier call', 'try again');
    if (this.#past.size >= noncesMax)
      throw new ClusterError('BUSY', { max: noncesMax, what: 'calls' });
    this.#past.add(nonce);
  }

  #refused(reason: string, todo: string): ClusterError {
    return new ClusterError('CALL_REFUSED', { host: this.#options.self, reason, todo });
  }
}

function textBytes(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}

/**
 * Parses a line, or returns null if it is not JSON. Such lines are dropped, because a member on another version may
 * send them.
 */
function parseLine(bytes: Uint8Array): unknown {
  return jsonOrNull(new TextDecoder().decode(bytes));
}
