/**
 * Runs on the host of the test for leaked secrets. Port 8099 on loopback is a webhook that prints its messages, and a
 * registry and an S3 server that reject all credentials. /run/https.sock lets the test reach the HTTPS API.
 */
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';

async function respond(request, response) {
  const { url = '', headers } = request;
  if (url.startsWith('/hook/')) console.log(`webhook ${JSON.stringify(await text(request))}`);
  else if (url.startsWith('/v2/')) {
    console.log(`registry ${headers.authorization}`);
    response.writeHead(401, { 'www-authenticate': 'Basic realm="test"' });
  } else {
    console.log(`rejected ${JSON.stringify(headers)}`);
    response.writeHead(400);
  }
  response.end();
}

http.createServer((request, response) => void respond(request, response)).listen(8099, '127.0.0.1');

net
  .createServer((client) => {
    const api = net.connect(8443, '127.0.0.1');
    client.on('error', () => api.destroy()).pipe(api);
    api.on('error', () => client.destroy()).pipe(client);
  })
  .listen('/run/https.sock');
