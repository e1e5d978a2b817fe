/**
 * Upgrades hosts one at a time from the first release, and from the previous release, to this one, and then downgrades
 * them. Meanwhile, operators run commands on a host that still has the old release. No container may be recreated
 * unless requested, and no data may be lost. Only the full run starts from the first release.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { layOut } from '../../bootstrap/release/build.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { BundledCluster, layOutCommit, releasedCommits } from '../testbed/bundled-cluster.ts';
import { webImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

const indexes = [0, 1, 2] as const;
const versions = { old: '0.0.1-old', new: '0.0.2-this' } as const;
type Release = keyof typeof versions;

const desired = (more = ''): string => `apiVersion: trellis/v1
roles: { web: {}, other: {} }
storage:
  notes: { role: web, path: /srv/notes }
services:
  site:
    role: web
    image: demo/site:1
    count: { perHost: { min: 1, max: 1 } }
    ports: [{ name: http, container: 80 }]
    health: { tcp: { port: http } }
    env: { DB: '{{services.notes.host}}' }
    resources: { memory: 64MiB }
    stopGrace: 1s
  notes: { role: web, image: demo/site:1, follows: notes, stopGrace: 1s }
${more}`;
const extra = `  more: { role: web, image: demo/site:1, stopGrace: 1s }
`;

let dir: string;
let cluster: BundledCluster;
/** The Git commit of the old release. */
let oldCommit: string;

const bundle = (release: Release): string =>
  path.join(dir, release === 'old' ? oldCommit : release);

beforeAll(async () => {
  dir = mkdtempSync('/var/tmp/trellis-releases-');
  mkdirSync(bundle('new'));
  await layOut(bundle('new'), versions.new);
}, 600_000);

afterAll(() => rmSync(dir, { recursive: true, force: true }));

async function startCluster(commit: string | undefined): Promise<void> {
  if (commit === undefined) throw new Error('test/releases.txt names no commit');
  oldCommit = commit;
  mkdirSync(bundle('old'));
  await layOutCommit(commit, bundle('old'), versions.old);
  cluster = new BundledCluster(
    await Testbed.create({ hosts: 3, engines: true, hasTrellis: false }),
  );
  for (const index of indexes) await cluster.lead(index, bundle('old'));
  await cluster.found(['web']);
  for (const index of [1, 2]) await cluster.join(index, ['web']);
  await cluster.waitReady(3);
  for (const index of [1, 2]) await cluster.login(index);
  await webImage(cluster.bed.host(0), 'demo/site:1', 'as it was');
  await cluster.mustApply(0, desired());
}

/** Returns the IDs of the running containers by host and name, omitting the services in `except`. */
async function running(except: readonly string[] = []): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const index of indexes) {
    const format = '{{.Label "trellis.service"}} {{.Names}} {{.ID}}';
    const { stdout } = await cluster.bed.host(index).docker(['ps', '--format', format]);
    for (const line of stdout.trim().split('\n')) {
      const [service = '', name = '', id = ''] = line.split(' ');
      if (id !== '' && !except.includes(service)) found[`h${index + 1} ${name}`] = id;
    }
  }
  return found;
}

/** Returns the keys in `running` of this host's containers that were started alongside the containers they replaced. */
async function onSecondAddress(index: number): Promise<string[]> {
  const filter = ['--filter', 'label=trellis.place', '--format', `h${index + 1} {{.Names}}`];
  const { stdout } = await cluster.bed.host(index).docker(['ps', ...filter]);
  return stdout.split('\n').filter(Boolean);
}

async function change(index: number, release: Release): Promise<void> {
  await cluster.lead(index, bundle(release));
  await cluster.signalDaemon(index, 'TERM');
  await cluster.startDaemon(index);
  await cluster.login(index);
  await cluster.replaceGuard(index, 'TERM');
  expect(await cluster.json(index, ['info'])).toMatchObject({ version: versions[release] });
  await cluster.waitReady(3);
}

