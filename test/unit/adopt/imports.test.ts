import { expect, test } from 'vitest';
import { hostPathOfPart, importedPart } from '../../../crdt/compose/imported-paths.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { withEditing } from '../operations/editing.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';

test.each(['/srv/media', '/srv/my média (1)', '/srv/a+b@20', '/.hidden/..x', "/mnt/it's 100%"])(
  'the name of the copy of %s identifies its original',
  (path) => {
    expect(hostPathOfPart(importedPart(path, path)!)).toBe(path);
  },
);

test('an edit may not mount the original of an imported directory, even with --overwrite', async () => {
  const node = new FakeNode(['h1']);
  await runOperation(envOperations, 'env/set', { key: 'level', value: `${knownLevel}` }, { node });
  const apply = (fields: string): Promise<unknown> => {
    const text = `apiVersion: trellis/v1
roles: { web: {} }
storage: { notes: { role: web, driver: sync, exclusive: true, path: /srv/trellis/notes } }
services: { app: { role: web, image: 'demo/app:1', follows: notes, ${fields} } }`;
    const params = { text, source: 'notes', overwrite: true };
    return runOperation(withEditing(applyOperations), 'desired/apply', params, { node });
  };
  await apply('mounts: { /media: imported/srv+media }');
  await expect(apply('hostPaths: { /media: /srv/media/films }')).rejects.toThrow(
    'is outdated since notes imported /srv/media',
  );
});
