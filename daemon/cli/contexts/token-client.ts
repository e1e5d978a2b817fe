/** Connects with TRELLIS_TOKEN to the first usable host of TRELLIS_HOST, or to the local daemon. Nothing is saved. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { ClusterError, invalid, reasonOf } from '../../base/errors.ts';
import { fingerprintOf, parseToken } from '../../trust/token-text.ts';
import { clientOver, makeClient } from '../client.ts';
import { connectMsMax, overHttps } from './connection.ts';
import type { Client } from '../../commands/client.ts';
import type { Terminal } from '../../commands/terminal.ts';

export async function tokenClient(
  terminal: Terminal,
  socket: string,
  env: unknown,
): Promise<Client> {
  const [token = '', hosts = ''] = ['TRELLIS_TOKEN', 'TRELLIS_HOST'].map((name) =>
    terminal.env[name]?.replaceAll(/["']/g, '').trim(),
  );
  const { fingerprint } = parseToken(token) ?? {};
  if (fingerprint === undefined)
    throw new ClusterError('TOKEN_REFUSED', {
      reason: `TRELLIS_TOKEN is ${token === '' ? 'empty' : 'incomplete or mistyped'}`,
    });
  if (hosts === '') return makeClient(socket, undefined, env, token);
  const failures: string[] = [];
  for (const url of hosts
    .split(/[\s,]+/)
    .filter(Boolean)
    .map(parseHost)) {
    const explain = (error: unknown): ClusterError =>
      new ClusterError('CONNECTION_LOST', { url: url.origin, reason: reasonOf(error) }, error);
    try {
      const transport = overHttps(url, await findAuthority(url, fingerprint));
      for (const line of failures) terminal.note(`note: cannot use ${line}`);
      return clientOver({ ...transport, explain, explainLoss: explain }, { token, env });
    } catch (error) {
      failures.push(`${url.origin}: ${reasonOf(error)}`);
    }
  }
  const reasons = ['', ...failures].join('\n  ');
  throw new ClusterError('CONTEXT_UNREACHABLE', { context: 'TRELLIS_HOST', reasons });
}

function parseHost(text: string): URL {
  const url = URL.parse(
    text.includes('://') ? text : `https://${text}${/:\d+$/.test(text) ? '' : ':8443'}`,
  );
  if (url?.protocol === 'https:' && url.username === '') return url;
  throw invalid(
    'TRELLIS_HOST must list addresses such as h1.example.com or https://trellis.example.com',
  );
}

/**
 * Returns the CA certificate with this fingerprint from the host's chain, or undefined if the system trusts the host.
 * Nothing is sent on this connection. The following ones are verified against the result.
 */
async function findAuthority(url: URL, fingerprint: string): Promise<string | undefined> {
  const host = url.hostname.replaceAll(/[[\]]/g, '');
  const name = isIP(host) === 0 && { servername: host };
  const socket = connect({
    host,
    port: Number(url.port || 443),
    ...name,
    rejectUnauthorized: false,
  });
  socket.setTimeout(connectMsMax, () => socket.destroy(new Error('the connection timed out')));
  try {
    await once(socket, 'secureConnect');
    const issuer = socket.getPeerCertificate(true).issuerCertificate?.raw;
    if (issuer && fingerprintOf(issuer) === fingerprint)
      return new X509Certificate(issuer).toString();
    if (socket.authorized) return undefined;
    throw new Error("its certificate is not from the token's cluster");
  } finally {
    socket.destroy();
  }
}
