/**
 * X.509 certificates for the HTTPS API: the cluster's CA certificate and the host certificates that it issues.
 *
 * Keys use P-256 because browsers reject Ed25519. The self-signed CA certificate is the trust anchor for curl and
 * browsers. It is tied to the cluster by being included in the cluster's founding record, which is signed with the root
 * key. Name constraints limit a stolen CA key to `*.trellis.internal` and IP addresses.
 */
import { KeyObject, webcrypto, createPrivateKey } from 'node:crypto';
import { isIP } from 'node:net';
import { systemRandom } from '../base/random.ts';
import { hex } from '../../crdt/ids.ts';
import { base64 } from './text-forms.ts';

const dayMs = 86_400_000;
const caLifeMs = 20 * 365 * dayMs;
export const memberCertificateLifeMs = 90 * dayMs;
/** A certificate is renewed when its remaining lifetime falls below this value. */
export const renewBeforeMs = memberCertificateLifeMs / 3;
/** Certificates are backdated by a day, because the clocks of hosts without internet access may be behind. */
const backdateMs = dayMs;
const subjectNamesMax = 64;

export const clusterDomain = 'trellis.internal';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const oid = { nameConstraints: '2.5.29.30', serverAuth: '1.3.6.1.5.5.7.3.1' } as const;

export interface CertificateAuthority {
  /** The CA's private key in PKCS #8 PEM format. Must be kept secret. */
  readonly keyPem: string;
  readonly certificateDer: Uint8Array;
}

export interface Certificate {
  /** The private key in PKCS #8 PEM format. Must be kept secret. */
  readonly keyPem: string;
  readonly certPem: string;
}

/** Loads the X.509 library on demand. Certificates are rarely issued, and loading it eagerly would slow down startup. */
export async function loadX509(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  x509.cryptoProvider.set(webcrypto);
  return x509;
}

/**
 * Creates a CA certificate that is valid for 20 years. Its common name is `clusterName`, from which joining hosts
 * derive the TLS server name.
 */
export async function createCertificateAuthority(options: {
  readonly clusterName: string;
  readonly clusterId: string;
  readonly nowWallMs: number;
}): Promise<CertificateAuthority> {
  const x509 = await loadX509();
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: `CN=${options.clusterName}, O=Trellis ${options.clusterId}`,
    notBefore: new Date(options.nowWallMs - backdateMs),
    notAfter: new Date(options.nowWallMs + caLifeMs),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      new x509.ExtendedKeyUsageExtension([oid.serverAuth], false),
      new x509.Extension(oid.nameConstraints, true, nameConstraints()),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { keyPem: keyPemOf(keys.privateKey), certificateDer: new Uint8Array(certificate.rawData) };
}

/** Generates a key and issues a certificate for it that is valid for 90 days. The returned PEM contains the full chain. */
export async function issueCertificate(options: {
  readonly authority: CertificateAuthority;
  readonly dnsNames: readonly string[];
  readonly addresses: readonly string[];
  readonly nowWallMs: number;
}): Promise<Certificate> {
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(options.authority.certificateDer);
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const names = subjectNames(options.dnsNames, options.addresses);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: `CN=${options.dnsNames[0] ?? clusterDomain}`,
    issuer: issuer.subject,
    notBefore: new Date(options.nowWallMs - backdateMs),
    notAfter: new Date(
      Math.min(options.nowWallMs + memberCertificateLifeMs, issuer.notAfter.getTime()),
    ),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey: createPrivateKey(options.authority.keyPem).toCryptoKey(algorithm, false, ['sign']),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([oid.serverAuth], false),
      new x509.SubjectAlternativeNameExtension(names, false),
      await x509.AuthorityKeyIdentifierExtension.create(issuer),
    ],
  });
  const chain = `${certificate.toString('pem')}\n${issuer.toString('pem')}\n`;
  return { keyPem: keyPemOf(keys.privateKey), certPem: chain };
}

export function pemOf(der: Uint8Array): string {
  const lines = base64(der).match(/.{1,64}/g) ?? [];
  return `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`;
}

function subjectNames(
  dnsNames: readonly string[],
  addresses: readonly string[],
): { type: 'dns' | 'ip'; value: string }[] {
  const ips = [...new Set(addresses)].filter((address) => isIP(address) !== 0);
  return [
    ...[...new Set(dnsNames)].map((value) => ({ type: 'dns' as const, value })),
    ...ips.map((value) => ({ type: 'ip' as const, value })),
  ].slice(0, subjectNamesMax);
}

/** Generates a random 16-byte serial number that is positive and nonzero. */
function serialNumber(): string {
  const bytes = systemRandom.bytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return hex(bytes);
}

function keyPemOf(key: webcrypto.CryptoKey): string {
  return KeyObject.from(key).export({ format: 'pem', type: 'pkcs8' }) as string;
}

/**
 * Builds the name constraints extension (RFC 5280, section 4.2.1.10). It permits the cluster domain, its subdomains,
 * and all IPv4 and IPv6 addresses (address and mask all zero). Email addresses and URIs are effectively forbidden by
 * permitting them only for a nonexistent host.
 */
function nameConstraints(): Uint8Array {
  const text = (value: string): Buffer => Buffer.from(value, 'ascii');
  const permitted = [
    der(0x82, text(clusterDomain)),
    der(0x87, Buffer.alloc(8)),
    der(0x87, Buffer.alloc(32)),
    der(0x81, text('none.invalid')),
    der(0x86, text('none.invalid')),
  ].map((base) => der(0x30, base));
  return new Uint8Array(der(0x30, der(0xa0, Buffer.concat(permitted))));
}

function der(tag: number, content: Buffer): Buffer {
  const length = content.length < 0x80 ? [content.length] : [0x81, content.length];
  return Buffer.concat([Buffer.from([tag, ...length]), content]);
}
