/**
 * A mock ACME server for features that Pebble 2.4 lacks: renewal windows, profiles, IP certificates and Retry-After. It
 * does not validate challenges.
 */
import { webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { loadX509 } from '../../../daemon/trust/certificates.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
export const lifeMs = 90 * 86_400_000;

export interface AcmeRejection {
  readonly status: number;
  readonly detail: string;
  readonly retryAfter?: string;
}

export class MockAcmeServer {
  /** All order requests received, including rejected ones. */
  readonly orders: Record<string, unknown>[] = [];
  readonly windowsAsked: string[] = [];
  refuse: (order: Record<string, unknown>) => AcmeRejection | null = () => null;
  window: { readonly start: string; readonly end: string } | null = null;
  nowMs = (): number => Date.now();
  #chain = '';
  readonly #server = createServer((request, response) => {
    void this.#answer(request).then(({ status = 200, body, headers }) => {
      const type =
        typeof body === 'string' ? 'application/pem-certificate-chain' : 'application/json';
      response.writeHead(status, {
        'replay-nonce': 'n',
        'content-type': type,
        connection: 'close',
        ...headers,
      });
      response.end(typeof body === 'string' ? body : JSON.stringify(body));
    });
  });

  async start(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return this;
  }

  stop(): void {
    this.#server.close();
  }

  get directory(): string {
    return this.#at('directory');
  }

  #at(path: string): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/${path}`;
  }

  async #answer(
    request: IncomingMessage,
  ): Promise<{ status?: number; body: unknown; headers?: object }> {
    const [, path = '', rest = ''] = (request.url ?? '').split('/');
    const payload =
      request.method === 'POST'
        ? (JSON.parse(await text(request)) as { payload: string }).payload
        : '';
    const requestBody = JSON.parse(Buffer.from(payload, 'base64url').toString() || '{}') as Record<
      string,
      unknown
    >;
    const status = this.#chain === '' ? 'ready' : 'valid';
    const order = {
      status,
      authorizations: [],
      finalize: this.#at('finalize'),
      certificate: this.#at('certificate'),
    };
    const names = ['newNonce', 'newAccount', 'newOrder', 'renewalInfo'];
    if (path === 'directory')
      return {
        body: {
          ...Object.fromEntries(names.map((name) => [name, this.#at(name)])),
          meta: { profiles: { shortlived: '' } },
        },
      };
    if (path === 'newAccount')
      return { body: requestBody, headers: { location: this.#at('account') } };
    if (path === 'certificate') return { body: this.#chain };
    if (path === 'finalize') this.#chain = await this.#issue(String(requestBody['csr']));
    if (path === 'renewalInfo') {
      this.windowsAsked.push(rest);
      return this.window === null
        ? { status: 404, body: {} }
        : { body: { suggestedWindow: this.window } };
    }
    if (path !== 'newOrder') return { body: order };
    this.orders.push(requestBody);
    this.#chain = '';
    const { retryAfter, ...problem } = this.refuse(requestBody) ?? { status: 201 };
    const headers = {
      location: this.#at('order'),
      ...(retryAfter === undefined ? {} : { 'retry-after': retryAfter }),
    };
    return { status: problem.status, body: problem.status === 201 ? order : problem, headers };
  }

  async #issue(csr: string): Promise<string> {
    const x509 = await loadX509();
    const request = new x509.Pkcs10CertificateRequest(Buffer.from(csr, 'base64url'));
    const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
    const leaf = await x509.X509CertificateGenerator.create({
      serialNumber: `8${String(this.orders.length).padStart(3, '0')}`,
      issuer: 'O=Stand-in',
      notBefore: new Date(this.nowMs()),
      notAfter: new Date(this.nowMs() + lifeMs),
      signingAlgorithm: algorithm,
      publicKey: request.publicKey,
      signingKey: keys.privateKey,
      extensions: [...request.extensions, new x509.AuthorityKeyIdentifierExtension('fbff')],
    });
    return leaf.toString('pem');
  }
}
