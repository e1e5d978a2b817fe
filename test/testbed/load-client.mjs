// The consumers of one host: a new connection every few milliseconds, one that is kept, and one request of 20 s after the other.
// Prints one line for each request: `new|kept|slow ok|again|failed <sent at> <answered at> <took ms> <answer>`. `again`: answered after
// the kernel had to send the first packet once more. `took` is time in which this process could run, so that a machine that stands
// still makes no request late; `stood <until> <ms>` tells of such times. Plain JavaScript, because it is started very often.
// Argument: JSON of { url, domain?, newEveryMs, keptEveryMs, isSlowAsked, patienceMs, durationMaxMs, nameServer? }.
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
/** The kernel sends a first packet again after a second. */
const againMs = 900;
const answerCharsMax = 100;
const kept = new Agent({ keepAlive: true, maxSockets: 1 });
const open = new Set();
const explainedMax = 3;
let explained = 0;
let isEnding = false;

// ---- Time in which this process ran -----------------------------------------------------------------------------

let tickedMs = performance.now();
let waitedMs = waitedNow();
let stoodMs = 0;

/** The kernel counts how long the process was ready and got no processor. */
function waitedNow() {
  return Number(readFileSync('/proc/self/schedstat', 'latin1').split(' ')[1]) / 1e6;
}

function stoodAt(nowMs) {
  const late = nowMs - tickedMs - tickMs;
  // A process that was stopped did not even wait.
  return stoodMs + Math.max(waitedNow() - waitedMs, late > stoppedMsMin ? late : 0);
}

function tick() {
  // The clock is read once: a stop between two readings would count as time in which the process ran.
  const nowMs = performance.now();
  const stood = stoodAt(nowMs) - stoodMs;
  if (stood >= 1) console.log(`stood ${Date.now()} ${stood.toFixed(1)}`);
  stoodMs += stood;
  tickedMs = nowMs;
  waitedMs = waitedNow();
  for (const one of open)
    if (runMs() - one.heardMs > patienceMs) one.finish('failed', `SILENT${kernelOn(one.socket)}`);
}

function runMs() {
  const nowMs = performance.now();
  return nowMs - stoodAt(nowMs);
}

// ---- Requests ---------------------------------------------------------------------------------------------------

/** Every address of the name, asked for each connection: a name server tells of changes by its answers alone. */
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
          // The last one is not waited for to its end: it goes on, and that is all there is to know.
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
        isAgain = Date.now() - atMs >= againMs && wasSentAgain(socket);
      });
    });
    request.on('error', (error) => {
      // As every client does: a server may end a kept connection at any time, also while the next request is on its way.
      const isEnded = request.reusedSocket && ['ECONNRESET', 'EPIPE'].includes(error.code);
      if (!isEnded || !open.delete(one)) return fail(error);
      console.log(`resent ${atMs}`);
      settle(ask(kind, path, options));
    });
  });
}

/** By the kernel's own count: the time alone does not tell a lost packet from a busy machine. */
function wasSentAgain({ localPort }) {
  const { stdout } = spawnSync('ss', ['-tinH', 'sport', '=', `:${localPort}`], {
    encoding: 'utf8',
  });
  return /retrans:\d+\/[1-9]/.test(stdout);
}

/** Where a silent connection led and how far it came: afterwards nobody can tell. The first few only, since asking stops all requests. */
function kernelOn(socket) {
  const port = socket?.localPort;
  if (port === undefined || explained++ >= explainedMax) return '';
  const said = [
    ['ss', '-tinH', 'sport', '=', `:${port}`],
    ['conntrack', '-L', '-p', 'tcp', '--orig-port-src', String(port)],
  ].map(([tool, ...words]) => spawnSync(tool, words, { encoding: 'utf8' }).stdout ?? '');
  return ` (${said.join(' ').replaceAll(/\s+/g, ' ').trim()})`;
}

// ---- Consumers --------------------------------------------------------------------------------------------------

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
  // The time in which the client only waits for its slow request is no gap of the service.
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
