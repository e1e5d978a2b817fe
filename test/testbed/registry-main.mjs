// A registry that serves one image under any tag. Usage: registry-main.mjs PORT NAME DIRECTORY [LOGIN], where DIRECTORY
// is an unpacked `docker save` archive. With LOGIN, which is 'user:password', it requires basic authentication.
// The variable BYTES_PER_SECOND slows downloads.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';

const [, , port, name, directory, login] = process.argv;
const type = 'application/vnd.docker.distribution.manifest.v2+json';
const digestOf = (bytes) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
const blobs = new Map();

function keep(path, mediaType) {
  const bytes = readFileSync(join(directory, path));
  const digest = digestOf(bytes);
  blobs.set(digest, bytes);
  return { mediaType, size: bytes.length, digest };
}

const [{ Config, Layers }] = JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8'));
const manifest = Buffer.from(
  JSON.stringify({
    schemaVersion: 2,
    mediaType: type,
    config: keep(Config, 'application/vnd.docker.container.image.v1+json'),
    layers: Layers.map((layer) => keep(layer, 'application/vnd.docker.image.rootfs.diff.tar')),
  }),
);

function send(response, body) {
  const size = Number(process.env.BYTES_PER_SECOND ?? Infinity);
  if (body.length <= size) response.end(body);
  else
    response.write(body.subarray(0, size), () =>
      setTimeout(send, 1_000, response, body.subarray(size)),
    );
}

const server = createServer((request, response) => {
  if (login !== undefined && request.headers.authorization !== `Basic ${btoa(login)}`) {
    response.writeHead(401, {
      'WWW-Authenticate': 'Basic realm="testbed"',
      'Content-Type': 'application/json',
    });
    response.end('{"errors":[{"code":"UNAUTHORIZED","message":"authentication required"}]}');
    return;
  }
  const [, kind, wanted] = /^\/v2\/.+\/(manifests|blobs)\/([^/]+)$/.exec(request.url) ?? [];
  const isOurs = request.url.startsWith(`/v2/${name}/`);
  const body =
    request.url === '/v2/'
      ? Buffer.from('{}')
      : isOurs && (kind === 'manifests' ? manifest : blobs.get(wanted));
  response.statusCode = body ? 200 : 404;
  if (body && kind !== undefined) response.setHeader('Docker-Content-Digest', digestOf(body));
  response.setHeader('Content-Type', kind === 'manifests' ? type : 'application/octet-stream');
  response.setHeader('Content-Length', body ? body.length : 0);
  if (request.method === 'HEAD' || !body) response.end();
  else send(response, body);
});
server.listen(Number(port), '127.0.0.1', () => console.log('listening'));
