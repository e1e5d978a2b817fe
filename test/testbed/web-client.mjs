// Sends requests until it is stopped, and then reports their outcomes. It uses new connections at a fixed rate, one
// keep-alive connection, and consecutive slow requests. The argument is the URL.
import { Agent, get } from 'node:http';

const [, , url] = process.argv;
const everyMs = 20;
const kept = new Agent({ keepAlive: true, maxSockets: 1 });
const timeoutMs = 15_000;
const seen = { fresh: {}, kept: {}, slow: {} };
let isEnding = false;

function ask(kind, path, agent) {
  return new Promise((resolve) => {
    const count = (answer) => {
      seen[kind][answer] = (seen[kind][answer] ?? 0) + 1;
      resolve();
    };
    const request = get(url + path, { agent, timeout: timeoutMs }, (response) => {
      let body = '';
      response.on('data', (chunk) => (body += chunk));
      response.on('end', () =>
        count(response.statusCode === 200 ? body : `failed: ${response.statusCode}`),
      );
      response.on('error', (error) => count(`failed: ${error.code}`));
    });
    request.on('timeout', () => request.destroy(new Error('timeout')));
    request.on('error', (error) => count(`failed: ${error.code ?? error.message}`));
  });
}

/** Sends requests one at a time, no faster than the rate of new connections. */
async function loop(kind, path, agent) {
  while (!isEnding)
    await Promise.all([ask(kind, path, agent), new Promise((next) => setTimeout(next, everyMs))]);
}

const fresh = new Set();
const timer = setInterval(() => {
  const one = ask('fresh', '/', false).then(() => fresh.delete(one));
  fresh.add(one);
}, everyMs);
const loops = [loop('kept', '/', kept), loop('slow', '/slow', false)];
/**
 * Stops sending, and reports the results to the parent process and to stdout, which is used when it runs in a
 * container.
 */
async function end() {
  isEnding = true;
  clearInterval(timer);
  await Promise.all([...fresh, ...loops]);
  console.log(JSON.stringify(seen));
  process.send?.(seen);
  process.exit(0);
}

process.on('message', () => void end());
process.on('SIGTERM', () => void end());
process.on('disconnect', () => process.exit(0));
process.send?.('ready');
