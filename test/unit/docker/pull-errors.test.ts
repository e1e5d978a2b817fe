/** Tests how the engine's image pull errors are translated into messages for users. */
import { expect, test } from 'vitest';
import { describePullError, withoutOwnPort } from '../../../plugins/docker/images/pull-errors.ts';
import { PullProgress } from '../../../plugins/docker/images/pull-progress.ts';

const refused = 'the container engine failed to pull x:1: (HTTP code 500) server error - ';

test.each([
  [
    `${refused}Get "https://registry-1.docker.io/v2/": dial tcp: lookup registry-1.docker.io on [::1]:53: read udp [::1]:49292->[::1]:53: read: connection refused`,
    'registry registry-1.docker.io cannot be reached',
  ],
  [
    'failed to resolve reference "r.test:5000/x:1": failed to do request: Head "https://r.test:5000/v2/x/manifests/1": dial tcp 10.0.0.9:5000: i/o timeout',
    'registry r.test:5000 cannot be reached',
  ],
  [
    'Get "https://registry-1.docker.io/v2/": net/http: request canceled while waiting for connection (Client.Timeout exceeded while awaiting headers)',
    'registry registry-1.docker.io cannot be reached',
  ],
  [
    'manifest for nginx:alpin not found: manifest unknown: manifest unknown',
    'it does not exist in its registry',
  ],
  ['docker.io/library/nginx:alpin: not found', 'it does not exist in its registry'],
  [
    "pull access denied for nope, repository does not exist or may require 'docker login': denied: requested access to the resource is denied",
    'it does not exist or requires `docker login`',
  ],
  [
    'Get "https://r.test/v2/x/manifests/1": unauthorized: authentication required',
    "registry r.test requires authentication: store USER:PASSWORD with `trellis secret put registry.r.test`, or run `docker login` on the service's hosts",
  ],
  [
    'pull access denied, repository does not exist or may require authorization: authorization failed: no basic auth credentials',
    "its registry requires authentication: store USER:PASSWORD with `trellis secret put registry.r.test`, or run `docker login` on the service's hosts",
  ],
  [
    'no matching manifest for linux/arm64/v8 in the manifest list entries',
    "it was not built for this host's CPU architecture",
  ],
  [
    'Get "https://r.test/v2/": x509: certificate signed by unknown authority',
    'registry r.test has an untrusted certificate',
  ],
  [
    'toomanyrequests: You have reached your pull rate limit.',
    'its registry is rate-limiting requests',
  ],
  ['write /var/lib/docker/tmp/x: no space left on device', 'no space is left for it'],
  ['something that nobody has seen before', null],
])('explains the pull error: %s', (engineMessage, explanation) => {
  expect(describePullError(engineMessage, 'r.test/x:1', null)?.text ?? null).toBe(explanation);
});

test('produces the same error text regardless of the local source port', () => {
  const engineMessage = (port: number): string =>
    `read udp [::1]:${port}->[::1]:53: read: connection refused`;
  expect(withoutOwnPort(engineMessage(49_292))).toBe(withoutOwnPort(engineMessage(55_445)));
});

test('the progress of a pull changes only when it advances, and at most every five seconds', () => {
  const reports: string[] = [];
  let nowMs = 0;
  const progress = new PullProgress({ monotonicMs: () => nowMs }, (text) => reports.push(text));
  const after = (ms: number, status: string, mebibytes: number): void => {
    nowMs += ms;
    const progressDetail = { current: mebibytes * 2 ** 20, total: 800 * 2 ** 20 };
    progress.onEngineMessage({ id: 'a'.repeat(12), status, progressDetail });
  };
  after(1_000, 'Downloading', 10);
  after(4_000, 'Downloading', 120);
  after(9_000, 'Downloading', 120);
  after(9_000, 'Downloading', 5);
  progress.advance('a'.repeat(64), { downloaded: 800 * 2 ** 20 });
  after(1_000, 'Extracting', 10);
  after(4_000, 'Extracting', 50);
  expect(reports).toEqual([
    '120 MiB of 800 MiB',
    '800 MiB of 800 MiB',
    '800 MiB of 800 MiB, 50 MiB extracted',
  ]);
});
