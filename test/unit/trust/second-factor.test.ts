import { beforeEach, expect, test } from 'vitest';
import type { OperatorRecord } from '../../../crdt/records.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import type { ClusterError } from '../../../daemon/base/errors.ts';
import {
  CodeVerifier,
  recoveryCodes,
  totpCode,
  totpSecret,
} from '../../../daemon/trust/second-factor.ts';

const seed = new Uint8Array(32).fill(7);
const record = { name: 'ada', totp: { salt: 'a', used: [1] } } as OperatorRecord;
const recovery = recoveryCodes(seed, 'a');
let nowMs: number;
let verifier: CodeVerifier;

beforeEach(() => {
  nowMs = 1e12;
  verifier = new CodeVerifier({ ...systemClock, wallMs: () => nowMs, monotonicMs: () => nowMs });
});

const codeIn = (seconds: number) => totpCode(totpSecret(seed, 'a'), nowMs + seconds * 1_000);

function attempt(code: string | undefined): string {
  try {
    verifier.verify(record, seed, code);
    return 'ok';
  } catch (error) {
    return (error as ClusterError).code;
  }
}

test('computes the codes of RFC 6238', () => {
  const codes = [59, 1_111_111_109, 1_234_567_890, 20_000_000_000].map((seconds) =>
    totpCode(Buffer.from('12345678901234567890'), seconds * 1_000),
  );
  expect(codes).toEqual(['287082', '081804', '005924', '353130']);
});

test('accepts a code once, within one step, and as an app displays it', () => {
  expect([undefined, ''].map(attempt)).toEqual(['TOTP_REQUIRED', 'TOTP_REQUIRED']);
  expect(new Set([codeIn(-60), codeIn(60), ' ', '?'].map(attempt))).toEqual(
    new Set(['TOTP_REFUSED']),
  );
  const spaced = `${codeIn(0).slice(0, 3)}\u00a0${codeIn(0).slice(3)}\r\n`;
  expect([codeIn(-30), spaced, codeIn(0), codeIn(30)].map(attempt)).toEqual([
    'ok',
    'ok',
    'TOTP_REFUSED',
    'ok',
  ]);
});

test('accepts each recovery code once, and none of an earlier setup', () => {
  expect(attempt(recovery[0]!.toUpperCase())).toBe('ok');
  expect(new Set([recovery[0], recovery[1], recoveryCodes(seed, 'b')[2]].map(attempt))).toEqual(
    new Set(['TOTP_REFUSED']),
  );
});

test('allows one guess in ten minutes after ten wrong codes, and still takes a recovery code', () => {
  for (let guess = 0; guess < 10; guess++) attempt('000000');
  expect([codeIn(0), recovery[2]].map(attempt)).toEqual(['LOGIN_THROTTLED', 'ok']);
  nowMs += 601_000;
  expect(attempt(codeIn(0))).toBe('ok');
});
