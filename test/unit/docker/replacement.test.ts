/**
 * Tests container replacement: when two containers may run side by side, how their addresses are assigned, and when a
 * new one passes its trial.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterId, HostId, ObjectId } from '../../../crdt/ids.ts';
import type { DesiredInstance, PluginContext, Replacement } from '../../../plugins/api.ts';
import { DeployedFiles } from '../../../plugins/docker/volumes/deployed-files.ts';
import { ContainerSpecs, servesText } from '../../../plugins/docker/containers/container-specs.ts';
import { type Difference, type Observed, diff } from '../../../plugins/docker/containers/diff.ts';
import { containerNameOf, label } from '../../../plugins/docker/labels.ts';
import {
  AddressKeys,
  nextNameOf,
  oldNameOf,
} from '../../../plugins/docker/network/address-keys.ts';
import type { ReadinessCheck } from '../../../plugins/docker/rollout/container-readiness.ts';
import { findsClient } from '../../../plugins/docker/status/tcp-list.ts';
import { Trial } from '../../../plugins/docker/rollout/trial.ts';
import { TrialRecords } from '../../../plugins/docker/rollout/trial-records.ts';

const self = { clusterId: 'c'.repeat(32) as ClusterId, hostId: 'a'.repeat(32) as HostId };
const name = containerNameOf(self, 'web-0');
const newFirst: Replacement = {
  mayBegin: true,
  isNewFirst: true,
  healthTimeoutMs: 10_000,
  watchMs: 1_000,
  drainMs: 5_000,
};

const web = (changes: Partial<DesiredInstance> = {}): DesiredInstance => ({
  service: 'web',
  serviceId: '00' as ObjectId,
  slot: '0',
  instance: 'web-0',
  containerName: name,
  image: 'i',
  clusterImage: null,
  command: [],
  env: {},
  ports: [],
  resources: {},
  dependsOn: [],
  stopGraceMs: 1,
  isEnabled: true,
  restart: 'unless-stopped',
  replacement: newFirst,
  spec: 's2',
  revision: 'r2',
  ...changes,
});

function container(called: string, changes: Partial<Observed> = {}, spec = 's1'): Observed {
  return {
    id: `id-${called}`,
    names: [called],
    state: 'running',
    isAddressed: true,
    volumes: [],
    writes: [],
    ...changes,
    labels: {
      [label.cluster]: self.clusterId,
      [label.host]: self.hostId,
      [label.service]: 'web',
      [label.instance]: 'web-0',
      [label.spec]: spec,
      [label.bind]: 'b',
      ...changes.labels,
    },
  };
}

describe('an outdated container', () => {
  const computeDiff = (
    instance: DesiredInstance,
    containers: readonly Observed[],
    more: {
      isRefused?: true;
      isBroken?: true;
      bind?: string;
      others?: readonly DesiredInstance[];
    } = {},
  ): Difference => {
    const { others = [], bind = 'b', ...rest } = more;
    const wanted = [{ instance, bind, ...rest }, ...others.map((one) => ({ instance: one, bind }))];
    return diff({ self, wanted, keep: new Set(), containers });
  };
  const kinds = ({ actions }: Difference): string[] => actions.map(({ kind }) => kind);

  test('waits for its rollout step while it is running, and is replaced immediately otherwise', () => {
    const waits = web({ replacement: { ...newFirst, mayBegin: false } });
    const { actions, waiting } = computeDiff(waits, [container(name)]);
    expect(actions).toEqual([]);
    expect(waiting.map(({ instance }) => instance.instance)).toEqual(['web-0']);
    for (const state of ['exited', 'created', 'dead', 'paused'])
      expect(kinds(computeDiff(waits, [container(name, { state })]))).toEqual(['recreate']);
    expect(kinds(computeDiff(waits, []))).toEqual(['create']);
  });

  test('is not replaced with a revision that has already failed', () => {
    const { actions, waiting } = computeDiff(web(), [container(name)], { isRefused: true });
    expect([actions, waiting.length]).toEqual([[], 1]);
  });

  test('is replaced without a rollout step if it is a failed replacement itself', () => {
    const previous = web({ replacement: { ...newFirst, mayBegin: false } });
    expect(kinds(computeDiff(previous, [container(name)], { isBroken: true }))).toEqual([
      'recreate',
    ]);
  });

  test('is replaced start-first unless both containers would need the same resource', () => {
    expect(kinds(computeDiff(web(), [container(name)]))).toEqual(['replace']);
    const alone: [Partial<DesiredInstance>, Partial<Observed>?][] = [
      [{ replacement: { ...newFirst, isNewFirst: false } }],
      [{ settings: { networkMode: 'host' } }],
      [{ settings: { networkMode: 'with:vpn' } }],
      [{ settings: { addresses: { net: '10.0.0.9' } } }],
      [{ mounts: [{ source: '/d', target: '/d', isReadOnly: false }] }, { writes: ['/d/x'] }],
      [{}, { volumes: [{ name: 'v', path: '/v' }] }],
      // The engine published this port before Trellis rules could forward it.
      [{}, { labels: { [label.bind]: 'b 0.0.0.0:80>80/tcp' } }],
    ];
    for (const [changes, old] of alone)
      expect(kinds(computeDiff(web(changes), [container(name, old)]))).toEqual(['recreate']);
    expect(kinds(computeDiff(web(), [container(name)], { bind: 'b 0.0.0.0:80>80/tcp' }))).toEqual([
      'recreate',
    ]);
    const others = [
      web({
        instance: 'side-0',
        service: 'side',
        containerName: 'side',
        settings: { networkMode: 'with:web' },
      }),
    ];
    expect(kinds(computeDiff(web(), [container(name)], { others }))).toContain('recreate');
  });

  test('is recreated immediately if it has no replacement settings', () => {
    const { replacement: _, ...plain } = web();
    expect(kinds(computeDiff(plain, [container(name)]))).toEqual(['recreate']);
  });

  test('has its unneeded `.next` container removed, or renamed if no other container has the name', () => {
    const next = container(nextNameOf(name), {}, 's2');
    expect(kinds(computeDiff(web(), [container(name), next]))).toEqual(['replace']);
    const fits = container(name, {}, 's2');
    expect(computeDiff(web(), [fits, next]).actions).toMatchObject([
      { kind: 'remove', container: next },
    ]);
    const old = container(oldNameOf(name, 'abc', false));
    const found = computeDiff(web(), [old, next]);
    expect(found).toMatchObject({ actions: [], unnamed: [next], leaving: [old] });
  });
});

test("alternates an instance's addresses, and does not reuse the address of a container that is still draining", () => {
  const places = new AddressKeys(self);
  const at = (called: string, place?: string): Observed =>
    container(called, place === undefined ? {} : { labels: { [label.place]: place } });
  expect(places.of('web-0')).toBe('web-0');
  places.follow([at(name)]);
  expect(places.all(web())).toEqual(['web-0', 'web-0.2']);
  expect(places.all(web({ spec: 's1' }))).toEqual(['web-0']);
  places.follow([at(`${name}.old`), at(name, 'web-0.2')]);
  expect(places.of('web-0')).toBe('web-0.2');
  expect(places.free('web-0')).toBe('web-0.3');
  places.follow([at(name, 'web-0.2')]);
  expect(places.free('web-0')).toBe('web-0');
  places.follow([at(`${name}.old`)]);
  expect(places.of('web-0')).toBe('web-0.2');
  places.follow([at(`${name}.old`), at(`${name}.next`, 'web-0.3')]);
  expect(places.of('web-0')).toBe('web-0.3');
});

describe('the trial of a new container', () => {
  const good: ReadinessCheck = {
    fault: null,
    isRunning: true,
    isDone: false,
    restarts: 0,
    isOver: false,
    startedAt: 'a',
  };
  const bad = { ...good, fault: '500 for /' };
  const ended = { ...good, fault: 'exit code 1: no config', isRunning: false, isOver: true };
  let trial: Trial;
  beforeEach(() => {
    trial = new Trial({ watchMs: 1_000, untilMs: 10_000 });
  });

  test('passes after the container has been ready for the monitoring period', () => {
    expect([0, 500, 999, 1_000].map((ms) => trial.judge(good, ms))).toEqual([
      'watched',
      'watched',
      'watched',
      'serves',
    ]);
  });

  test('fails if the container does not become ready in time', () => {
    expect(trial.judge(bad, 9_999)).toBe('starting');
    expect(trial.judge(bad, 10_000)).toEqual({ refusal: '500 for /' });
  });

  test('fails at the third exit, regardless of who restarts the container', () => {
    const reported = { refusal: 'exit code 1: no config' };
    expect(['a', 'b', 'c'].map((startedAt) => trial.judge({ ...ended, startedAt }, 0))).toEqual([
      'starting',
      'starting',
      reported,
    ]);
    trial = new Trial({ watchMs: 0, untilMs: 10_000 });
    expect([0, 1, 2].map((restarts) => trial.judge({ ...ended, restarts }, 0)).at(-1)).toEqual(
      reported,
    );
  });

  test('fails on an exit or repeated failed checks after the container was ready', () => {
    trial.judge(good, 0);
    expect(trial.judge(ended, 100)).toEqual({ refusal: 'exit code 1: no config' });
    trial = new Trial({ watchMs: 5_000, untilMs: 10_000 });
    trial.judge(good, 0);
    expect([100, 900, 1_100, 2_100].map((ms) => trial.judge(bad, ms))).toEqual([
      'starting',
      'starting',
      'starting',
      { refusal: '500 for /' },
    ]);
  });

  test('restarts the monitoring period after one failed check', () => {
    trial.judge(good, 0);
    trial.judge(bad, 900);
    expect(trial.judge(good, 1_100)).toBe('watched');
    expect(trial.judge(good, 2_100)).toBe('serves');
  });
});

describe('trial records', () => {
  let stateDir: string;
  const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
  const open = (): TrialRecords => new TrialRecords({ stateDir, log: quiet });
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'trellis-tries-'));
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  test('remember a failed revision across daemon restarts until a different spec is deployed', async () => {
    await open().refuse(web(), 'no');
    const trials = open();
    trials.follow([web()]);
    expect(trials.isRefused(web())).toBe(true);
    expect(trials.refusalOf('web-0')).toEqual({ revision: 'r2', reason: 'no' });
    trials.follow([web({ revision: 'r1' })]);
    expect(trials.refusalOf('web-0')).toEqual({ revision: 'r2', reason: 'no' });
    trials.follow([web()]);
    expect(trials.isRefused(web())).toBe(false);
    const made = (revision: string): boolean =>
      trials.isOfRefused({
        [label.instance]: 'web-0',
        [label.revision]: revision,
        [label.spec]: web().spec,
      });
    expect([made('r2'), made('r1')]).toEqual([true, false]);
    await trials.written();
  });

  test.each([
    ['the container spec', { spec: 'corrected' }],
    ['the mounted files', { files: { hash: 'corrected' } }],
  ])('forget a failure when %s changed under the same revision', async (_what, more) => {
    const trials = open();
    await trials.refuse(web(), 'no');
    trials.follow([{ ...web(), ...more } as never]);
    expect(trials.refusalOf('web-0')).toBe(null);
    await trials.written();
  });

  test('continue an unfinished trial after a daemon restart', async () => {
    await open().begin(web());
    const trials = open();
    trials.follow([web()]);
    expect([trials.isOn(web()), trials.refusalOf('web-0')]).toEqual([true, null]);
    trials.follow([web({ revision: 'r3' })]);
    expect(trials.isOn(web())).toBe(false);
    await trials.written();
  });
});

test('keeps deployed files that a container still mounts after its service has switched to new ones', async () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'trellis-carried-'));
  const dir = join(stateDir, 'carried');
  for (const name of ['old', 'gone']) mkdirSync(join(dir, name), { recursive: true });
  const deployed = new DeployedFiles({ stateDir } as unknown as PluginContext);
  await deployed.keepOnly([], ['/srv/data', join(dir, 'old/content')]);
  expect(readdirSync(dir)).toEqual(['old']);
  rmSync(stateDir, { recursive: true });
});

test('uses the ports and health check from the spec that a container was created with', () => {
  const port = (number: number) =>
    ({ name: 'http', container: number, protocol: 'tcp', expose: 'members' }) as const;
  const specs = new ContainerSpecs();
  const old = web({ spec: 's1', revision: 'r1', ports: [port(80)] });
  specs.follow([old]);
  specs.follow([web({ ports: [port(8080)] })]);
  const { labels } = container(name);
  expect(specs.of(labels)).toMatchObject({ revision: 'r1', ports: [port(80)] });
  const restarted = new ContainerSpecs();
  expect(restarted.of(labels)).toBeNull();
  const reported = { ...labels, [label.serves]: servesText(old), [label.revision]: 'r1' };
  expect(restarted.of(reported)).toEqual({ revision: 'r1', ports: [port(80)] });
});

test("counts inbound connections to a container's ports, but not its outbound connections", () => {
  const row = (local: string, remote: string, state: string): string =>
    `   0: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000     0        0 1\n`;
  const listens = row('00000000:0050', '00000000:0000', '0A');
  const others = [
    row('0200000A:0050', '0100000A:9C42', '06'),
    row('0100007F:0050', '0100007F:9C43', '01'),
    row('0200000A:9C44', '0300000A:1538', '01'),
  ].join('');
  const ports = new Set<string>();
  expect(findsClient(listens + others, ports)).toBe(false);
  for (const state of ['01', '08'])
    expect(findsClient(row('0200000A:0050', '0100000A:9C40', state), ports)).toBe(true);
});
