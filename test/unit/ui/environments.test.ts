import { expect, test } from 'vitest';
import { peersInEnvironment, otherEnvironments } from '../../../daemon/ui/frame/environments.ts';

test('lists the peers of the same environment, and one peer of each other environment', () => {
  const peer = (host: string, env?: string) => ({
    host,
    address: `${host}:8443`,
    ...(env === undefined ? {} : { env }),
  });
  const peers = [peer('h2', 'prod'), peer('s1', 'staging'), peer('s2', 'staging'), peer('old')];
  const seen = { env: 'prod', peers };
  expect(peersInEnvironment(seen).map(({ host }) => host)).toEqual(['h2', 'old']);
  expect([...otherEnvironments(seen)].map(([env, { host }]) => [env, host])).toEqual([
    ['staging', 's1'],
  ]);
});
