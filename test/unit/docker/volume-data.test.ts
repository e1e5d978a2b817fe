import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VolumeData } from '../../../plugins/docker/volumes/volume-data.ts';

let root: string;
let volume: string;
const quiet = () => undefined;
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
const open = (): VolumeData => new VolumeData({ log, stateDir: root });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'trellis-volume-'));
  volume = join(root, 'v');
  mkdirSync(volume);
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

test('counts files that a container writes to a volume as data, but not files copied from the image', async () => {
  const data = open();
  await data.expect('v', null);
  mkdirSync(join(volume, 'conf'));
  writeFileSync(join(volume, 'conf/default'), 'as the image has it');
  await data.begin('v', volume);
  mkdirSync(join(volume, 'cache'));
  expect(await data.holdsData('v', volume)).toBe(false);
  // A restarted daemon reaches the same result.
  expect(await open().holdsData('v', volume)).toBe(false);
  writeFileSync(join(volume, 'cache/f'), 'kept');
  expect(await data.holdsData('v', volume)).toBe(true);
  expect(await open().holdsData('v', volume)).toBe(true);
});

test('counts preexisting files and unreadable volumes as data', async () => {
  const data = open();
  expect(await data.holdsData('v', volume)).toBe(false);
  writeFileSync(join(volume, 'rows'), 'older');
  await data.expect('v', volume);
  expect(data.isExpected('v')).toBe(false);
  expect(await data.holdsData('v', volume)).toBe(true);
  expect(await data.holdsData('gone', join(root, 'gone'))).toBe(true);
  data.forget(['gone']);
  mkdirSync(join(root, 'gone'));
  expect(await data.holdsData('gone', join(root, 'gone'))).toBe(false);
});

test.each(['finishes', 'only starts'])(
  "does not count the image's files as data after a scan that %s before they are recorded",
  async (when) => {
    const data = open();
    await data.expect('v', null);
    writeFileSync(join(volume, 'default'), 'as the image has it');
    const scan = data.holdsData('v', volume);
    if (when === 'finishes') await scan;
    await Promise.all([data.begin('v', volume), scan]);
    expect(await data.holdsData('v', volume)).toBe(false);
  },
);
