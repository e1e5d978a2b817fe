import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';

test('the rollback of an upgrade leaves the units of plugins alone', () => {
  using units = mkdtempDisposableSync(`${tmpdir()}/trellis-units-`);
  writeFileSync(`${units.path}/trellis.service`, 'ExecStart=/usr/local/bin/trellis daemon\n');
  for (const name of ['lb', 'iscsi', 'netboot'])
    writeFileSync(
      `${units.path}/trellis-${name}.service`,
      `ExecStart=/bin/sh /var/lib/trellis/plugins/${name}/start.sh\n`,
    );
  const [ownUnits] = /^own_units\(\).*?^}/ms.exec(
    readFileSync('bootstrap/install/install-upgrade.sh', 'utf8'),
  )!;
  const listed = execFileSync('sh', ['-c', `${ownUnits}; units=$0; own_units`, units.path]);
  expect(String(listed)).toBe('trellis.service\n');
});
