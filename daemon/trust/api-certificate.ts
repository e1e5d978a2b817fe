/**
 * Manages this host's certificate for the HTTPS API. The certificate is stored in the state directory, and is renewed
 * when a third of its lifetime remains or when the host's names or addresses change. A restart that finds a valid
 * certificate neither issues a new one nor loads the X.509 library.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Clock, Log } from '../base/ports.ts';
import { clusterDomain, issueCertificate, renewBeforeMs } from './certificates.ts';
import type { Certificate, CertificateAuthority } from './certificates.ts';
import { writeSecretFile } from './secret-file.ts';
import { readIfExists } from '../store/durable.ts';
import { Timers } from '../../plugins/timers.ts';

/**
 * How often to check whether the certificate needs renewal. Address changes are reported separately, by calling
 * `refresh`.
 */
const checkIntervalMs = 3_600_000;
const loopback = ['127.0.0.1', '::1'] as const;

export interface ApiCertificateOptions {
  /** The directory that contains `api.pem` and `api.key`. */
  readonly dir: string;
  readonly authority: CertificateAuthority;
  readonly clusterName: string;
  readonly hostName: () => string;
  /** Returns the addresses at which this host can be reached. Loopback addresses are added automatically. */
  readonly addresses: () => readonly string[];
  readonly clock: Clock;
  readonly log: Log;
  /** Called after a renewal, so that the listening servers can switch to the new certificate. */
  readonly onRenewed: (certificate: Certificate) => void;
}

export class ApiCertificate {
  readonly #options: ApiCertificateOptions;
  #current: Certificate | null = null;
  #stopChecking = (): void => {};
  #work: Promise<Certificate> | null = null;

  constructor(options: ApiCertificateOptions) {
    this.#options = options;
  }

  /** Returns the active certificate, and keeps renewing it until `stop` is called. */
  async start(): Promise<Certificate> {
    this.#current = this.#load();
    const certificate = await this.refresh();
    const { clock, log } = this.#options;
    this.#stopChecking = new Timers(clock).every(checkIntervalMs, () => {
      this.refresh().catch((error: unknown) =>
        log.error('api.certificate-failed', { reason: reasonOf(error) }),
      );
    });
    return certificate;
  }

  /**
   * Renews the certificate if necessary. Call this whenever the host's name or addresses may have changed. Concurrent
   * calls share one renewal.
   */
  async refresh(): Promise<Certificate> {
    if (this.#current !== null && !this.#isDue(this.#current)) return this.#current;
    this.#work ??= this.#renew().finally(() => (this.#work = null));
    return this.#work;
  }

  /**
   * The certificate's SHA-256 fingerprint in the format that browsers show ('AB:CD:…'), or '' if there is no
   * certificate yet.
   */
  fingerprint(): string {
    return this.#current === null ? '' : new X509Certificate(this.#current.certPem).fingerprint256;
  }

  stop(): void {
    this.#stopChecking();
  }

  async #renew(): Promise<Certificate> {
    const { authority, clock, dir, log } = this.#options;
    const certificate = await issueCertificate({
      authority,
      dnsNames: this.#dnsNames(),
      addresses: this.#addresses(),
      nowWallMs: clock.wallMs(),
    });
    // Write the key first. A crash between the two writes leaves a key that does not match the old certificate, which
    // `#load` detects.
    writeSecretFile(join(dir, 'api.key'), certificate.keyPem);
    writeSecretFile(join(dir, 'api.pem'), certificate.certPem);
    const isFirst = this.#current === null;
    this.#current = certificate;
    log.info('api.certificate', { names: this.#dnsNames(), addresses: this.#addresses() });
    if (!isFirst) this.#options.onRenewed(certificate);
    return certificate;
  }

  /**
   * Loads the stored certificate. Returns null if it is missing, does not match its key, or was not issued by this
   * cluster's certificate authority.
   */
  #load(): Certificate | null {
    const { dir, authority, log } = this.#options;
    const keyPem = readIfExists(join(dir, 'api.key'))?.toString();
    const certPem = readIfExists(join(dir, 'api.pem'))?.toString();
    if (keyPem === undefined || certPem === undefined) return null;
    try {
      const leaf = new X509Certificate(certPem);
      const issuer = new X509Certificate(authority.certificateDer);
      const isOurs = leaf.verify(issuer.publicKey) && isChainOf(certPem, issuer);
      if (isOurs && leaf.checkPrivateKey(createPrivateKey(keyPem))) return { keyPem, certPem };
    } catch (error) {
      log.warn('api.certificate-unreadable', { reason: reasonOf(error) });
    }
    return null;
  }

  #isDue({ certPem }: Certificate): boolean {
    const leaf = new X509Certificate(certPem);
    const nowMs = this.#options.clock.wallMs();
    if (leaf.validToDate.getTime() - nowMs < renewBeforeMs || leaf.validFromDate.getTime() > nowMs)
      return true;
    const isNamed = this.#dnsNames().every((name) => leaf.checkHost(name) !== undefined);
    return !isNamed || !this.#addresses().every((address) => leaf.checkIP(address) !== undefined);
  }

  #dnsNames(): readonly string[] {
    const { clusterName, hostName } = this.#options;
    return [`${hostName()}.${clusterDomain}`, `${clusterName}.${clusterDomain}`];
  }

  #addresses(): readonly string[] {
    const own = this.#options.addresses().filter((address) => isIP(address) !== 0);
    return [...new Set([...own.slice(0, 32), ...loopback])];
  }
}

/**
 * Checks that the second certificate in the PEM chain is the cluster's CA certificate. Node.js parses only the first
 * one, so a corrupt second one would go unnoticed and crash the server.
 */
function isChainOf(certPem: string, issuer: X509Certificate): boolean {
  const [, second, ...others] = certPem.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? [];
  if (second === undefined || others.length > 0) return false;
  return new X509Certificate(second).fingerprint256 === issuer.fingerprint256;
}
