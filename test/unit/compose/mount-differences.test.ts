/** Tests the differences from Docker Compose that follow from a project's mounts. */
import { expect, test } from 'vitest';
import { differencesOf } from '../../../crdt/compose/differences.ts';
import { readCompose } from '../../../crdt/compose/read.ts';
import { ExtraFiles } from '../../../daemon/compose/extra-files.ts';

function differencesIn(text: string) {
  const paths = ['conf/app.ini', 'conf/rules/a', 'config.ini'];
  const files = new ExtraFiles(paths.map((path) => ({ path, bytes: new Uint8Array(1) })));
  const file = { text, fileName: 'compose.yaml', directory: 'shop', files, variables: {} };
  const made = readCompose({ ...file, profiles: [], role: 'main', mayMove: true });
  if ('errors' in made) throw new Error(made.errors[0]?.message);
  return differencesOf({ ...made.ok, hasOtherHosts: false, canMove: false, isPlainNetwork: false })
    .filter(({ code }) => code === 'separate-copy')
    .map(({ code, services }) => [code, ...services]);
}

test('names the mounts that do not see writes to the directory that contains them', () => {
  expect(
    differencesIn(`services:
  writer: { image: x, volumes: ['./conf/:/conf'] }
  file: { image: x, volumes: ['./conf/app.ini:/app.ini'] }
  inner: { image: x, volumes: ['./conf/rules:/rules:ro'] }
  shared: { image: x, volumes: ['./conf:/conf:ro', './config.ini:/config.ini'] }`),
  ).toEqual([['separate-copy', 'file', 'inner']]);
});
