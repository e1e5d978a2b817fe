/** Tests the cluster's built-in registry and this host's credentials for other registries. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { loginFor } from '../../../plugins/docker/images/registry-credentials.ts';
import { Registry } from '../../../plugins/docker/images/registry.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

let dir: string;
const path = process.env['PATH'];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-registries-'));
});
afterEach(() => {
  process.env['PATH'] = path;
  rmSync(dir, { recursive: true, force: true });
});

const quiet = (): void => undefined;

test('sends an HTTP error to an engine that tries TLS first', async () => {
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  const fetch = (): Promise<string> => Promise.reject(new Error('nothing is offered'));
  const registry = await Registry.open({
    log,
    stateDir: dir,
    fetch,
    timers: new Timers(systemClock),
  });
  try {
    const offer = registry.offer({
      manifest: 'a'.repeat(64) as never,
      contents: [],
      signal: new AbortController().signal,
      onProgress: quiet,
    });
    const port = Number(/:(\d+)\//.exec(offer.reference)?.[1]);
    const socket = connect(port, '127.0.0.1');
    // Send the start of a TLS ClientHello.
    socket.write(Buffer.from([0x16, 0x03, 0x01, 0x00, 0x05, 0x01, 0x00, 0x00, 0x01, 0x00]));
    let answer = '';
    for await (const chunk of socket) answer += String(chunk);
    expect(answer).toMatch(/^HTTP\/1\.1 400 /);
  } finally {
    await registry.close();
  }
});

test('sends the headers while a layer is still arriving from another host', async () => {
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  const arrival = Promise.withResolvers<string>();
  const fetch = (): Promise<string> => arrival.promise;
  const registry = await Registry.open({
    headersMs: 1,
    log,
    stateDir: dir,
    fetch,
    timers: new Timers(systemClock),
  });
  onTestFinished(() => registry.close());
  const [hash, { signal }] = ['a'.repeat(64) as never, new AbortController()];
  const offer = registry.offer({ manifest: hash, contents: [hash], signal, onProgress: quiet });
  const request = get(`http://${offer.reference.replace('/', '/v2/').replace('@', '/blobs/')}`);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  writeFileSync(join(dir, 'layer'), 'late');
  arrival.resolve(join(dir, 'layer'));
  expect([response.statusCode, await text(response)]).toEqual([200, 'late']);
});

function configure(config: object): void {
  writeFileSync(join(dir, 'config.json'), JSON.stringify(config));
}

test('uses the credentials stored by `docker login`', async () => {
  expect(await loginFor('registry.test/app:1', dir)).toBeNull();
  const auth = Buffer.from('anna:se:cret').toString('base64');
  configure({
    auths: {
      'https://registry.test/v2/': { auth },
      'https://index.docker.io/v1/': { auth: Buffer.from('hub:pass').toString('base64') },
      'token.test': { auth: '', identitytoken: 'abc' },
    },
  });
  expect(await loginFor('registry.test/app:1', dir)).toEqual({
    serveraddress: 'registry.test',
    username: 'anna',
    password: 'se:cret',
  });
  expect(await loginFor('private/app', dir)).toMatchObject({ username: 'hub' });
  expect(await loginFor('token.test/app', dir)).toMatchObject({ identitytoken: 'abc' });
  expect(await loginFor('other.test/app', dir)).toBeNull();
});

test('queries credential helpers, and handles missing credentials and failing helpers', async () => {
  const helper = join(dir, 'docker-credential-box');
  writeFileSync(
    helper,
    `#!/bin/sh
read -r server
echo 'warning: this helper is deprecated' >&2
case "$1 $server" in
  'get box.test') echo '{"ServerURL":"box.test","Username":"<token>","Secret":"t"}' ;;
  'get open.test') echo 'credentials not found in native keychain'; exit 1 ;;
  'get odd.test') echo 'hunter2' ;;
  *) echo 'the box is locked'; exit 1 ;;
esac
`,
  );
  chmodSync(helper, 0o755);
  process.env['PATH'] = `${dir}:${path}`;
  configure({
    credHelpers: {
      'box.test': 'box',
      'open.test': 'box',
      'shut.test': 'box',
      'odd.test': 'box',
      'no.test': 'none',
    },
  });
  expect(await loginFor('box.test/app', dir)).toMatchObject({ identitytoken: 't' });
  expect(await loginFor('open.test/app', dir)).toBeNull();
  await expect(loginFor('shut.test/app', dir)).rejects.toThrow('the box is locked');
  await expect(loginFor('odd.test/app', dir)).rejects.toThrow(
    /^docker-credential-box did not print valid JSON/,
  );
  await expect(loginFor('no.test/app', dir)).rejects.toThrow('docker-credential-none');
});