async function allIsWell(): Promise<void> {
  for (const index of indexes) await cluster.waitAsDesired(index);
}

/**
 * Expects the same containers as before. While a daemon is slow to restart, another host may run a second instance of
 * its services for a few seconds, so this first waits for those to stop.
 */
async function expectSameContainers(before: Record<string, string>): Promise<void> {
  await eventually(async () => Object.keys(await running()).every((key) => key in before), {
    withinMs: 60_000,
    everyMs: 500,
    what: 'temporary instances to stop',
  });
  expect(await running(), indexes.map((one) => cluster.log(one)).join('\n')).toEqual(before);
}

/** Returns the index of the host that runs the `notes` service. */
async function notes(): Promise<number> {
  const [row] = await cluster.ps(0, 'notes');
  const index = indexes.find((one) => `h${one + 1}` === row?.host);
  if (index === undefined) throw new Error('the notes service is not running on any host');
  return index;
}

const note = '/srv/notes/kept';
const released = releasedCommits();

const first = ['first', released.at(0)] as const;
const previous = ['previous', released.at(-1)] as const;

describe.each(testSize({ quick: [previous], full: [first, previous] }))(
  'from the %s release',
  (release, commit) => {
    let before: Record<string, string>;

    beforeAll(() => startCluster(commit), 600_000);
    afterAll(() => cluster?.destroy());

    test(
      'hosts are upgraded one at a time without recreating a container',
      { timeout: 600_000 },
      async () => {
        await allIsWell();
        cluster.bed.host(await notes()).writeFile(note, 'written under the old release\n');
        before = await running();
        expect(Object.keys(before)).toHaveLength(4);
        for (const index of [0, 1]) {
          await change(index, 'new');
          await allIsWell();
          await expectSameContainers(before);
        }
      },
    );

    test(
      'commands on a host with the old release do what was requested and nothing else',
      { timeout: 600_000 },
      async () => {
        const old = 2;
        const same = (await cluster.apply(old, desired())).data as ApplyAnswer;
        expect([same.hash, same.plan?.steps]).toEqual([null, []]);
        await cluster.mustApply(old, desired(extra));
        await cluster.json(old, ['service', 'restart', 'more', '--wait']);
        await cluster.json(old, ['role', 'add', 'other', '--host', 'h1', '--wait']);
        await allIsWell();
        expect(await running(['more'])).toEqual(before);
        // The instances on the drained host are recreated, and all others are left unchanged.
        const kept = await notes();
        const name = `h${[0, 1].filter((index) => index !== kept)[0]! + 1}`;
        await cluster.json(old, ['host', 'drain', name, '--wait']);
        await cluster.json(old, ['host', 'undrain', name, '--wait']);
        await allIsWell();
        const others = (all: Record<string, string>) =>
          Object.fromEntries(Object.entries(all).filter(([key]) => !key.startsWith(name)));
        expect(others(await running(['more']))).toEqual(others(before));
        before = await running();
      },
    );

    test(
      'everything keeps running and nothing is lost when the last host is upgraded and all are then downgraded',
      { timeout: 900_000 },
      async () => {
        await change(2, 'new');
        await allIsWell();
        await expectSameContainers(before);
        for (const index of indexes) {
          // The first release has only one address per instance, so it recreates any container that a rolling update
          // moved to a second address.
          const recreated = release === 'first' ? await onSecondAddress(index) : [];
          await change(index, 'old');
          await allIsWell();
          for (const key of recreated)
            before[key] = await eventually(
              async () => {
                const id = (await running())[key];
                return id !== before[key] && id;
              },
              { withinMs: 30_000, everyMs: 250, what: `${key} to be recreated` },
            );
          await expectSameContainers(before);
        }
        const host = cluster.bed.host(await notes());
        expect(await host.mustExec(['cat', note])).toBe('written under the old release\n');
        await eventually(
          async () => (await cluster.ps(2)).every(({ state }) => state === 'running'),
          {
            withinMs: 30_000,
            what: 'everything runs',
          },
        );
      },
    );
  },
);
