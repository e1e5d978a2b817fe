/** Tests `trellis doctor` on a host whose daemon is not running, possibly because a dependency is missing. */
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { DoctorAnswer } from '../../../daemon/answers/doctor.ts';
import { installCommand } from '../../../daemon/system/packages.ts';

const command = path.resolve(import.meta.dirname, '../../../daemon/cli/main.ts');

test('without a daemon, doctor lists every missing program with its installation command', () => {
  const nowhere = '/trellis-no-such-directory';
  const env = {
    PATH: nowhere,
    DOCKER_HOST: `unix://${nowhere}/docker.sock`,
    TRELLIS_SOCKET: `${nowhere}/trellis.sock`,
  };
  const { stdout, status } = spawnSync(process.execPath, [command, 'doctor', '--json'], {
    encoding: 'utf8',
    env,
  });
  expect(status).toBe(1);
  const { checks } = JSON.parse(stdout) as DoctorAnswer;
  const todos = Object.fromEntries(checks.map(({ name, todo }) => [name, todo]));
  expect(todos).toMatchObject({
    engine: `${installCommand(['dockerd'])}, or set DOCKER_HOST`,
    iptables: installCommand(['iptables']),
    'traffic gate': installCommand(['nft']),
    programs: installCommand(['conntrack', 'rsync']),
  });
});
