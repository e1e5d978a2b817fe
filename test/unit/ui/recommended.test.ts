import { expect, test } from 'vitest';
import { remedyFor } from '../../../daemon/ui/actions/recommended.ts';

test.each([
  ['trellis host drain h3', { call: 'host/drain', params: { host: 'h3' } }],
  [
    'trellis role add web --host h5',
    { call: 'role/add', params: { roles: ['web'], hosts: ['h5'] } },
  ],
  ['trellis plan make-room', { call: 'plan/make-room' }],
  ['trellis plan spread', { call: 'plan/spread' }],
  ['trellis invite --role web', { path: ['hosts', 'invite'] }],
])('maps `%s` to an action in the web UI', (command, way) => {
  expect(remedyFor(command)).toMatchObject(way);
});

test('has no action for an unknown command', () => {
  expect(remedyFor('trellis host drain h3 --until-boot')).toBeNull();
  expect(remedyFor('trellis quorum set 3')).toBeNull();
});
