import { expect, test } from 'vitest';
import { defaultConfig } from '../../daemon/base/config.ts';
import { scaledTimeouts } from '../../daemon/member/timeouts.ts';

test('the timeout factor slows down failure detection, handshakes and transfers, but not logins', () => {
  expect(scaledTimeouts('').config).toEqual(defaultConfig);
  expect(scaledTimeouts(' 4\r')).toMatchObject({
    config: { suspicionTimeoutMsMin: 8_000, sessionMaxMs: defaultConfig.sessionMaxMs },
    engine: { pingTimeoutMs: 16_000 },
    limits: { handshakeMsMax: 20_000, streamStepMs: 40_000, blobChunkMs: 60_000 },
  });
});

test('the timeout factor makes a large cluster handle changes in larger batches', () => {
  expect(scaledTimeouts('10').config).toMatchObject({ relayIntervalMs: 500, batchMsPerHost: 10 });
});

test.each(['0', '11', '1.5', 'slow'])('the timeout factor %s is refused', (text) => {
  expect(() => scaledTimeouts(text)).toThrow('from 1 to 10');
});
