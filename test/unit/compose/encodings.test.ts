/** Environment files in encodings other than UTF-8. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';
import { service } from './project.ts';

const directory = mkdtempSync(join(tmpdir(), 'trellis-encodings-'));
afterAll(() => rmSync(directory, { recursive: true }));

function withEnvFile(text: string, encoding: BufferEncoding) {
  writeFileSync(join(directory, 'x.env'), text, encoding);
  const beside = { 'x.env': projectDirectory(directory).text('x.env') };
  return service('env_file: x.env', { beside });
}

test.each([
  ['utf16le', '\uFEFFPW=café\r\n', 'café'],
  ['utf8', '\uFEFFPW=café\r\n', 'café'],
  ['latin1', '# Größe\nPW=cafe\n', 'cafe'],
] as const)('reads a file saved as %s', (encoding, text, value) => {
  const { a, errors, warnings } = withEnvFile(text, encoding);
  expect([errors, warnings]).toEqual([[], []]);
  expect(a).toMatchObject({ env: { PW: value } });
});

test('warns about a Latin-1 value, with its line', () => {
  const { warnings } = withEnvFile('A=1\nPW=café\n', 'latin1');
  expect(JSON.stringify(warnings)).toMatch(/2.*PW: the value is not valid UTF-8/);
});
