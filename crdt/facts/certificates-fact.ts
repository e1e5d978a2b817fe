/** The one reader of topic 'certificates': which certificates a host holds, and how its orders went. No key is in it. */
import { isCertificateId } from '../sites/certificate-id.ts';
import { fieldsOf, numberOr, textOr, wordOr } from './fact-fields.ts';

export const certificatesTopic = 'certificates';
/** Of one host: with more, its fact would be too large. */
export const heldMax = 1_000;
export const triesMax = 100;
const namesMax = 100;

export interface CertificatesFact {
  readonly v: 1;
  /** Names all that the host holds; its balancer says the same once that is in force. */
  readonly stamp: string;
  /** Null: it has no key of an account. */
  readonly account: AccountClaim | null;
  readonly held: readonly Claim[];
  readonly tries: readonly Try[];
}

export interface AccountClaim {
  readonly thumbprint: string;
  readonly sinceMs: number;
}

export interface Claim {
  readonly id: string;
  /** The first 16 digits of its fingerprint. */
  readonly print: string;
  readonly fromMs: number;
  readonly untilMs: number;
  readonly issuer: string;
  /** Names the directory that it was ordered from; '': it was uploaded. */
  readonly origin: string;
  /** Of an uploaded one: what it is for. */
  readonly names?: readonly string[];
  /** When the authority suggests to renew it. Absent: it has not said, or not to this host. */
  readonly renewMs?: number;
}

/** The last attempt at one certificate, as long as it has come to nothing. */
export interface Try {
  readonly id: string;
  /** `waiting`: the name does not lead here. `blocked`: this host got no lease. `limited`: the authority has named a time. */
  readonly state: 'waiting' | 'blocked' | 'failed' | 'limited';
  /** In the words of the authority, where it has spoken. */
  readonly reason: string;
  /** Refusals in a row. */
  readonly failures: number;
  readonly sinceMs: number;
  readonly atMs: number;
  readonly nextMs: number;
  /** `print` of the certificate that was to be replaced; '': there was none. */
  readonly after: string;
  /** As of a claim. */
  readonly origin: string;
  /** Names the other settings that it was made with. */
  readonly terms: string;
}

/** Null: as if it had not been said. */
export function readCertificatesFact(value: unknown): CertificatesFact | null {
  const { stamp, account, held, tries } = fieldsOf(value);
  if (!Array.isArray(held)) return null;
  const { thumbprint, sinceMs } = fieldsOf(account);
  return {
    v: 1,
    stamp: textOr(stamp),
    account: typeof thumbprint === 'string' ? { thumbprint, sinceMs: numberOr(sinceMs) } : null,
    held: held.slice(0, heldMax).flatMap(readClaim),
    tries: readTries(tries),
  };
}

/** Dates end there. */
function momentOf(value: unknown): number {
  return Math.min(8.64e15, Math.max(0, numberOr(value)));
}

function readClaim(value: unknown): readonly Claim[] {
  const { id, print, fromMs, untilMs, issuer, origin, names, renewMs } = fieldsOf(value);
  if (!isCertificateId(id) || typeof print !== 'string') return [];
  return [
    {
      id,
      print,
      fromMs: momentOf(fromMs),
      untilMs: momentOf(untilMs),
      issuer: textOr(issuer),
      origin: textOr(origin),
      ...(Array.isArray(names)
        ? { names: names.slice(0, namesMax).map((one) => textOr(one)) }
        : {}),
      ...(typeof renewMs === 'number' ? { renewMs: momentOf(renewMs) } : {}),
    },
  ];
}

export function readTries(value: unknown): readonly Try[] {
  return (Array.isArray(value) ? value.slice(0, triesMax) : []).flatMap((one: unknown) => {
    const said = fieldsOf(one);
    if (!isCertificateId(said['id'])) return [];
    return [
      {
        id: said['id'],
        state: wordOr(said['state'], ['waiting', 'blocked', 'failed', 'limited'], 'failed'),
        reason: textOr(said['reason']),
        failures: numberOr(said['failures']),
        sinceMs: momentOf(said['sinceMs']),
        atMs: momentOf(said['atMs']),
        nextMs: momentOf(said['nextMs']),
        after: textOr(said['after']),
        origin: textOr(said['origin']),
        terms: textOr(said['terms']),
      },
    ];
  });
}
