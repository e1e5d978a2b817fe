/**
 * Orders a certificate from an ACME certificate authority (RFC 8555) with the low-level API of `acme-client`, and
 * fetches its suggested renewal window (RFC 9773). This module is loaded only when needed. The library shares one HTTP
 * client across the process, so only one exchange runs at a time.
 */
import { fieldsOf } from '../../../crdt/facts/fact-fields.ts';
import { KeyObject, webcrypto } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { getCACertificates } from 'node:tls';
// `acme-client` loads the X.509 library, which needs this. An override in package.json makes it use our version, because
// two versions share one registry of algorithms, and the second one to load then cannot sign.
import 'reflect-metadata';
import acme from 'acme-client';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { DnsSolver } from './dns-hook.ts';
import { OrderError, AuthorityError } from './order-error.ts';
import type { Timers } from '../../timers.ts';
import { oneAtATime } from '../../../daemon/base/one-at-a-time.ts';
import { loadX509 } from '../../../daemon/trust/certificates.ts';

export interface Order {
  readonly directory: string;
  readonly accountKey: string;
  readonly email: string | null;
  readonly profile: string | null;
  readonly domain: string;
  /** Null selects the HTTP challenge, which the load balancers answer automatically. */
  readonly dns: DnsSolver | null;
  /**
   * The certificate being renewed, if the same certificate authority issued it. An order that names the certificate it
   * replaces is exempt from rate limits.
   */
  readonly replaces: string | null;
  readonly signal: AbortSignal;
  readonly timers: Timers;
  /** Called if the challenge's DNS record could not be removed afterward. */
  onLeftOver(reason: string): void;
}

const requestMsMax = 30_000;
const responseBytesMax = 1 << 20;
const pollMsMin = 200;
const pollMsMax = 5_000;
const messageCharsMax = 400;
const trustFiles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
];

const inTurn = oneAtATime();

/** Orders a certificate and returns its chain and key as PEM. Throws an `OrderError`, or the signal's abort reason. */
export function orderCertificate(order: Order): Promise<string> {
  return withAcmeClient(order.signal, async () => {
    const { directory: directoryUrl, accountKey, email } = order;
    const client = new acme.Client({ directoryUrl, accountKey });
    await signIn(client, email);
    const placed = await placeOrder(client, order);
    for (const authorization of await client.getAuthorizations(placed))
      if (authorization.status !== 'valid')
        await completeChallenge(client, placed, authorization, order);
    const { keyPem, request } = await signingRequest(order.domain);
    await client.finalizeOrder(await waitForStatus(client, placed, 'ready', order), request);
    const done = await waitForStatus(client, placed, 'valid', order);
    return `${await client.getCertificate(done)}\n${keyPem}`;
  });
}

/**
 * Creates or looks up the ACME account. The library's `createAccount` is avoided because it sends an empty update for
 * an existing account, which certificate authorities reject.
 */
async function signIn(client: acme.Client, email: string | null): Promise<void> {
  const { api } = client as unknown as {
    readonly api: {
      createAccount(reported: object): Promise<{ readonly data: { readonly contact?: string[] } }>;
    };
  };
  const contact = email === null ? [] : [`mailto:${email}`];
  const { data } = await api.createAccount({ termsOfServiceAgreed: true, contact });
  if (email !== null && String(data.contact) !== String(contact))
    await client.updateAccount({ contact });
}

async function placeOrder(client: acme.Client, order: Order): Promise<acme.Order> {
  const isAddress = isAddressName(order.domain);
  const identifiers = [{ type: isAddress ? 'ip' : 'dns', value: order.domain }];
  const { renewalInfo, meta } = await directoryOf(order.directory);
  const shortLived =
    isAddress && meta?.profiles?.['shortlived'] !== undefined ? 'shortlived' : null;
  const profile = shortLived ?? order.profile;
  const plain = { identifiers, ...(profile === null ? {} : { profile }) };
  const replaces =
    renewalInfo === undefined || order.replaces === null ? null : await renewalId(order.replaces);
  if (replaces === null) return await client.createOrder(plain);
  try {
    return await client.createOrder({ ...plain, replaces } as typeof plain);
  } catch (error) {
    // Retry as a new order instead of a renewal: the old certificate may have been replaced already, or ordered by an
    // account whose key was lost.
    if (!(error instanceof OrderError) || error.notBeforeMs !== null) throw error;
    return await client.createOrder(plain);
  }
}

