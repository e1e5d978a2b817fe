/** Tests which variables the DNS hook gets from its secret, and how they reach it. */
import { expect, test } from 'vitest';
import { launch } from '../../../daemon/system/launcher.ts';
import { parseHookVariables } from '../../../plugins/sites/service.ts';

test('reads the credentials of common DNS clients, without expanding anything', () => {
  const text = `# Cloudflare\r\nCF_Token=a$b=c#d\r\n\nexport AWS_ACCESS_KEY_ID="x y"\nDNS_SERVER='ns1'`;
  expect(parseHookVariables(text)).toEqual({
    variables: { CF_Token: 'a$b=c#d', AWS_ACCESS_KEY_ID: 'x y', DNS_SERVER: 'ns1' },
  });
});

test.each([
  'PATH',
  'LD_PRELOAD',
  'BASH_ENV',
  'HOME',
  'PYTHONPATH',
  'NODE_OPTIONS',
  'https_proxy',
  'AWS_CONFIG_FILE',
  'CF_API_TOKEN_FILE',
  'SSH_ASKPASS',
])('refuses the variable %s', (name) => {
  expect(parseHookVariables(`CF_API_TOKEN=x\n${name}=/srv/x`)).toEqual({
    fault: expect.stringMatching(/^line 2 sets a variable that is not allowed/),
  });
});

test('refuses other text without quoting it', () => {
  expect(parseHookVariables('a-token')).toEqual({ fault: 'line 1 is not in the form KEY=value' });
  expect(parseHookVariables('\n')).toEqual({ fault: 'it has no KEY=value line' });
});

test('a launched program gets its variables unchanged, and the next program does not', async () => {
  const limits = { timeoutMs: 30_000, charsMax: 1_000 };
  const value = `'a' "$HOME" \\ ;`;
  const first = await launch('printenv', ['DNS_KEY'], { ...limits, env: { DNS_KEY: value } });
  expect(first).toMatchObject({ code: 0, stdout: `${value}\n` });
  expect(await launch('printenv', ['DNS_KEY'], limits)).toMatchObject({ code: 1, stdout: '' });
});
