/** Finds every `defineState` in the source, and damages its file. */
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  writeFileSync,
} from 'node:fs';
import { registerHooks } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { readState, type StateDefinition } from '../../../daemon/system/state.ts';

/** Add a state here only if nothing is lost with it. Any state in neither list must be reported. */
const recomputed = new Set([
  'plugins/block/volume-user.ts volumeState',
  'plugins/clones/contacts.ts contactsState',
  'plugins/cluster-backup/daily.ts statusState',
  'plugins/docker/containers/intended-stops.ts stopsState',
  'plugins/docker/images/local-images.ts unusedState',
  'plugins/docker/images/registry.ts registryState',
  'plugins/docker/network/network.ts addressesState',
  'plugins/docker/rollout/trial-records.ts trialsState',
  'plugins/docker/status/run-history.ts historyState',
  'plugins/docker/volumes/volume-data.ts contentsState',
  'plugins/logs/collect/boot.ts bootState',
  'plugins/network/agent.ts peersState',
  'plugins/registry/uploads.ts digestsState',
  'plugins/sites/certificates/store.ts triesState',
  'plugins/tasks/runner.ts loggedState',
  'plugins/updates/schedule.ts checkState',
  'plugins/upgrade/agent/installation.ts manifestState',
]);
/** Add a state here only if every timer and constructor that reads it handles the error. */
const refused = new Set([
  'plugins/block/pool-files.ts copyState',
  'plugins/docker/containers/start-order.ts finishedState',
  'plugins/docker/rollout/pre-rollout.ts commandsState',
  'plugins/docker/status/job-results.ts resultsState',
  'plugins/docker/volumes/mounted-files.ts loadedState',
  'plugins/metal/systems/updater.ts updateState',
  'plugins/tasks/process.ts taskState',
]);

const root = join(import.meta.dirname, '../../..');
/** A call that is not assigned to a top-level constant has no name, and fails its test. */
const states = globSync('{daemon,plugins,crdt,bootstrap}/**/*.ts', { cwd: root }).flatMap((file) =>
  [
    ...readFileSync(join(root, file), 'utf8').matchAll(
      /(?:const (\w+) = )?(?<!function )\bdefineState[(<]/g,
    ),
  ].map(([, name]) => `${file} ${name}`),
);

// Most definitions are private, so a copy of the module exports them. The copy must not define its facts again.
const hooks = registerHooks({
  load(url, context, next) {
    const [loaded, name] = [next(url, context), new URL(url).searchParams.get('state')];
    if (name === null) return loaded;
    const source = readFileSync(new URL(url), 'utf8').replaceAll('defineFact(', 'String(');
    return { ...loaded, source: `${source}\nexport { ${name} as tested };` };
  },
});
afterAll(() => hooks.deregister());

function outcomeOf(state: StateDefinition<unknown>, content: string | null): unknown {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-state-'));
  const path = join(dir.path, state.name);
  if (content === null) mkdirSync(path);
  else writeFileSync(path, content);
  const reported: string[] = [];
  try {
    const value = readState(state, {
      stateDir: dir.path,
      reportDamage: (copy) => void reported.push(copy),
    });
    return { value, isReported: reported.some(existsSync) };
  } catch (error) {
    return { code: (error as NodeJS.ErrnoException).code, isKept: existsSync(path) };
  }
}

test('every listed state is found', () => {
  expect([...recomputed.union(refused).difference(new Set(states))]).toEqual([]);
});

test.each(states)('%s is recomputed, reported or refused', async (id) => {
  const url = join(root, id.replace(' ', '?state='));
  const { tested: state } = (await import(url)) as { tested: StateDefinition<unknown> };
  const text = JSON.stringify(state.empty);
  const expected = refused.has(id)
    ? { code: 'STATE_DAMAGED', isKept: true }
    : { value: state.empty, isReported: !recomputed.has(id) };
  for (const [kind, content] of Object.entries({
    empty: '',
    truncated: text.slice(0, -1),
    corrupt: `\0${text.slice(1)}`,
    unreadable: null,
    'a wrong object': '{"other":[true]}',
    'a wrong list': '[true]',
    'a wrong type': 'true',
  }))
    expect.soft({ [kind]: outcomeOf(state, content) }).toEqual({ [kind]: expected });
});
