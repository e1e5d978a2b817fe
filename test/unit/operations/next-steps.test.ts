/** Tests the explanations that users get while a service starts, fails to pull its image, or is rolled back. */
import { expect, test } from 'vitest';
import { serviceProgress } from '../../../daemon/commands/views/services.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { evaluateInstance } from '../../../daemon/health/services/conditions.ts';
import type { ChangeAnswer } from '../../../daemon/answers/rollout.ts';
import { describePullError, toUnavailable } from '../../../plugins/docker/images/pull-errors.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { Credential } from '../../../plugins/secrets-api.ts';
import { reasonFields } from '../../../crdt/facts/instance-reason.ts';
import { failureReason } from '../../../plugins/docker/engine/errors.ts';
import { makeStyle } from '../../../daemon/commands/terminal.ts';

function todoAfter(pullError: string, secret: Credential | null = null): string | null {
  const image = 'r.test/app:1';
  const error = toUnavailable(image, new Error(pullError), (text) =>
    describePullError(text, image, secret),
  );
  const todo = todoFor(reasonFields({ ...failureReason(error), text: 'any other wording' }));
  expect(todoFor({ reason: `${error.code}: ${error.message}` }), 'for an older host').toBe(todo);
  return todo;
}

function todoFor(reported: ReturnType<typeof reasonFields>): string | null {
  return evaluateInstance({
    service: 'site',
    instance: 'site-0',
    host: 'h1',
    state: 'failed',
    health: 'none',
    image: 'r.test/app:1',
    reason: null,
    ...reported,
    restarts: 0,
    steadyMs: 0,
    lastEnd: null,
    healthAnswer: null,
    isDue: false,
    closedPort: null,
    isStopped: false,
  }).todo;
}

test('suggests a secret or `docker login` for an image that needs a login', () => {
  const todo = todoAfter('Head "https://r.test/v2/app/manifests/1": no basic auth credentials');
  expect(todo).toMatch(
    /^store .* `trellis secret put registry.r.test`, or run `sudo docker login`/,
  );
  expect(todo).not.toContain('correct the image name');
  expect(todoAfter('pull access denied for app')).toMatch(
    /^if the image is private, store .*, or run `sudo docker login`.*; otherwise correct the image name or tag/,
  );
  expect(todoAfter('manifest unknown')).not.toContain('login');
});

test('does not suggest `docker login` for a registry that has a secret', () => {
  const secret = { name: 'registry.r.test', version: 'v', text: 'a:b', isNeeded: true };
  for (const error of ['unauthorized', 'pull access denied for app']) {
    expect(todoAfter(error, secret)).toMatch(/secret put registry.r.test`; the pull is retried/);
    expect(todoAfter(error, { ...secret, text: null })).toMatch(/^run `trellis secret vault`/);
  }
});

test.each([
  ['h1: site-0 has not been created yet', 'it continues in the background'],
  [
    'h1: site-0 is being recreated; h2: site-0 has not been created yet',
    'it continues in the background',
  ],
  [
    'h1: path /srv/a is gone; h2: site-0 has not been created yet',
    'is blocked: no host can acquire',
  ],
])('--wait reports a blocker only if a host has a real problem: %s', async (reasons, message) => {
  const node = new FakeNode(['h1', 'h2']);
  node.host('h1').roles = ['web'];
  const alert = {
    id: 'all-failed:service site',
    kind: 'all-failed',
    severity: 'alarm',
    subject: 'service site',
    text: `no host can acquire service site (${reasons})`,
    todo: 'fix the reported errors',
    sinceWallMs: 1_000,
  };
  node.setFact('alerts', 'h1', { v: 1, alerts: [alert] });
  const text =
    'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: x } }';
  const params = { text, fileName: 'site.yaml', source: 'site.yaml', wait: true, timeoutMs: 30 };
  await expect(runOperation(applyOperations, 'desired/apply', params, { node })).rejects.toThrow(
    message,
  );
});

test('`service rollout` says what changed, and which instances were rolled back', () => {
  const show = (state: ChangeAnswer['state'], version: string): string => {
    const change: ChangeAnswer = {
      service: 'db',
      what: 'command',
      from: 'the previous version',
      to: 'the new version',
      state,
      since: null,
      turnsFrom: null,
      slots: [{ instance: 'db-0', host: 'h1', state: 'there', version, why: null }],
      cause: null,
      todo: null,
      back: 'trellis service rollback db',
    };
    return serviceProgress([change], { style: makeStyle(false), params: {} });
  };
  expect(show('done', 'the new version')).toMatch(
    /^db +changed: command; roll back with .* updated$/s,
  );
  expect(show('back', 'the previous version')).toMatch(/^db +changed: command\n.* rolled back$/s);
  expect(show('back', 'the new version')).toMatch(/ updated$/);
});