async function completeChallenge(
  client: acme.Client,
  placed: acme.Order,
  { challenges, identifier }: acme.Authorization,
  order: Order,
): Promise<void> {
  const { dns, signal } = order;
  const type = dns === null ? 'http-01' : 'dns-01';
  const challenge = challenges.find((one) => one.type === type);
  if (challenge === undefined)
    throw new OrderError(`the certificate authority offers no ${type} challenge`);
  // Derive the record name from the ordered domain, never from a name that the certificate authority supplies.
  const name = `_acme-challenge.${order.domain.replace(/^\*\./, '')}`;
  const record = { name, value: await client.getChallengeKeyAuthorization(challenge) };
  if (!order.domain.endsWith(identifier.value))
    throw new OrderError('the certificate authority sent a challenge for a different domain');
  try {
    await dns?.present(record, signal);
    await dns?.wait(record, signal);
    await client.completeChallenge(challenge);
    await waitForStatus(client, placed, 'ready', order);
  } finally {
    await dns?.cleanup(record).catch((error) => order.onLeftOver(reasonOf(error)));
  }
}

/** Polls an order until it reaches the given status. The only timeout is the abort signal. */
async function waitForStatus(
  client: acme.Client,
  placed: acme.Order,
  status: 'ready' | 'valid',
  { timers, signal }: Order,
): Promise<acme.Order> {
  for (let waitMs = pollMsMin; ; waitMs = Math.min(pollMsMax, waitMs * 1.5)) {
    const now = await client.getOrder(placed);
    if (now.status === status) return now;
    if (now.status === 'invalid') {
      const challenges = (await client.getAuthorizations(now)).flatMap((one) => one.challenges);
      const problem = challenges.find(({ error }) => error !== undefined)?.error ?? now.error;
      throw new AuthorityError(
        `the certificate authority reported: ${detailOf(problem) || 'the order is invalid'}`,
      );
    }
    await timers.sleep(waitMs, signal);
  }
}

async function signingRequest(domain: string): Promise<{ keyPem: string; request: string }> {
  const x509 = await loadX509();
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const type = isAddressName(domain) ? 'ip' : 'dns';
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    keys,
    signingAlgorithm: algorithm,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type, value: domain }], false)],
  });
  const keyPem = KeyObject.from(keys.privateKey)
    .export({ type: 'pkcs8', format: 'pem' })
    .toString();
  return { keyPem, request: request.toString('pem') };
}

/** Fetches the renewal window that the certificate authority suggests, or returns null if it suggests none. */
export function renewalWindow(
  directory: string,
  pem: string,
  signal: AbortSignal,
): Promise<{ readonly startMs: number; readonly endMs: number } | null> {
  return withAcmeClient(signal, async () => {
    const { renewalInfo } = await directoryOf(directory);
    const id = await renewalId(pem);
    if (renewalInfo === undefined || id === null) return null;
    const { data } = await acme.axios.get<{ suggestedWindow?: { start?: string; end?: string } }>(
      `${renewalInfo.replace(/\/$/, '')}/${id}`,
    );
    const { start = '', end = '' } = data.suggestedWindow ?? {};
    const [startMs, endMs] = [Date.parse(start), Date.parse(end)];
    return startMs <= endMs ? { startMs, endMs } : null;
  });
}

interface Directory {
  readonly renewalInfo?: string;
  readonly meta?: { readonly profiles?: Readonly<Record<string, string>> };
}

