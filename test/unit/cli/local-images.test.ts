/** Tests which images a machine outside the cluster builds, pulls or uploads. `docker` is a stub script. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { desiredInput } from '../../../daemon/cli/desired-input.ts';
import { run as plan } from '../../../daemon/cli/handlers/plan.ts';
import type { Run } from '../../../daemon/commands/spec.ts';
import { commands } from '../../../daemon/commands/table.ts';
import { buildImages } from '../../../daemon/cli/compose/build-images.ts';
import { fakeClient } from './fake-client.ts';
import { fakeTerminal } from './terminal.ts';
import type { TypedClient } from '../../../daemon/commands/client.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'trellis-laptop-'));
  const script = `#!/bin/sh
echo "$1" >>${dir}/calls
case $1 in
  image) [ -n "$LOCAL" ] && echo "$LOCAL" ;;
  pull | manifest) [ -n "$PUBLISHED" ] ;;
esac`;
  writeFileSync(path.join(dir, 'docker'), script, { mode: 0o755 });
  writeFileSync(path.join(dir, 'Dockerfile'), 'FROM scratch');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const inCluster = { at: 'cluster', stored: { imageId: 'sha256:a', createdMs: Date.UTC(2026, 5) } };
const newer = 'sha256:b 2026-07-01T00:00:00Z';

function laptop(text: string, env: Record<string, string>, found?: object) {
  const file = path.join(dir, 'compose.yaml');
  writeFileSync(file, text);
  const terminal = fakeTerminal({ env: { PATH: dir, HOME: dir, ...env } });
  const unseen = { image: 'app:1', services: ['web'], waiting: [], isLookedFor: true };
  const client = fakeClient({
    'project/ground': () => ({ project: null, roles: [], hosts: [] }),
    'image/find': () => ({ endpoint: null, found: found ? [{ image: 'app:1', ...found }] : [] }),
    'plan/show': () => ({
      id: 'a1',
      steps: [],
      warnings: [],
      unplaceable: [],
      unseenImages: found ? [] : [unseen],
    }),
  });
  const { command, params } = parseArgs(commands, ['plan', '-f', file]);
  const options = { context: 'ci', isJson: false, isConfirmed: false, socket: '' };
  const run: Run = { command, commands, params, options, terminal, client: client as TypedClient };
  return { run, terminal, client };
}

const project = (fields = ''): string =>
  `name: shop\nservices: { web: { image: "app:1", ${fields} } }`;

describe('a new CI runner, when the cluster has the image of an earlier commit,', () => {
  const steps = async (fields: string, env: Record<string, string> = {}) => {
    const { run } = laptop(project(fields), env, inCluster);
    const { images } = await desiredInput(run, { isNeeded: true });
    writeFileSync(path.join(dir, 'calls'), '');
    const built = await buildImages(run, images!, []);
    const calls = readFileSync(path.join(dir, 'calls'), 'utf8').match(/^(pull|build)$/gm) ?? [];
    return [...calls, ...built];
  };

  test('pulls the image, or else builds it, as Docker Compose does', async () => {
    expect(await steps('build: .')).toEqual(['pull', 'build', 'app:1']);
    expect(await steps('build: .', { PUBLISHED: '1' })).toEqual(['pull', 'app:1']);
    expect(await steps('build: ., pull_policy: never')).toEqual(['build', 'app:1']);
  });

  test("keeps the cluster's image if it has no sources", async () => {
    expect(await steps('build: ./none')).toEqual([]);
  });

  test('shows the build in the plan', async () => {
    const { run, terminal } = laptop(project('build: .'), {}, inCluster);
    await plan(run);
    expect(terminal.stdout()).toContain('app:1 would be pulled, or built from this directory');
  });
});

test.each([
  ['nobody else has it', project(), { LOCAL: newer }, undefined, true],
  ['a desired-state file uses it', 'apiVersion: trellis/v1', { LOCAL: newer }, undefined, true],
  ['it was rebuilt', project(), { LOCAL: newer }, inCluster, true],
  [
    'it may not be pulled',
    project('pull_policy: never'),
    { LOCAL: newer },
    { at: 'registry' },
    true,
  ],
  ['a registry has it', project(), { LOCAL: newer }, { at: 'registry' }, false],
  ['it is a newer public one', project(), { LOCAL: newer, PUBLISHED: '1' }, inCluster, false],
  ['it is older', project(), { LOCAL: 'sha256:b 2026-01-01T00:00:00Z' }, inCluster, false],
  ['it is the same', project(), { LOCAL: 'sha256:a 2026-06-01T00:00:00Z' }, inCluster, false],
])("decides whether to upload a laptop's image if %s", async (_, text, env, found, isUploaded) => {
  const { run, terminal, client } = laptop(text, env, found);
  await plan(run);
  expect(terminal.stderr().includes('app:1 would be uploaded')).toBe(isUploaded);
  expect(client.asked.at(-1)?.params['looks']).toEqual(
    isUploaded ? { 'app:1': 'later' } : undefined,
  );
});
