/**
 * Tests the comparison that verifies public Compose projects: it must report every way in which a container differs
 * from its file.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, expect, test } from 'vitest';
import {
  differences,
  type ComposeService,
  type InspectedContainer,
} from '../../testbed/compose-comparison.ts';

const root = mkdtempSync(path.join(tmpdir(), 'trellis-as-written-'));
afterEach(() => rmSync(root, { recursive: true, force: true }));

const service: ComposeService = {
  command: ['sh', '-c', 'echo $$HOME'],
  entrypoint: null,
  environment: { A: '1', PASSED_ON: null },
  labels: { team: 'a' },
  secrets: [{ source: 'key' }],
  user: '70',
  volumes: [
    { type: 'volume', source: 'data', target: '/data' },
    { type: 'bind', source: '/app/app.conf', target: '/etc/app.conf', read_only: true },
  ],
};

function given(options: {
  readonly conf?: string;
  readonly config?: object;
  readonly mounts?: object[];
}): InspectedContainer {
  mkdirSync(path.join(root, 'app'), { recursive: true });
  writeFileSync(path.join(root, 'app/app.conf'), 'as written');
  writeFileSync(path.join(root, 'app/carried'), options.conf ?? 'as written');
  const Mounts = options.mounts ?? [
    { Destination: '/data', RW: true, Source: '/srv/data' },
    { Destination: '/etc/app.conf', RW: false, Source: '/app/carried' },
    { Destination: '/run/secrets/key', RW: false, Source: '/app/key' },
  ];
  const Config = {
    Cmd: ['sh', '-c', 'echo $HOME'],
    Env: ['PATH=/bin', 'A=1'],
    Labels: { team: 'a', 'trellis.service': 'x' },
    User: '70',
    ...options.config,
  };
  const image = { Config: { Env: ['PATH=/bin'] } };
  return {
    container: { Config, HostConfig: {}, Mounts },
    image,
    root,
  } as unknown as InspectedContainer;
}

test('reports no differences for a container that matches the file', () => {
  expect(differences(service, given({}))).toEqual([]);
});

test('reports each setting that differs from the file', () => {
  const config = { Cmd: ['sh'], Env: ['PATH=/bin', 'A=2', 'MORE=1'], Labels: {}, User: '0' };
  const mounts = [{ Destination: '/etc/app.conf', RW: false, Source: '/app/carried' }];
  expect(differences(service, given({ conf: 'as it was', config, mounts }))).toEqual([
    'command is ["sh"], not ["sh","-c","echo $HOME"]',
    'user is "0", not "70"',
    'label team is undefined, not "a"',
    'variable A is 2, not 1',
    'variable MORE is 1, not undefined',
    'nothing is mounted on /data',
    '/etc/app.conf is not /app/app.conf',
    'nothing is mounted on /run/secrets/key',
  ]);
});