async function directoryOf(url: string): Promise<Directory> {
  return (await acme.axios.get<Directory | null>(url)).data ?? {};
}

/**
 * Builds a certificate's identifier for renewal requests (RFC 9773). Returns null if it has no authority key
 * identifier.
 */
async function renewalId(pem: string): Promise<string | null> {
  const x509 = await loadX509();
  const leaf = new x509.X509Certificate(
    pem.slice(0, pem.indexOf('-----END CERTIFICATE-----') + 25),
  );
  const keyId = leaf.getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
  if (keyId === undefined) return null;
  // Encode the serial number as in DER, which needs a leading zero byte if the high bit is set.
  const serial = /^[89a-f]/i.test(leaf.serialNumber) ? `00${leaf.serialNumber}` : leaf.serialNumber;
  return [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}

function withAcmeClient<T>(signal: AbortSignal, talk: () => Promise<T>): Promise<T> {
  return inTurn(async () => {
    try {
      setUpClient(await trustingAgent());
      acme.axios.defaults.signal = signal;
      return await talk();
    } catch (error) {
      signal.throwIfAborted();
      throw error instanceof OrderError
        ? error
        : new OrderError(reasonOf(error).slice(0, messageCharsMax));
    }
  });
}

/**
 * Builds an HTTPS agent from the host's current trust store, so that a newly installed private CA works. Node.js reads
 * that store only once.
 */
async function trustingAgent(): Promise<Agent> {
  const files = [process.env['SSL_CERT_FILE'] ?? [], trustFiles].flat();
  const stores = await Promise.all(
    files.filter((file) => existsSync(file)).map((file) => readFile(file, 'utf8')),
  );
  return new Agent({
    ca: [...getCACertificates('default'), ...getCACertificates('system'), ...stores],
  });
}

/**
 * Replaces the HTTP interceptors of `acme-client`. The default ones retry a rejected request five times, waiting for
 * the Retry-After delay each time, and then hide that delay from the caller. They also crash on a request that got no
 * response.
 */
function setUpClient(httpsAgent: Agent): void {
  const { defaults, interceptors } = acme.axios;
  Object.assign(defaults, {
    httpsAgent,
    timeout: requestMsMax,
    maxContentLength: responseBytesMax,
  });
  interceptors.request.clear();
  interceptors.response.clear();
  interceptors.response.use(
    (answer) => {
      const isRepeated = String(fieldsOf(answer.data)['type']).endsWith(':badNonce');
      if (answer.status >= 400 && !isRepeated) throw toOrderError(answer);
      return answer;
    },
    (error: { code?: string; response?: AcmeResponse; config?: { url?: string } }) => {
      if (error.response !== undefined) throw toOrderError(error.response);
      const host = URL.parse(error.config?.url ?? '')?.host ?? 'the certificate authority';
      const isDistrusted = /CERT|SIGNATURE|ISSUER/.test(error.code ?? '');
      const what = isDistrusted
        ? 'has a certificate that this host does not trust'
        : 'is not responding';
      throw new OrderError(`${host} ${what}: ${reasonOf(error)}`);
    },
  );
}

interface AcmeResponse {
  readonly status: number;
  readonly data: unknown;
  readonly headers: Readonly<Record<string, unknown>>;
}

function toOrderError({ status, data, headers }: AcmeResponse): OrderError {
  const after = typeof headers['retry-after'] === 'string' ? headers['retry-after'] : '';
  const namedMs = /^\d+$/.test(after) ? Date.now() + Number(after) * 1_000 : Date.parse(after);
  const message = `the certificate authority reported: ${detailOf(data) || `HTTP status ${status}`}`;
  return new AuthorityError(message, Number.isNaN(namedMs) ? (status === 429 ? 0 : null) : namedMs);
}

function detailOf(problem: unknown): string {
  const { detail } = fieldsOf(problem);
  return typeof detail === 'string'
    ? detail.replaceAll(/[\s\p{Cc}]+/gu, ' ').slice(0, messageCharsMax)
    : '';
}
