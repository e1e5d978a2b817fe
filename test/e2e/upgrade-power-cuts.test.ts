/** Cuts the power at ten moments of `trellis upgrade`, and then runs the command again. */
import { copyFileSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { BundleVariants, failsWhereMarked } from '../testbed/bundle-variants.ts';
import { makeImage } from '../testbed/image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const prefix = '/usr/local/lib/trellis';
/** h1 runs the command, h2 is upgraded, and h3 runs a service. */
const [driver, target, bystander] = [0, 1, 2];
const service = `apiVersion: trellis/v1
services: { web: { role: web, image: demo/app:1 } }
`;

let variants: BundleVariants;
let cluster: SystemdCluster;
let started: string;

const host = () => cluster.host(target);
const has = (dir: string, start: string): boolean =>
  readdirSync(`${host().rootPath}${dir}`).some((name) => name.startsWith(start));
const reads = (file: string, text: string): boolean => host().readFile(file).startsWith(text);
const isLinked = (version: string): boolean =>
  readlinkSync(`${host().rootPath}/usr/local/bin/trellis`).includes(`/${version}-`);
const isArmed = (): boolean => host().exists(`${prefix}/.upgrade/armed`);
const containerStart = (): Promise<string> =>
  cluster.host(bystander).mustExec("docker inspect -f '{{.State.StartedAt}}' $(docker ps -q)");

interface Moment {
  readonly name: string;
  /** Also true for a while after the moment, so that a busy machine cannot miss it. */
  readonly isReached: (version: string) => boolean | Promise<boolean>;
  readonly cut?: number;
  readonly isBroken?: true;
}

const isStaging = (version: string): boolean => has(prefix, '.new-') || has(prefix, `${version}-`);
const isDownloading = (version: string): boolean =>
  has('/var/lib/trellis/blobs/parts', '') || isStaging(version);
const stateIs = (state: string) => async (version: string) => {
  const { hosts } = await cluster.ask<{ hosts: { state: string }[] }>(driver, 'upgrade/status');
  return isLinked(version) && hosts[0]?.state === state;
};

const moments: readonly Moment[] = [
  { name: 'while the host with the bundle sends it', isReached: isDownloading, cut: driver },
  { name: 'during the download', isReached: isDownloading },
  { name: 'while the bundle is unpacked', isReached: isStaging },
  { name: 'when the build is in place', isReached: (version) => has(prefix, `${version}-`) },
  { name: 'when the rollback is armed', isReached: isArmed },
  { name: 'when the link has been switched', isReached: isLinked },
  {
    name: 'when only the daemon is new',
    isReached: (version) => isLinked(version) && reads('/run/trellis/upgrade-health', ''),
  },
  { name: 'during the observation', isReached: stateIs('observing') },
  {
    name: 'when the rollback is disarmed',
    isReached: (version) => isLinked(version) && !isArmed(),
  },
  {
    name: 'during an automatic rollback',
    isReached: () => reads(`${prefix}/.upgrade/failure`, 'the new daemon exited'),
    isBroken: true,
  },
];

beforeAll(async () => {
  variants = await BundleVariants.build();
  cluster = await SystemdCluster.install({ hosts: 3, bundle: await variants.make('1.0.0') });
  await cluster.waitVoters(3);
  await makeImage(cluster.host(driver), 'demo/app:1');
  await cluster.json(driver, ['role', 'create', 'web']);
  await cluster.json(driver, ['role', 'add', 'web', '--host', 'h3']);
  await cluster.mustApply(driver, service, ['--watch', '0s']);
  started = await containerStart();
}, 20 * 60_000);

afterAll(async () => {
  await cluster?.destroy();
  variants?.remove();
});

test.each(moments.map((moment, index) => ({ ...moment, version: `1.0.${index + 1}` })))(
  'a second run succeeds after a power cut $name',
  { timeout: 400_000 },
  async ({ isReached, cut = target, isBroken, version }) => {
    const bundle = await variants.make(version, isBroken ? failsWhereMarked : {});
    copyFileSync(bundle, `${cluster.host(driver).rootPath}/root/new.tar.gz`);
    rmSync(bundle);
    await host().mustExec('rm -f /run/trellis/upgrade-health');
    if (isBroken) host().writeFile('/root/hold-port', '');
    const command = ['upgrade', 'h2', '--to', '/root/new.tar.gz', '--yes', '--observe'];
    await Promise.all([
      cluster.json(driver, [...command, '2s', '--detach']),
      eventually(() => isReached(version), { withinMs: 120_000, everyMs: 20 }),
    ]);
    await cluster.host(cut).powerCut();
    const wasArmed = cut === target && isArmed();
    await cluster.powerOn(cut);
    if (wasArmed) expect(isLinked(version)).toBe(false);
    await host().mustExec('rm -f /root/hold-port');
    await cluster.waitReady(3);
    await cluster.json(driver, [...command, '0'], 300_000);
    expect(await cluster.ask(target, 'cluster/info')).toMatchObject({ version });
    expect((await cluster.leaseStatus(target)).version).toBe(version);
    expect(await containerStart()).toBe(started);
  },
);
