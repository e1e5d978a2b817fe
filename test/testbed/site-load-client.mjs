// Simulates the clients of one site. Requests are sent at a fixed rate regardless of the responses, and are never
// retried. A thousand per second are too many to log individually, so only these lines are printed:
// - `answer <at> <text>`: a response that has not been seen in the last second
// - `lost <at> <kind> <reason>`: an incomplete response, or a status other than 200
// - `closed <at> <text>`: a WebSocket closed, with the last message that it received
// - `count <complete> <slowest>`: the complete responses so far, and the slowest short request in milliseconds
//
// The argument is a JSON object with the settings from site-load.ts.
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';

const settings = JSON.parse(process.argv[2]);
const { addresses, newPerSecond, keptPerSecond, postEvery, slow, websockets, isProbe } = settings;
const url = new URL(settings.url);
const { Agent, request } = url.protocol === 'https:' ? https : http;
const trust =
  settings.rootFile === undefined
    ? {}
    : { secureContext: createSecureContext({ ca: readFileSync(settings.rootFile) }) };
const patienceMs = 15_000;
/** A proxy may buffer a slow response until it is complete. */
const slowPatienceMs = 20_000 + patienceMs;
const newsMs = 1_000;
const countEveryMs = 250;
const messageEveryMs = 500;
const againMs = 100;
/** The starts of slow requests and WebSockets are spread over this period. */
const spreadMs = 5_000;
const keptAgent = () => new Agent({ keepAlive: true });
const kept = Array.from({ length: 20 }, keptAgent);
const form = 'x'.repeat(4_096);
/** A WebSocket text frame with one character and an all-zero mask. */
const message = Buffer.from([0x81, 0x81, 0, 0, 0, 0, 0x78]);
const upgrade = {
  connection: 'Upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
};
const lastSeenMs = new Map();
let [completed, slowestMs, inFlight, isEnding] = [0, 0, 0, false];

// ---- Requests ----

/**
 * Returns the addresses starting at a random one. Like a browser, the client then tries the next address if a
 * connection is refused.
 */
function lookup(_name, _options, done) {
  const first = randomInt(addresses.length);
  const all = [...addresses.slice(first), ...addresses.slice(0, first)];
  process.nextTick(
    done,
    null,
    all.map((address) => ({ address, family: 4 })),
  );
}

function open(options) {
  const one = request(url, { lookup, autoSelectFamily: true, ...trust, ...options });
  return one.setTimeout(options.path === '/slow' ? slowPatienceMs : patienceMs, () =>
    one.destroy(new Error('SILENT')),
  );
}

function recordLoss(kind, reason) {
  if (!isProbe) console.log(`lost ${Date.now()} ${kind} ${reason}`);
}

function recordAnswer(text) {
  const nowMs = Date.now();
  if (nowMs - (lastSeenMs.get(text) ?? 0) > newsMs) console.log(`answer ${nowMs} ${text}`);
  lastSeenMs.set(text, nowMs);
}

/** Sends a request, and resolves with the first line of a complete response or the reason for the failure. */
function exchange(options) {
  return new Promise((settle) => {
    const fail = (error) => settle({ isWhole: false, text: error.code ?? error.message });
    const one = open(options).on('error', fail);
    one.on('response', (response) => {
      let body = '';
      response.on('data', (chunk) => (body += chunk)).on('error', fail);
      response.on('end', () => {
        const isWhole = response.statusCode === 200;
        settle({ isWhole, text: isWhole ? body.split('\n')[0] : `HTTP-${response.statusCode}` });
      });
    });
    one.end(options.method === 'POST' ? form : undefined);
  });
}

