import { expect, test } from 'vitest';
import { levelOfPuts, levelPut } from '../../../crdt/levels.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { limitFlags } from '../../../plugins/git/build-limits.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';

function environment(level: number) {
  const node = new FakeNode(['h1']);
  Object.assign(node.host('h1'), { level });
  node.doc.edit(session.id, 'level', [levelPut(level)]);
  return {
    set: (key: string, value: string) =>
      runOperation(envOperations, 'env/set', { key, value }, { node }),
    flags: () => limitFlags(node.envView()).join(' '),
  };
}

test('builds have limits that can be changed, turned off and reset', async () => {
  const { set, flags } = environment(9);
  const usual = flags();
  expect(usual).toMatch(/^--build-cpu=[\d.]+ --build-memory=[\d.]+$/);
  await set('build.cpu', 'off');
  await set('build.memory', '4Gi');
  expect(flags()).toBe('--build-memory=4Gi');
  for (const key of ['build.cpu', 'build.memory']) {
    await expect(set(key, '0')).rejects.toMatchObject({ code: 'INVALID' });
    await set(key, 'default');
  }
  expect(flags()).toBe(usual);
});

test('below level 9, limits can neither be stored nor are they enforced', () => {
  const { flags } = environment(8);
  const put = { object: 'settings', pointer: '/build/cpu', value: '1' } as const;
  expect(levelOfPuts([put], { leaf: () => undefined } as never)?.level).toBe(9);
  expect(flags()).toBe('');
});
