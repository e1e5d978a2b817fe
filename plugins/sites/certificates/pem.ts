/** Parses and validates an uploaded or issued certificate, with its chain and key, before any load balancer uses it. */
import { X509Certificate, createHash, createPrivateKey, type KeyObject } from 'node:crypto';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';

export interface SiteCertificate {
  /** The certificate chain, leaf first, followed by the private key. Must be kept secret. */
  readonly pem: string;
  /** The SHA-256 hash of the complete chain, so it changes if a missing intermediate certificate is added. */
  readonly fingerprint: string;
  /** The domains and IP addresses that the certificate covers, in lowercase. */
  readonly names: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
  readonly issuer: string;
  /** Whether the intermediate certificates are missing: there is only a leaf, and it is not self-signed. */
  readonly lacksChain: boolean;
}

/** The largest PEM that a running HAProxy accepts. */
const pemCharsMax = 15_000;
const chainMax = 10;
const rsaBitsMin = 2_048;
const issuerCharsMax = 40;

/**
 * Parses PEM text that contains certificates and a key in any order, ignoring other text. If the text is invalid,
 * returns the reason instead.
 */
export function readCertificate(text: string): SiteCertificate | { readonly fault: string } {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z ]+)-----[^]*?-----END \1-----/g)];
  const of = (kind: RegExp): string[] =>
    blocks
      .filter(([, name = '']) => kind.test(name))
      .map(([block]) => block.replaceAll(/^[ \t]+|\r/gm, ''));
  const [keyText] = of(/PRIVATE KEY$/);
  const texts = [...new Set(of(/^CERTIFICATE$/))];
  if (texts.length === 0)
    return { fault: 'it contains no certificate (no BEGIN CERTIFICATE line)' };
  if (texts.length > chainMax) return { fault: `its chain has more than ${chainMax} certificates` };
  if (keyText === undefined)
    return { fault: 'it contains no private key (no BEGIN PRIVATE KEY line)' };
  if (keyText.includes('ENCRYPTED'))
    return {
      fault: 'its key is encrypted; remove the passphrase with `openssl pkey -in KEY -out PLAIN`',
    };
  try {
    const all = texts.map((one) => new X509Certificate(one));
    return withKey(createPrivateKey(keyText), all);
  } catch {
    return { fault: 'its key or one of its certificates is corrupt' };
  }
}

function withKey(
  key: KeyObject,
  all: readonly X509Certificate[],
): ReturnType<typeof readCertificate> {
  const leaf = all.find((one) => one.checkPrivateKey(key));
  if (leaf === undefined) return { fault: 'the key belongs to another certificate' };
  if (
    key.asymmetricKeyType === 'rsa' &&
    (key.asymmetricKeyDetails?.modulusLength ?? 0) < rsaBitsMin
  )
    return { fault: `its key has fewer than ${rsaBitsMin} bits` };
  const names = [
    ...(leaf.subjectAltName ?? '').matchAll(/(?:^|, )(?:DNS|IP Address):([\w.*-]+)(?=,|$)/g),
  ];
  if (names.length === 0) return { fault: 'it has no subjectAltName, which browsers require' };
  const chain = inOrder(leaf, all)
    .map((one) => one.toString())
    .join('');
  const pem = chain + key.export({ type: 'pkcs8', format: 'pem' }).toString();
  if (pem.length > pemCharsMax) return { fault: `it is longer than ${pemCharsMax} characters` };
  const by = /^O=(.*)$/m.exec(leaf.issuer) ?? /^CN=(.*)$/m.exec(leaf.issuer);
  return {
    pem,
    fingerprint: createHash('sha256').update(chain).digest('hex'),
    names: names.map(([, name = '']) => name.toLowerCase()),
    fromMs: leaf.validFromDate.getTime(),
    untilMs: leaf.validToDate.getTime(),
    issuer: (by?.[1] ?? '').slice(0, issuerCharsMax),
    lacksChain: all.length === 1 && leaf.issuer !== leaf.subject,
  };
}

/** Orders a chain so that each certificate is followed by its issuer. Unrelated certificates come last. */
function inOrder(
  leaf: X509Certificate,
  all: readonly X509Certificate[],
): readonly X509Certificate[] {
  const chain = [leaf];
  const left = (): X509Certificate[] => all.filter((one) => !chain.includes(one));
  for (const link of chain) {
    const signer = left().find((one) => link.issuer === one.subject);
    if (signer !== undefined) chain.push(signer);
  }
  return [...chain, ...left()];
}

/** Whether a browser would accept a certificate with these names for the domain. */
export function covers(names: readonly string[], domain: string): boolean {
  return (
    names.includes(domain) ||
    (!isAddressName(domain) && names.includes(domain.replace(/^[^.]+/, '*')))
  );
}
