/** The parts of `node:crypto` that are random or slow. Certificates are the plain text that `certificates.ts` issues. */
import * as real from 'node:crypto';
import { current, currentOrNull } from '../kernel.ts';

export function randomBytes(count: number): Buffer {
  const process = currentOrNull();
  return process === null ? Buffer.alloc(count) : Buffer.from(process.kernel.random.bytes(count));
}

export function randomInt(max: number): number {
  return current().kernel.random.index(max);
}

export function randomUUID(): string {
  return randomBytes(16)
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

export function argon2(
  _algorithm: string,
  { message, nonce }: { readonly message: Uint8Array; readonly nonce: Uint8Array },
  done: (error: null, key: Buffer) => void,
): void {
  done(null, real.hash('sha256', Buffer.concat([message, nonce]), 'buffer'));
}

export function createPrivateKey(key: string | Buffer | real.PrivateKeyInput): unknown {
  return typeof key === 'string' || Buffer.isBuffer(key) ? key : real.createPrivateKey(key);
}

export class X509Certificate {
  readonly raw: Buffer;
  readonly subject: string;
  readonly fingerprint256 = 'simulated';
  readonly validFromDate = new Date(0);
  readonly validToDate = new Date('2100-01-01');

  constructor(certificate: string | Uint8Array) {
    this.raw =
      typeof certificate === 'string'
        ? Buffer.from(certificate.split('-----')[2] ?? '', 'base64')
        : Buffer.from(certificate);
    this.subject = this.raw.toString();
  }

  readonly verify = (): boolean => true;
  readonly checkPrivateKey = (): boolean => true;
  readonly checkHost = (name: string): string => name;
  readonly checkIP = (address: string): string => address;
}
