import { expect, test } from 'vitest';
import { instanceList, serviceShow } from '../../../daemon/commands/views/services.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

test("service show prints a failing health check's full output, and ps only its beginning", () => {
  const cause = 'the health check of site-0 on h1 is failing: exit code 1: grep: no';
  const instance = {
    instance: 'site-0',
    host: 'h1',
    health: 'unhealthy',
    image: 'x',
    ports: [],
    cause,
  };
  const output = {
    since: null,
    epoch: null,
    condition: 'unhealthy',
    healthOutput: 'exit code 1: grep: no\nUsage: grep',
  };
  const data = {
    name: 'site',
    enabled: true,
    ports: [],
    instances: [{ ...instance, ...output }],
    running: 1,
    desired: 1,
    healthy: 0,
    condition: 'unhealthy',
    cause,
  };
  const context = { style: makeStyle(false), params: {} } as never;
  const text = serviceShow(data as never, context);
  expect(text).toContain(
    'health check output of site-0 on h1:\nexit code 1: grep: no\nUsage: grep',
  );
  expect(instanceList(data.instances as never, context)).not.toContain('Usage');
});
