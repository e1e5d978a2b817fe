import { expect, onTestFinished, test } from 'vitest';
import { PluginErrors } from '../../../daemon/member/problems/plugin-errors.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { PlanHooks, RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { renderPlugins } from '../../../daemon/plan/render-plugins.ts';
import { planHookOwners, planHooks } from '../../../plugins/generated/plan.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

/** Renders with only the given plugins. */
function rendering(plugins: Readonly<Record<string, PlanHooks>>) {
  const all = planHooks as unknown as PlanHooks[];
  const hooks = all.splice(0, Infinity, ...Object.values(plugins));
  const owners = planHookOwners.splice(0, Infinity, ...Object.keys(plugins));
  onTestFinished(() => {
    all.splice(0, Infinity, ...hooks);
    planHookOwners.splice(0, Infinity, ...owners);
  });
  const clock = new ManualClock();
  const errors = new PluginErrors(clock, silentLog);
  const context = { view: { env: 'prod' }, committed: {} } as RenderContext;
  return { clock, errors, render: () => renderPlugins(context, errors) };
}

function bug(): never {
  throw new TypeError('no team');
}

test('a plugin whose render throws keeps its last fields and waits, while the others are rendered', async () => {
  let isBroken = false;
  const { clock, errors, render } = rendering({
    teams: { render: () => (isBroken ? bug() : { keep: ['a'] }) },
    other: { render: () => ({ hostName: 'h1' }) },
  });
  const whole = { env: 'prod', keep: ['a'], hostName: 'h1' };
  expect(render()).toEqual(whole);
  isBroken = true;
  expect(render()).toEqual({ ...whole, unrendered: ['teams'] });
  isBroken = false;
  await clock.advance(1_000);
  expect([render(), errors.problems()]).toEqual([whole, []]);
});

test('a plugin that cannot list its ports holds up only the plugins that read the list', () => {
  const { errors, render } = rendering({
    teams: { ports: bug },
    firewall: { render: ({ listeners }) => ({ keep: listeners.map(({ name }) => name) }) },
    other: { render: () => ({}) },
  });
  expect(render().unrendered).toEqual(['firewall']);
  expect(errors.problems()).toMatchObject([{ subject: 'teams' }]);
});
