import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import commands from '../../../plugins/git/commands.ts';
import { webhookMount } from '../../../plugins/git/webhook.ts';

// The test values from GitHub's documentation.
const [secret, payload] = ["It's a Secret to Everybody", 'Hello, World!'];
const signature = '757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17';

async function post(
  headers: Record<string, string>,
  stored: string | null = secret,
  body = payload,
) {
  const pushes: string[] = [];
  const mount = webhookMount(
    async () => stored,
    (project) => pushes.push(project),
  );
  const server = createServer((request, response) => void mount({ request, response } as never));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/git/shop`;
  const response = await fetch(url, { method: 'POST', headers, body });
  return { status: response.status, text: await response.text(), pushes };
}

async function deliver(...given: Parameters<typeof post>) {
  const { status, pushes } = await post(...given);
  return [status, ...pushes];
}

test.each([
  ['X-Hub-Signature-256', `sha256=${signature}`],
  ['X-Gitea-Signature', signature],
  ['X-Forgejo-Signature', signature],
  ['X-Gitlab-Token', secret],
])('%s is accepted only with the right secret', async (name, value) => {
  expect(await deliver({ [name]: value })).toEqual([202, 'shop']);
  expect(await deliver({ [name]: value }, 'another')).toEqual([401]);
  expect(await deliver({ [name]: value.slice(0, -1) })).toEqual([401]);
});

test('a changed body, a missing signature and a project without a secret are refused', async () => {
  expect(await deliver({ 'X-Gitea-Signature': signature }, secret, 'Hello')).toEqual([401]);
  expect(await deliver({})).toEqual([401]);
  expect(await deliver({ 'X-Gitlab-Token': '' }, null)).toEqual([401]);
});

test("GitLab's signing token alone is refused with the name of the right field", async () => {
  const signed = { 'Webhook-Signature': 'v1,YQ==' };
  expect(await post(signed)).toEqual({
    status: 401,
    text: expect.stringContaining('"Secret token"'),
    pushes: [],
  });
  expect(await deliver({ ...signed, 'X-Gitlab-Token': secret })).toEqual([202, 'shop']);
});

test('`git webhook` names the settings that GitLab and Gitea need', () => {
  const text = commands['git webhook'].view?.({ url: 'https://a/git/shop', secret }, {} as never);
  expect(text).toMatch(/"Secret token".*ALLOWED_HOST_LIST/);
});
