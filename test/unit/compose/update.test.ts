import { expect, test } from 'vitest';
import { withoutNewLimits } from '../../../daemon/compose/older-hosts.ts';
import { service } from './project.ts';

const config = (fields: string) => service(`deploy: { replicas: 3, update_config: { ${fields} } }`);

test.each([
  ['parallelism: 2, order: start-first', { maxUnavailable: 2, order: 'start-first' }],
  ['parallelism: 0', { maxUnavailable: '100%' }],
  ['failure_action: pause, monitor: 30s', { onFailure: 'halt', watch: '30s' }],
  ['failure_action: rollback', { onFailure: 'rollback' }],
  ['parallelism: 1, delay: 0s, max_failure_ratio: 0', undefined],
])('converts update_config: { %s }', (fields, update) => {
  const { a, errors, warnings } = config(fields);
  expect([errors, warnings, a?.['update']]).toEqual([[], [], update]);
});

test.each([
  ['delay: 10s', /update_config\.delay is ignored: each instance is replaced .* `monitor`/],
  ['max_failure_ratio: 0.3', /max_failure_ratio is ignored/],
  ['failure_action: puase', /failure_action is not recognized/],
  ['failure_action: continue', /failure_action cannot be `continue`/],
  ['order: sideways', /order is not recognized and is ignored: sideways/],
  ['speed: 7', /speed is not recognized/],
])('warns that update_config: { %s } is ignored, without an error', (fields, words) => {
  const { a, errors, warnings } = config(fields);
  expect([errors, a?.['update']]).toEqual([[], undefined]);
  expect(warnings).toEqual([expect.stringMatching(words)]);
});

test('warns that rollbacks use update_config instead of rollback_config', () => {
  const { warnings } = service('deploy: { rollback_config: { parallelism: 2 } }');
  expect(warnings).toEqual([expect.stringContaining('`update_config`')]);
});

test("drops the update policy with a note if the environment's feature level is too low", () => {
  const text = JSON.stringify({
    services: { site: { image: 'x', update: { order: 'stop-first' } } },
  });
  expect(withoutNewLimits(text, 5)).toEqual({ text, notes: [] });
  const { text: left, notes } = withoutNewLimits(text, 4);
  expect(JSON.parse(left)).toEqual({ services: { site: { image: 'x' } } });
  expect(notes[0]).toContain('you run `trellis env set level 5`: update of site');
});

test('warns about `order: start-first` on a single-instance service and suggests spread', () => {
  const { warnings } = service('deploy: { update_config: { order: start-first } }');
  expect(JSON.stringify(warnings)).toMatch(/order cannot be honored: .*spread: true/);
});