/** Sends a request on a new raw socket, because Node's HTTP client would take CPU time from the system being measured. */
function exchangeBare(method) {
  return new Promise((settle) => {
    const content = method === 'POST' ? form : '';
    const socket = connect({ host: addresses[0], port: Number(url.port || 80) });
    const end = (isWhole, text) => {
      socket.destroy();
      settle({ isWhole, text });
    };
    let received = '';
    socket.setTimeout(patienceMs, () => end(false, 'SILENT'));
    socket.on('error', (error) => end(false, error.code));
    socket.on('data', (chunk) => (received += chunk.toString('latin1')));
    socket.on('end', () => {
      const [head, body = ''] = received.split('\r\n\r\n');
      const status = head.slice(9, 12);
      if (received === '') end(false, 'EMPTY');
      else if (status !== '200') end(false, `HTTP-${status}`);
      else if (Number(/content-length: (\d+)/i.exec(head)?.[1]) !== body.length) end(false, 'TORN');
      else end(true, body.split('\n')[0]);
    });
    socket.write(
      `${method} ${url.pathname} HTTP/1.1\r\nHost: ${url.host}\r\nConnection: close\r\nContent-Length: ${content.length}\r\n\r\n${content}`,
    );
  });
}

async function askShort(kind, agent, number) {
  const method = postEvery > 0 && number % postEvery === 0 ? 'POST' : 'GET';
  const isBare = agent === false && url.protocol === 'http:' && addresses.length === 1;
  const startMs = performance.now();
  inFlight++;
  const { isWhole, text } = await (isBare ? exchangeBare(method) : exchange({ agent, method }));
  inFlight--;
  recordAnswer(text);
  if (!isWhole) return recordLoss(`${kind}-${method}`, text);
  completed++;
  slowestMs = Math.max(slowestMs, performance.now() - startMs);
}

/**
 * Sends a slow request. If it arrives on a keep-alive connection, a load balancer may forward it on one of its own idle
 * connections.
 */
async function askSlow(agent) {
  const { isWhole, text } = await exchange({ agent, path: '/slow' });
  if (isWhole) completed++;
  else recordLoss(agent === false ? 'slow-new' : 'slow-kept', text);
}

function runWebSocket() {
  return new Promise((settle) => {
    const fail = (reason) => settle(recordLoss('websocket', reason));
    const one = open({ agent: false, path: '/socket', headers: upgrade });
    one.on('error', (error) => fail(error.code ?? error.message));
    one.on('response', (response) => fail(`HTTP-${response.resume().statusCode}`));
    one.on('upgrade', (_response, socket) => {
      let [text, lastMessageMs] = ['', Date.now()];
      const timer = setInterval(() => {
        if (Date.now() - lastMessageMs > patienceMs) socket.destroy();
        else socket.write(message);
      }, messageEveryMs);
      completed++;
      socket.write(message);
      socket.on('data', (frame) => {
        lastMessageMs = Date.now();
        if (frame[0] === 0x81) text = frame.toString('latin1', 2).split('\n')[0];
      });
      socket.on('error', () => socket.destroy()).on('end', () => socket.destroy());
      socket.on('close', () => {
        clearInterval(timer);
        settle(console.log(`closed ${Date.now()} ${text}`));
      });
    });
    one.end();
  });
}

// ---- Clients ----

/** Calls `send` at a fixed rate. If the timer fires late, it catches up on all calls that were due. */
function atRate(perSecond, send) {
  if (perSecond === 0) return;
  const startMs = performance.now();
  let sent = 0;
  const sendDue = () => {
    const due = ((performance.now() - startMs) * perSecond) / 1_000;
    while (!isEnding && sent < due) void send(sent++);
  };
  setInterval(sendDue, Math.max(2, 1_000 / perSecond));
}

async function repeat(afterMs, visit) {
  await pause(afterMs);
  while (!isEnding) {
    await visit();
    await pause(againMs);
  }
}

atRate(newPerSecond, (number) => askShort('new', false, number));
atRate(keptPerSecond, (number) => askShort('kept', kept[randomInt(kept.length)], number));
for (let index = 0; index < slow; index++) {
  const agent = index % 2 === 0 ? keptAgent() : false;
  void repeat((index * spreadMs) / slow, () => askSlow(agent));
}
for (let index = 0; index < websockets; index++)
  void repeat((index * spreadMs) / websockets, runWebSocket);
// Slow requests and WebSockets that are still open at the end count as neither successful nor lost.
setInterval(() => {
  console.log(`count ${completed} ${Math.round(slowestMs)}`);
  if (isEnding && inFlight === 0) process.exit(0);
}, countEveryMs);
process.on('SIGTERM', () => (isEnding = true));
