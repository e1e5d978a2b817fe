import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../await.ts';

describe('eventually', () => {
  test('returns the first value that is there', async () => {
    let looks = 0;
    expect(
      await eventually(() => (++looks < 3 ? null : looks), { withinMs: 2000, everyMs: 1 }),
    ).toBe(3);
  });

  test('accepts assertions as "not yet"', async () => {
    let looks = 0;
    const check = (): true => {
      expect(++looks).toBeGreaterThan(2);
      return true;
    };
    expect(await eventually(check, { withinMs: 2000, everyMs: 1 })).toBe(true);
  });

  test('fails at the first TypeError', async () => {
    const rows: { isReady: boolean }[] = [];
    const check = (): boolean => {
      const [row] = rows.splice(0, 1, { isReady: true });
      return row!.isReady;
    };
    await expect(eventually(check, { withinMs: 2000 })).rejects.toThrow(TypeError);
  });

  test('accepts a network error of fetch as "not yet"', async () => {
    let requests = 0;
    const server = createServer((request, response) =>
      ++requests === 1 ? request.socket.destroy() : response.end(),
    );
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    await eventually(async () => (await fetch(url)).ok, { withinMs: 20_000 });
    expect(requests).toBe(2);
  });

  test('names what is still pending at the deadline', async () => {
    const never = eventually(
      () => {
        throw new Error('n3 still suspects n1');
      },
      { withinMs: 30, everyMs: 5, what: 'convergence' },
    );
    await expect(never).rejects.toThrow(
      'convergence not met within 30 ms; still pending: n3 still suspects n1',
    );
  });

  test('a check that never returns does not outlive the deadline', async () => {
    const never = eventually(() => new Promise<boolean>(() => undefined), { withinMs: 30 });
    await expect(never).rejects.toThrow('a look did not return');
  });
});

test('a machine that stands still brings no deadline nearer', async () => {
  let looks = 0;
  const status = (): boolean => {
    if (++looks > 1) return true;
    for (const startMs = performance.now(); performance.now() - startMs < 1_000;);
    return false;
  };
  expect(await eventually(status, { withinMs: 300 })).toBe(true);
});
