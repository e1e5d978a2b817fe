import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { LocalImages } from '../../../plugins/docker/images/local-images.ts';

const tag = 'own:manifest';
let stateDir: string;
beforeEach(() => void (stateDir = mkdtempSync(join(tmpdir(), 'trellis-images-'))));
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

/** Runs the first garbage collection of a new daemon, and returns the removed tags. */
function collectAt(minute: number, isWanted = false): Promise<string[]> {
  const docker = {
    listImages: async () => [{ Id: 'id', RepoTags: [tag] }],
    getImage: () => ({ remove: async () => undefined }),
  };
  const images = new LocalImages({
    engine: { docker, call: (_what: string, work: () => unknown) => work() },
    context: { stateDir, clock: { wallMs: () => minute * 60_000, monotonicMs: () => 0 } },
    config: { imageGraceMs: 10 * 60_000 },
    repository: 'own',
    names: { takeBack: async () => undefined },
  } as never);
  return images.collect({ isWanted: () => isWanted, imageIds: new Set() });
}

test('removes an unused image after the grace period, even if the daemon restarts in between', async () => {
  expect(await collectAt(0)).toEqual([]);
  expect(await collectAt(9)).toEqual([]);
  expect(await collectAt(10)).toEqual([tag]);
});

test('starts the grace period again after the image was used', async () => {
  await collectAt(0);
  expect(await collectAt(20, true)).toEqual([]);
  expect(await collectAt(21)).toEqual([]);
  expect(await collectAt(31)).toEqual([tag]);
});

test('does not wait for a clock that was set back to catch up', async () => {
  await collectAt(1_000);
  expect(await collectAt(0)).toEqual([]);
  expect(await collectAt(10)).toEqual([tag]);
});
