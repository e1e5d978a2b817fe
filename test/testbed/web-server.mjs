// A test server that responds with its version, after four seconds for /slow. On SIGTERM, it finishes requests on open
// connections and then closes them, as a well-behaved server does. It runs in a container and is configured by
// environment variables.
import { createServer } from 'node:http';

const { VERSION = '1', BAD_AFTER_MS = '', START_MS = '0', EXIT = '' } = process.env;
const slowMs = 4_000;
let isEnding = false;
const startedMs = Date.now();

if (EXIT !== '') {
  console.log('cannot find config');
  process.exit(Number(EXIT));
}

const server = createServer((request, response) => {
  const isBad = BAD_AFTER_MS !== '' && Date.now() - startedMs >= Number(BAD_AFTER_MS);
  const answer = () => {
    if (isEnding) response.setHeader('Connection', 'close');
    response.writeHead(isBad ? 500 : 200).end(VERSION);
  };
  if (request.url === '/slow') setTimeout(answer, slowMs);
  else answer();
});
server.keepAliveTimeout = 60_000;
setTimeout(() => server.listen(80), Number(START_MS));

process.on('SIGTERM', () => {
  isEnding = true;
  // Idle connections stay open until their next request, which comes soon because the test client sends continuously.
  const timer = setInterval(
    () => server.getConnections((_, count) => count === 0 && process.exit(0)),
    20,
  );
  timer.unref();
  setTimeout(() => process.exit(0), 5_000);
});
