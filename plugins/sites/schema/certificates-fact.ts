/** The status that a host publishes about its TLS certificates and its attempts to obtain them. It has no private keys. */
import { z } from 'zod';
import { isCertificateId } from './certificate-id.ts';
import { defineFact, type FactOf } from '../../../crdt/facts/topic.ts';
import {
  type Parsed,
  textOrEmpty,
  numberOrZero,
  listOf,
  optional,
  orNull,
} from '../../../crdt/shapes.ts';

/** The maximum number of certificates that one host reports, to keep its published status small. */
export const heldMax = 1_000;
export const attemptsMax = 100;
const namesMax = 100;

/** Clamped to the range that JavaScript dates support. */
const validTime = z.number().transform((ms) => Math.min(8.64e15, Math.max(0, ms)));
const timestamp = validTime.catch(0);
const account = z.object({ thumbprint: z.string(), sinceMs: numberOrZero });

const claim = z.object({
  id: z.string().refine(isCertificateId),
  /** The first 16 digits of the certificate's fingerprint. */
  print: z.string(),
  fromMs: timestamp,
  untilMs: timestamp,
  issuer: textOrEmpty,
  /** Identifies the ACME directory that the certificate was ordered from, or '' if it was uploaded. */
  origin: textOrEmpty,
  /** The domain names that an uploaded certificate covers. */
  names: optional(z.array(textOrEmpty).transform((all) => all.slice(0, namesMax))),
  /** The renewal time suggested by the certificate authority. Omitted if this host has received no suggestion. */
  renewMs: optional(validTime),
});

/** The latest unsuccessful attempt to obtain a certificate. */
const attempt = z.object({
  id: z.string().refine(isCertificateId),
  /**
   * The outcome of the attempt. `waiting`: the domain does not point to the cluster yet. `blocked`: this host could not
   * get the lease that allows it to order certificates. `limited`: the certificate authority asked to retry later.
   */
  state: z.enum(['waiting', 'blocked', 'failed', 'limited']).catch('failed'),
  /** Why the attempt failed, using the certificate authority's message if there is one. */
  reason: textOrEmpty,
  /** The number of consecutive failures. */
  failures: numberOrZero,
  sinceMs: timestamp,
  atMs: timestamp,
  nextMs: timestamp,
  /** The fingerprint (`print`) of the certificate that was to be replaced, or '' if there was none. */
  after: textOrEmpty,
  /** Identifies the ACME directory that the order was sent to. */
  origin: textOrEmpty,
  /** Identifies the settings, other than the ACME directory, with which the certificate was ordered. */
  terms: textOrEmpty,
});

export const orderAttempts = listOf(attempt, attemptsMax);

export const certificatesTopic = defineFact(
  'certificates',
  z.object({
    v: z.literal(1).catch(1),
    /** An identifier for the host's set of certificates. Its load balancer reports the same value once it has loaded them. */
    stamp: textOrEmpty,
    /** The host's ACME account, or null if it has no account key. */
    account: orNull(account),
    held: z.custom(Array.isArray).pipe(listOf(claim, heldMax)),
    tries: orderAttempts,
  }),
);

export type CertificatesFact = FactOf<typeof certificatesTopic>;
export type AccountClaim = Parsed<typeof account>;
export type Claim = Parsed<typeof claim>;
export type OrderAttempt = Parsed<typeof attempt>;
