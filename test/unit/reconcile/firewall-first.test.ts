import { describe, expect, test } from 'vitest';
import type { DesiredView, RunningPlugin } from '../../../plugins/api.ts';
import { ManualClock } from './manual-clock.ts';
import { FirewallFirst } from '../../../plugins/firewall/firewall-first.ts';
import { Timers } from '../../../plugins/timers.ts';

const { signal } = new AbortController();
const viewOf = (rule: object, policy = 'own'): DesiredView =>
  ({
    firewall: { policy, rules: [{ kind: 'site', protocol: 'tcp', ...rule }] },
  }) as unknown as DesiredView;
const closed = viewOf({ port: 5432, from: { group: 0, networks: ['192.0.2.0/24'] } });

function host(hasFirewall = true) {
  const clock = new ManualClock();
  const done: string[] = [];
  const plugin = (name: string) =>
    ({
      reconcile: async () => (done.push(name), { changes: [], failures: [] }),
    }) as unknown as RunningPlugin;
  const first = new FirewallFirst(new Timers(clock), () => done.push('again'));
  const balancer = first.opener(plugin('balancer'), ['site']);
  const firewall = hasFirewall ? first.firewall(plugin('firewall')) : plugin('none');
  return { clock, done, balancer, firewall };
}

describe('a plugin that opens a port with `allow`', () => {
  test('runs after the firewall', async () => {
    const { done, balancer, firewall } = host();
    expect((await balancer.reconcile(closed, signal)).pending).toEqual([
      'waiting for the firewall',
    ]);
    await firewall.reconcile({ ...closed, isEarly: true }, signal);
    await balancer.reconcile(closed, signal);
    await firewall.reconcile(closed, signal);
    await balancer.reconcile(closed, signal);
    expect(done).toEqual(['firewall', 'firewall', 'again', 'balancer']);
  });

  test('proceeds after ten seconds if the firewall hangs', async () => {
    const { clock, done, balancer } = host();
    await balancer.reconcile(closed, signal);
    await clock.advance(10_000);
    await balancer.reconcile(closed, signal);
    expect(done).toEqual(['again', 'balancer']);
  });

  test('does not wait if the firewall restricts none of its ports', async () => {
    const cases = [
      [host(), viewOf({ port: 80 })],
      [host(), viewOf({ port: 5432, from: {} }, 'off')],
      [host(), viewOf({ kind: 'number', port: 20_001, from: {} })],
      [host(false), closed],
    ] as const;
    for (const [{ done, balancer }, view] of cases) {
      await balancer.reconcile(view, signal);
      expect(done).toEqual(['balancer']);
    }
  });
});
