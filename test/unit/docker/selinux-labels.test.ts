/** Tests the SELinux labels that let containers read their files when the engine enforces SELinux. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { SelinuxLabels } from '../../../plugins/docker/volumes/selinux-labels.ts';
import { ContainerResources } from '../../../plugins/docker/containers/container-resources.ts';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-labels-'));
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const quiet = (): void => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };

/** Sets up mocks. `label` is what `stat` prints for every path, and `options` are the engine's security options. */
function rig(label: string, options: readonly string[] = ['name=seccomp', 'name=selinux']) {
  const commands: string[] = [];
  const labels = new SelinuxLabels({
    engine: {
      setup: () =>
        Promise.resolve({ CgroupDriver: '', DockerRootDir: '', SecurityOptions: options }),
    },
    log,
    isInKernel: () => true,
    run: (program, args) => {
      if (program !== 'stat') commands.push([program, ...args].join(' '));
      return Promise.resolve({ stdout: `${label}\n`, stderr: '', code: 0, isMissing: false });
    },
  });
  return { labels, commands };
}

const labelled = (path: string): string => `chcon -R -t container_file_t -l s0 -- ${path}`;

test.each([
  ['system_u:object_r:var_t:s0', true],
  // This label restricts access to a single container.
  ['system_u:object_r:container_file_t:s0:c12,c34', true],
  ['system_u:object_r:container_file_t:s0', false],
  // Other software depends on these labels.
  ['system_u:object_r:samba_share_t:s0', false],
  ['unconfined_u:object_r:user_home_t:s0', false],
])('changes the label %s to the shared container label: %s', async (label, isChanged) => {
  const { labels, commands } = rig(label);
  await labels.keep([dir, join(dir, 'missing')]);
  expect(commands).toEqual(isChanged ? [labelled(dir)] : []);
});

test('changes no labels if the engine does not use SELinux', async () => {
  const { labels, commands } = rig('system_u:object_r:var_t:s0', ['name=seccomp']);
  await labels.keep([dir]);
  expect(commands).toEqual([]);
});

test("labels hosts files, the lease directory and storage before a start, but not the service's host paths", async () => {
  const kept: unknown[] = [];
  const resources = new ContainerResources({
    engine: {},
    context: { self: {}, stateDir: dir, log },
    images: { pulls: { resolve: () => Promise.resolve('i') } },
    volumes: { declaredBy: () => Promise.resolve([]) },
    ownNetwork: 'n',
    labels: { keep: (paths: unknown) => Promise.resolve(kept.push(paths)) },
    hosts: { dir: '/state/hosts' },
  } as unknown as ConstructorParameters<typeof ContainerResources>[0]);
  await resources.prepare({
    instance: 'db-0',
    spec: 's',
    exclusive: { leaseDir: '/run/lease' },
    mounts: [{ source: '/srv/db', target: '/data', isReadOnly: true }],
    settings: { hostPaths: { '/photos': '/mnt/photos' } },
  } as unknown as DesiredInstance);
  expect(kept).toEqual([['/state/hosts', '/run/lease', '/srv/db']]);
});
