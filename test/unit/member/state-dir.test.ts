import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { createLog } from '../../../daemon/base/logger.ts';
import { StateDir } from '../../../daemon/member/state-dir.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

const paths: string[] = [];
afterEach(() => paths.splice(0).forEach((path) => rmSync(path, { recursive: true, force: true })));

function open(): { readonly path: string; readonly state: StateDir } {
  const path = mkdtempSync(join(tmpdir(), 'trellis-state-'));
  paths.push(path);
  const clock = new ManualClock();
  const log = createLog({ level: 'error' });
  return {
    path,
    state: new StateDir({ path, clock, random: systemRandom, log, onAuditHead: () => {} }),
  };
}

test('stored records can be read after the state directory is reopened', async () => {
  const { state } = open();
  const record = new Uint8Array([1, 2, 3]);
  await state.keepRecords([record]);
  const before = state.store;
  await state.reopen();
  expect(state.store).not.toBe(before);
  expect(state.store.storage.readLog('roster')).toEqual({ records: [record], damage: null });
  await state.close();
});

test('a host gets a new identity after leaving, but keeps it after a failed join', async () => {
  const { path, state } = open();
  const { hostId } = state.store.identity;
  for (const name of ['cluster.json', 'issuing.key', 'api.pem'])
    writeFileSync(join(path, name), 'x');
  state.endMembership();
  expect(existsSync(join(path, 'cluster.json'))).toBe(false);
  await state.wipe({ keepsIdentity: true });
  expect(readdirSync(path)).not.toEqual(expect.arrayContaining(['issuing.key']));
  expect(readdirSync(path)).not.toEqual(expect.arrayContaining(['api.pem']));
  expect(state.store.identity.hostId).toBe(hostId);
  await state.wipe({ keepsIdentity: false });
  expect(state.store.identity.hostId).not.toBe(hostId);
  await state.close();
});
