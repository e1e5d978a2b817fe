/**
 * Tests how often the plugin checks for rsync. Each check starts a process, and a host may see dozens of configuration
 * changes a minute.
 */
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { StorageRig } from './two-hosts.ts';

test('checks for rsync only once, and again only while it is missing', async () => {
  const rig = new StorageRig();
  const path = process.env['PATH'];
  onTestFinished(async () => {
    process.env['PATH'] = path;
    await rig.dispose();
  });
  const host = await rig.add('aaaa');
  const [tool, log] = [join(rig.dir, 'rsync'), join(rig.dir, 'looks')];
  const checks = (): number => (existsSync(log) ? readFileSync(log, 'utf8').length : 0);
  const write = (code: number): void =>
    writeFileSync(tool, `#!/bin/sh\nprintf x >> ${log}\nexit ${code}\n`);
  write(1);
  chmodSync(tool, 0o755);
  process.env['PATH'] = `${rig.dir}:${path}`;
  const desire = () => host.desire({ epoch: 1, active: host.id, activeEpoch: 1 });
  await desire();
  expect(host.failures).toMatchObject([{ code: 'TOOL_MISSING' }]);
  await desire();
  expect(checks()).toBe(2);
  write(0);
  for (let i = 0; i < 3; i++) await desire();
  expect([checks(), host.failures]).toEqual([3, []]);
});
