// A real OpenID Connect issuer for tests. Run as a program, it takes its options as JSON and prints its URL.
import { createSign, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { text } from 'node:stream/consumers';
import Provider from 'oidc-provider';

export const clientId = 'trellis';
export const clientSecret = 'a-client_secret.with+signs';

const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const encoded = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

/**
 * `people` maps each user name to its claims. Setting `tamper` on the result replaces claims of the following ID
 * tokens, and `hasOtherKey` signs them with a key that the issuer does not publish.
 */
export async function startIssuer(options) {
  const {
    people,
    redirectUris,
    address = '127.0.0.1',
    port = 0,
    tls,
    method = 'client_secret_basic',
  } = options;
  const server = tls ? createHttpsServer(tls) : createServer();
  await once(server.listen(port, address), 'listening');
  const url = `${tls ? 'https' : 'http'}://${address}:${server.address().port}`;
  const [key, otherKey] = [newKey(), newKey()];
  const provider = new Provider(url, {
    clients: [
      {
        client_id: clientId,
        ...(method !== 'none' && { client_secret: clientSecret }),
        redirect_uris: redirectUris,
        token_endpoint_auth_method: method,
      },
    ],
    claims: {
      openid: ['sub'],
      profile: ['preferred_username'],
      email: ['email'],
      groups: ['groups'],
    },
    cookies: { keys: ['for tests'] },
    features: { devInteractions: { enabled: false } },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...people[sub] }) }),
    jwks: { keys: [{ ...key.export({ format: 'jwk' }), kid: 'one' }] },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  });
  const issuer = {
    url,
    tamper: null,
    hasOtherKey: false,
    stop: () => {
      server.close();
      server.closeAllConnections();
    },
  };
  provider.use(async (context, next) => {
    if (context.path.startsWith('/interaction/')) return await logIn(provider, context);
    await next();
    const token = context.body?.id_token;
    if (token === undefined || (issuer.tamper === null && !issuer.hasOtherKey)) return;
    const [header, claims] = token.split('.');
    const signed = `${header}.${encoded({ ...JSON.parse(Buffer.from(claims, 'base64url')), ...issuer.tamper })}`;
    const signature = createSign('sha256')
      .update(signed)
      .sign(issuer.hasOtherKey ? otherKey : key, 'base64url');
    context.body.id_token = `${signed}.${signature}`;
  });
  server.on('request', provider.callback());
  return issuer;
}

/** Asks only for a user name, and consents to all scopes. */
async function logIn(provider, context) {
  const { req, res } = context;
  if (context.method === 'GET') {
    context.type = 'html';
    context.body =
      '<form method="post"><label>User <input name="user"></label><button>Sign in</button></form>';
    return;
  }
  const accountId = new URLSearchParams(await text(req)).get('user');
  const grant = new provider.Grant({ accountId, clientId });
  grant.addOIDCScope((await provider.interactionDetails(req, res)).params.scope);
  const result = { login: { accountId }, consent: { grantId: await grant.save() } };
  context.redirect(await provider.interactionResult(req, res, result));
}

if (import.meta.main)
  process.stdout.write(`${(await startIssuer(JSON.parse(process.argv[2]))).url}\n`);
