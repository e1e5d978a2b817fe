import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { clearIdentity } from '../../../plugins/metal/live/identity.ts';

test("a clone keeps the daemon's settings, but not the source's addresses or credentials", async () => {
  const data = mkdtempSync(join(tmpdir(), 'trellis-clone-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const files = {
    'a/upper/etc/hostname': 'db-001',
    'keep/var/lib/trellis/host.id': '',
    'keep/var/lib/trellis-pool/image': '',
    'keep/var/lib/containerd/meta.db': '',
    'keep/etc/systemd/network/50-trellis.network': '[Network]\nAddress=10.0.0.5/24\n',
    'keep/etc/trellis/providers/cloud.env': 'TOKEN=secret',
    'keep/etc/trellis/daemon.env':
      'HTTPS_PROXY=10.0.0.50\nTRELLIS_DAEMON_FLAGS="--no-tasks --api 10.0.0.5:8443 --advertise db-1.test:7440"\n',
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(data, name)), { recursive: true });
    writeFileSync(join(data, name), text);
  }
  // An interrupted installation repeats this step.
  for (let round = 0; round < 2; round++) await clearIdentity(data, 'a', '10.0.0.6');
  expect(readdirSync(join(data, 'keep/etc/trellis'))).toEqual(['daemon.env']);
  expect(readFileSync(join(data, 'keep/etc/trellis/daemon.env'), 'utf8')).toBe(
    'HTTPS_PROXY=10.0.0.50\nTRELLIS_DAEMON_FLAGS="--no-tasks --api 10.0.0.6:8443 "\n',
  );
});
