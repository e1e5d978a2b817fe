/** Serves a directory of repositories with `git http-backend`, to one user. Prints its port, and then each request. */
import { spawn } from 'node:child_process';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';

const [login, root = '/srv/git', address, port = '80'] = process.argv.slice(2);

async function serve(request, response) {
  const { headers, method, url } = request;
  if (headers.authorization !== `Basic ${btoa(login)}`)
    return response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end();
  const [path, query = ''] = url.split('?');
  const env = {
    GIT_PROJECT_ROOT: root,
    GIT_HTTP_EXPORT_ALL: '1',
    PATH_INFO: path,
    QUERY_STRING: query,
    REQUEST_METHOD: method,
    CONTENT_TYPE: headers['content-type'],
    GIT_PROTOCOL: headers['git-protocol'],
  };
  const child = spawn('git', ['http-backend'], { env });
  request.pipe(child.stdin);
  const output = await buffer(child.stdout);
  const end = output.indexOf('\r\n\r\n');
  const fields = Object.fromEntries(
    String(output.subarray(0, end))
      .split('\r\n')
      .map((line) => line.split(': ')),
  );
  console.log(method, url);
  return response
    .writeHead(Number.parseInt(fields.Status ?? '200'), fields)
    .end(output.subarray(end + 4));
}

const server = createServer((request, response) => void serve(request, response));
server.listen(Number(port), address, () => console.log(String(server.address().port)));
