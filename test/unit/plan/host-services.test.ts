/** Tests the validation of systemd units, external servers and kernel parameters. */
import { expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectFromLeaves, objectToLeaves } from '../../../crdt/kinds/object.ts';
import { grantsOf } from '../../../crdt/privileges/objects.ts';

function errorsOf(text: string): string {
  const result = parseDesiredFile(`apiVersion: trellis/v1\n${text}`, 'f');
  return 'errors' in result ? result.errors.map(({ message }) => message).join('\n') : '';
}

const id = 'a'.repeat(16) as ObjectId;
const unit = { name: 'a', role: 'web', image: 'systemd://a@1.service', networkMode: 'host' };

test.each([
  ['systemd://nginx', 'networkMode: host', 'must name a service unit in full'],
  ['systemd://--now.service', 'networkMode: host', 'must name a service unit in full'],
  ['systemd://*.service', 'networkMode: host', 'must name a service unit in full'],
  ['systemd://trellis-guard.service', 'networkMode: host', 'Trellis itself depends on'],
  ['systemd://a.service', 'count: 1', 'networkMode must be `host`'],
  ['systemd://a.service', 'networkMode: host, exclusive: true', 'exclusive requires a container'],
  ['systemd://a.service', 'networkMode: host, env: { A: b }', 'env requires a container'],
  ['systemd://a.service', 'networkMode: host, health: { exec: [a] }', 'health with a command'],
  ['external://db:5432', 'ports: [5432]', 'its port belongs in `ports`'],
  ['external://127.0.0.1', 'ports: [5432]', 'routable IPv4 address'],
  ['external://db', 'count: 1', "must list the external server's ports"],
])('rejects %s with %s', (image, fields, message) => {
  expect(errorsOf(`services: { a: { role: web, image: '${image}', ${fields} } }`)).toContain(
    message,
  );
});

test('a unit needs an admin and feature level 7, and a merge cannot make it exclusive', () => {
  const stored = (more: object) =>
    objectFromLeaves('service', id, objectToLeaves('service', { ...unit, ...more }));
  expect(stored({})).toMatchObject({ ...unit, needs: 7 });
  expect(grantsOf('service', unit)[0]).toMatchObject({ item: 'a@1.service', role: 'web' });
  expect(stored({ isExclusive: true })).toMatchObject({ kind: 'poison' });
});

test.each([{ 'vm/../../x': '1' }, { 'vm..a': '1' }, { 'vm.a': '1\nkernel.b = 2' }])(
  'rejects the kernel parameter %j',
  (sysctls) => {
    expect(errorsOf(`roles: { web: ${JSON.stringify({ sysctls })} }`)).toContain('one-line value');
    expect(
      objectFromLeaves(
        'role',
        id,
        objectToLeaves('role', { name: 'web', sysctls: sysctls as never }),
      ),
    ).toMatchObject({ kind: 'poison' });
  },
);
