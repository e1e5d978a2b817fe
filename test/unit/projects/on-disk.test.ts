/** Tests the logs of deployments and the measuring of data, on a real file system. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { DeploymentLogs } from '../../../daemon/operations/deployments/deployment-log.ts';
import { measureData } from '../../../daemon/operations/deployments/measure-data.ts';
import { Masker } from '../../../daemon/base/masker.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-deployments-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('a log is read in whole lines, masks secrets, and is deleted with its record', async () => {
  const logs = new DeploymentLogs(join(dir, 'logs'), () => new Masker(['marble-otter-5']));
  const name = { env: 'prod', project: '../shop', id: 'a' };
  const lines = Array.from({ length: 50_000 }, (_, index) => `étape ${index}`);
  await logs.append(name, [...lines, 'password marble-otter-5']);
  let text = '';
  for (
    let part = await logs.read(name, 0);
    part.text !== '';
    part = await logs.read(name, part.next)
  )
    text += part.text;
  expect(text).toBe(`${lines.join('\n')}\npassword ***\n`);
  await logs.keepOnly({ ...name, id: 'b' }, ['a']);
  expect((await logs.read(name, 0)).text).not.toBe('');
  await logs.keepOnly({ ...name, id: 'b' }, []);
  expect(await logs.read(name, 0)).toEqual({ text: '', next: 0 });
});

test('only written files and non-empty directories are data, and nothing outside the storage is measured', async () => {
  const storage = join(dir, 'shop');
  for (const name of ['empty', 'full']) mkdirSync(join(storage, name), { recursive: true });
  const files = {
    'full/rows': 'x',
    same: 'seed',
    '.trellis-brought-same': 'seed',
    written: 'rows',
    '.trellis-brought-written': 'seed',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(storage, name), text);
  symlinkSync(dir, join(storage, 'link'));
  const measure = (name: string) => measureData(storage, join(storage, name));
  const names = ['missing', 'empty', 'same', 'written', 'full'];
  const found = await Promise.all(names.map(measure));
  expect(found.map(({ hasData }) => hasData)).toEqual([false, false, false, true, true]);
  expect(await measure('link')).toEqual({ hasData: true, bytes: null });
  await expect(measureData(join(dir, 'unmounted'), join(dir, 'unmounted/data'))).rejects.toThrow(
    'ENOENT',
  );
});
