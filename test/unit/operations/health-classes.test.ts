import { expect, test } from 'vitest';
import { serviceStatusText, workCounts } from '../../../daemon/map/status-text.ts';
import type { KnownService } from '../../../daemon/map/input.ts';
import { statusReport } from '../../../daemon/commands/views/monitoring.ts';
import { runText, totalsText, workClass } from '../../../daemon/answers/health-classes.ts';

const conditions = ['running', 'stopped', 'done', 'stopping', 'starting', 'failing', 'unheard-of'];

test('counts stopped services separately from healthy and failing ones, on the map and in `status`', () => {
  const totals = '2 healthy, 2 updating, 1 stopped, 2 failing';
  expect(totalsText(conditions.map(workClass))).toBe(totals);
  const services = conditions.map((condition) => ({ condition, hostsMax: 1 }) as KnownService);
  expect(workCounts(services.slice(0, 6))).toBe('2 healthy, 2 updating, 1 stopped, 1 failing');
  const style = { good: String, bad: String, warn: String, dim: String, bold: String };
  const data = { hosts: [{ state: 'ready' }], services, conflicts: 0, differences: [], ok: true };
  const text = statusReport(data as never, { style, params: {} } as never);
  expect(text).toContain(`; 7 services: ${totals}; `);
});

test('shows no desired count for a service that is stopping', () => {
  const stopping = { condition: 'stopping', running: 1, desired: 0 } as const;
  expect(runText(stopping)).toBe('is being stopped');
  expect(serviceStatusText(stopping as KnownService)).toBe('is being stopped');
  expect(runText({ condition: 'failing', running: 1, desired: 2 })).toBe('1 of 2 running');
});
