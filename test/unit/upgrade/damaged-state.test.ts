/** Tests what the plugins that maintain a host do with their state files. */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseAs } from '../../../crdt/shapes.ts';
import { accountsState } from '../../../plugins/accounts/host/plugin.ts';
import { resultsState } from '../../../plugins/checks/agent/agent.ts';
import { updateState } from '../../../plugins/metal/systems/updater.ts';
import { VaultFiles } from '../../../plugins/secrets/vault/vault-files.ts';
import { readState } from '../../../plugins/shared/state.ts';
import { stepState } from '../../../plugins/upgrade/agent/agent.ts';
import { damages } from '../tasks/damages.ts';

function newPlace() {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-state-'));
  onTestFinished(() => dir.remove());
  const reported: string[] = [];
  return { stateDir: dir.path, reported, reportDamage: (file: string) => void reported.push(file) };
}

test.each(damages)('state that is %s is reported', (_, damage) => {
  for (const state of [accountsState, resultsState, stepState]) {
    const place = newPlace();
    damage(join(place.stateDir, state.name));
    expect(readState<unknown>(state, place)).toEqual(state.empty);
    expect(place.reported).toHaveLength(1);
  }
});

test.each(damages)('a vault index that is %s is reported', (_, damage) => {
  const place = newPlace();
  writeFileSync(join(place.stateDir, 'a.age'), '');
  damage(join(place.stateDir, 'a.json'));
  expect(new VaultFiles(place, () => []).versions().size).toBe(0);
  expect(place.reported).toHaveLength(1);
});

test.each(damages)('a system update whose state is %s does not start over', (_, damage) => {
  const place = newPlace();
  damage(join(place.stateDir, updateState.name));
  expect(() => readState(updateState, place)).toThrow(
    expect.objectContaining({ code: 'STATE_DAMAGED' }),
  );
});

test('the files of earlier releases are not taken for damaged', () => {
  const baseline = { aliveHosts: 2, faults: [], hasQuorum: true, canFence: true };
  const step = { request: 'r', atMs: 1, content: 'c', state: 'done', details: '' };
  const trial = { slot: 'b', fromBoot: 'x', baseline: { ...baseline, failedChecks: [] } };
  for (const [{ shape }, stored] of [
    [stepState, { step }],
    [stepState, { step: { ...step, state: 'switching' }, baseline }],
    [updateState, { step: { updateMs: 1, state: 'trial', details: '' }, trial }],
    [resultsState, { results: { a: { state: 'ok' }, b: { accepted: 'a'.repeat(64) } } }],
    [accountsState, { isUsed: true, loaded: [], enabled: ['a'], ownFiles: [['a', '/keys']] }],
  ] as const)
    expect(parseAs(shape, stored)).toMatchObject(stored);
});
