// Generates load from one host: a new connection every few milliseconds, one keep-alive connection, and consecutive 20
// s requests.
//
// Prints one line per request: `new|kept|slow ok|again|failed <sent at> <answered at> <took ms> <answer>`. `again`
// means that the request succeeded after the kernel retransmitted its first packet. `took` counts only the time in
// which this process could run, so a stalled machine does not make requests look slow. Stalls are printed as `stood
// <until> <ms>`.
//
// This is plain JavaScript because it is started very often. Its argument is a JSON object: { url, domain?, newEveryMs,
// keptEveryMs, isSlowAsked, patienceMs, durationMaxMs, nameServer? }.
import { spawnSync } from 'node:child_process';
import { Resolver } from 'node:dns';
import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:http';

const settings = JSON.parse(process.argv[2]);
const { newEveryMs, keptEveryMs, isSlowAsked, patienceMs, durationMaxMs, nameServer } = settings;
const headers = settings.domain === undefined ? {} : { host: settings.domain };
const tickMs = 50;
const stoppedMsMin = 200;
const pauseMs = 100;
/** The kernel retransmits a lost SYN after one second. */
const againMs = 900;
const answerCharsMax = 100;
const kept = new Agent({ keepAlive: true, maxSockets: 1 });
const open = new Set();
const explainedMax = 3;
let explained = 0;
let isEnding = false;

// ---- Tracking stalls of this process ----

let tickedMs = performance.now();
let waitedMs = waitedNow();
let stalledMs = 0;

/** Returns how long this process has been runnable but waiting for a CPU, according to the kernel. */
function waitedNow() {
  return Number(readFileSync('/proc/self/schedstat', 'latin1').split(' ')[1]) / 1e6;
}

function stalledMsAt(nowMs) {
  const late = nowMs - tickedMs - tickMs;
  // The kernel does not count time in which the process was stopped as waiting, so also check how late the timer is.
  return stalledMs + Math.max(waitedNow() - waitedMs, late > stoppedMsMin ? late : 0);
}

function tick() {
  // Read the clock only once. Otherwise a stop between two readings would count as running time.
  const nowMs = performance.now();
  const stalled = stalledMsAt(nowMs) - stalledMs;
  if (stalled >= 1) console.log(`stood ${Date.now()} ${stalled.toFixed(1)}`);
  stalledMs += stalled;
  tickedMs = nowMs;
  waitedMs = waitedNow();
  for (const one of open)
    if (runMs() - one.heardMs > patienceMs)
      one.finish('failed', `SILENT${describeConnection(one.socket)}`);
}

function runMs() {
  const nowMs = performance.now();
  return nowMs - stalledMsAt(nowMs);
}

// ---- Requests ----

/** Resolves all addresses of the name for every connection, because a fresh query is the only way to see DNS changes. */
function lookUp(name, _options, done) {
  const resolver = new Resolver({ timeout: 1_000 });
  resolver.setServers([nameServer]);
  resolver.resolve4(name, (error, addresses) => {
    if (error !== null) return done(error);
    const all = addresses.map((address) => ({ address, family: 4 }));
    done(
      null,
      all.toSorted(() => Math.random() - 0.5),
    );
  });
}

function ask(kind, path, options) {
  return new Promise((settle) => {
    const atMs = Date.now();
    const one = { kind, heardMs: runMs(), finish };
    const startMs = one.heardMs;
    let isAgain = false;
    function finish(result, answer) {
      if (!open.delete(one)) return;
      const took = Math.max(0, runMs() - startMs).toFixed(1);
      const how = result === 'ok' && isAgain ? 'again' : result;
      console.log(`${kind} ${how} ${atMs} ${Date.now()} ${took} ${answer}`);
      if (result === 'failed' || kind === 'slow') request.destroy();
      settle();
      endWhenIdle();
    }
    const fail = (error) => finish('failed', error.code ?? error.name);
    open.add(one);
    const lookup = nameServer === undefined ? {} : { lookup: lookUp, autoSelectFamily: true };
    const request = get(
      new URL(path, settings.url),
      { ...options, ...lookup, headers },
      (response) => {
        let body = '';
        response.on('data', (chunk) => {
          one.heardMs = runMs();
          body = (body + chunk).slice(0, answerCharsMax);
          // At shutdown, do not wait for the last slow request to finish. It counts as successful because it is still
          // receiving data.
          if (kind === 'slow' && isEnding) finish('ok', body.split('\n')[0]);
        });
        response.on('error', fail);
        response.on('end', () => {
          const isOk = response.statusCode === 200;
          finish(
            isOk ? 'ok' : 'failed',
            isOk ? body.split('\n')[0] : `HTTP-${response.statusCode}`,
          );
        });
      },
    );
    request.on('socket', (socket) => {
      one.socket = socket;
      if (!socket.connecting) return;
      socket.once('connect', () => {
        one.heardMs = runMs();
        isAgain = Date.now() - atMs >= againMs && wasRetransmitted(socket);
      });
    });
    request.on('error', (error) => {
      // Retry as real clients do, because a server may close a keep-alive connection at any time, even while the next
      // request is in flight.
      const isEnded = request.reusedSocket && ['ECONNRESET', 'EPIPE'].includes(error.code);
      if (!isEnded || !open.delete(one)) return fail(error);
      console.log(`resent ${atMs}`);
      settle(ask(kind, path, options));
    });
  });
}

/**
 * Whether the kernel has retransmitted on this connection. Timing alone cannot distinguish a lost packet from a busy
 * machine.
 */
function wasRetransmitted({ localPort }) {
  const { stdout } = spawnSync('ss', ['-tinH', 'sport', '=', `:${localPort}`], {
    encoding: 'utf8',
  });
  return /retrans:\d+\/[1-9]/.test(stdout);
}

/**
 * Returns the kernel's socket and conntrack state for an unresponsive connection, which would be gone later. Only the
 * first few are examined, because this blocks all requests.
 */
function describeConnection(socket) {
  const port = socket?.localPort;
  if (port === undefined || explained++ >= explainedMax) return '';
  const outputs = [
    ['ss', '-tinH', 'sport', '=', `:${port}`],
    ['conntrack', '-L', '-p', 'tcp', '--orig-port-src', String(port)],
  ].map(([tool, ...args]) => spawnSync(tool, args, { encoding: 'utf8' }).stdout ?? '');
  return ` (${outputs.join(' ').replaceAll(/\s+/g, ' ').trim()})`;
}

// ---- Clients ----

async function repeat(everyMs, send) {
  while (!isEnding) {
    const startMs = performance.now();
    await send();
    const leftMs = Math.max(0, everyMs - (performance.now() - startMs));
    await new Promise((next) => setTimeout(next, leftMs));
  }
}

function end() {
  isEnding = true;
  clearInterval(timer);
  // Mark the end now, so that time spent waiting for the slow request does not count as an outage.
  console.log(`end ${Date.now()}`);
  endWhenIdle();
}

function endWhenIdle() {
  if (!isEnding || open.size > 0) return;
  process.exit(0);
}

console.log(`start ${Date.now()}`);
setInterval(tick, tickMs);
const timer = setInterval(() => void ask('new', '/', { agent: false }), newEveryMs);
void repeat(keptEveryMs, () => ask('kept', '/', { agent: kept }));
if (isSlowAsked) void repeat(pauseMs, () => ask('slow', '/slow', { agent: false }));
setTimeout(end, durationMaxMs).unref();
process.on('SIGTERM', end);
