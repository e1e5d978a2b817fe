import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test } from 'vitest';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';

const dir = mkdtempSync(`${tmpdir()}/trellis-archive-`);
afterAll(() => rmSync(dir, { recursive: true }));

function pack(name: string, isRemote: boolean) {
  const files = projectDirectory(dir, isRemote);
  files.follow(null);
  return files.pack(name);
}

test('a context packs files to the same hash as GNU tar on a host', () => {
  const long = 'n'.repeat(120);
  execSync(
    `mkdir -p conf/a conf/empty conf/${long}; cd conf; echo text | tee a/x a.b B 'é 1' ${long}/x ${'e'.repeat(92)}
    chmod 4750 B; ln B hard; ln -s a/x link; ln -s ${long}/x ${long}/link; [ $(id -u) != 0 ] || chown 1234567890:20 a.b`,
    { cwd: dir },
  );
  for (const name of ['./conf', './conf/B', './conf/link']) {
    expect(pack(name, true)).toHaveProperty('hash');
    expect(pack(name, true)).toEqual(pack(name, false));
  }
});

test('a context refuses a pipe, and a large file without reading it', () => {
  execSync('mkdir odd; mkfifo odd/pipe; touch large', { cwd: dir });
  truncateSync(`${dir}/large`, 10 * 2 ** 30);
  expect(pack('./odd', true)).toEqual({ refusal: 'contains pipe, which is a device or a pipe' });
  expect(pack('./large', true)).toMatchObject({ isTooLarge: true });
});
