/**
 * A new machine joins with one command, is upgraded to the next release while it runs an exclusive service, and is back
 * in its original state after Trellis is uninstalled.
 */
import { mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { layOut } from '../../../bootstrap/release/build.ts';
import type { LocalHost } from '../../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../../await.ts';
import type { TestCluster } from '../../testbed/cluster.ts';
import { counterImage, counterService } from '../../testbed/counter.ts';
import { applyAndWait, sharedCluster } from '../../testbed/shared-cluster.ts';

const next = '0.0.2-next';
const home = `/usr/local/lib/trellis/${next}`;
const mine = `
roles: { fourth: {} }
services:${counterService({ isStored: false, role: 'fourth' })}
`;

let cluster: TestCluster;
let host: LocalHost;
let bare: readonly string[];

beforeAll(async () => {
  cluster = await sharedCluster();
  host = await cluster.bed.grow({ engine: true, hasTrellis: false });
  bare = written();
});

afterAll(() => host?.powerCut());

/** Lists the files on the host's disk whose path contains "trellis". */
function written(): string[] {
  const upper = path.join(host.dir, 'upper');
  return readdirSync(upper, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => path.relative(upper, path.join(entry.parentPath, entry.name)))
    .filter((file) => file.includes('trellis') && !file.startsWith('var/lib/docker'))
    .toSorted();
}

const contentOf = (file: string): string => host.readFile(file).trim();
/** Returns the container's ID and start time, which change if it is restarted. */
const program = (): Promise<string> =>
  host.mustExec(
    `docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q --filter label=trellis.service=counter)`,
  );

it('a machine joins the cluster with a single command', async () => {
  const args = ['invite', '--role', 'fourth'];
  const { command } = await cluster.json<{ command: string }>(1, args);
  const started = performance.now();
  const { code, stderr } = await host.exec(['sh', '-c', command], { timeoutMs: 180_000 });
  expect({ code, stderr }).toMatchObject({ code: 0 });
  console.log(`time to join: ${Math.round(performance.now() - started)} ms`);
  await cluster.waitReady(4, [0, 1, 2]);
});

it('the next release takes over a running service without a restart and under the same epoch', async () => {
  await counterImage(cluster.bed.host(0));
  await applyAndWait(cluster, 0, mine);
  const before = [await program(), await cluster.holders('service counter')];
  expect(before[1]).toHaveLength(1);

  mkdirSync(path.join(host.rootPath, home));
  await layOut(path.join(host.rootPath, home), next);
  const daemon = contentOf('/run/trellis/daemon.pid');
  await host.mustExec(`ln -sfn ${home}/bin/trellis /usr/local/bin/trellis && kill ${daemon}`);
  const isGone = async (): Promise<boolean> => (await host.exec(`kill -0 ${daemon}`)).code !== 0;
  await eventually(isGone, { withinMs: 20_000, what: 'the old daemon exits' });
  await cluster.startDaemon(host.index);
  expect(await cluster.json(host.index, ['info'])).toMatchObject({ version: next });
  const guard = contentOf('/run/trellis/guard/guard.pid');
  await cluster.replaceGuard(host.index, 'TERM');
  expect(contentOf('/run/trellis/guard/guard.pid')).not.toBe(guard);
  await eventually(
    async () => {
      expect([await program(), await cluster.holders('service counter')]).toEqual(before);
      return true;
    },
    { withinMs: 30_000, everyMs: 100, what: 'the new guard has taken over the lease' },
  );
});

it('uninstalling leaves nothing on the host, even while its daemon is starting', async () => {
  expect(await host.mustExec('iptables-save')).toContain('TRELLIS');
  await cluster.signalDaemon(host.index, 'TERM');
  await cluster.daemon(host.index).exited;
  // A paused engine delays the start of the plugins that follow the Docker plugin.
  await cluster.signalEngine(host.index, 'STOP');
  await cluster.startDaemon(host.index);
  const uninstall = `sh ${home}/share/install.sh uninstall 2>/tmp/uninstall.log`;
  const uninstalling = host.exec(uninstall, { timeoutMs: 120_000 });
  try {
    await eventually(() => /finish starting|removing/.test(contentOf('/tmp/uninstall.log')), {
      withinMs: 60_000,
    });
  } finally {
    await cluster.signalEngine(host.index, 'CONT');
  }
  const { code } = await uninstalling;
  const stderr = await host.mustExec('cat /tmp/uninstall.log; rm /tmp/uninstall.log');
  expect({ code, stderr }).toMatchObject({ code: 0 });
  expect(written()).toEqual(bare);
  const rules = await host.mustExec('iptables-save');
  const output = `${stderr}\n${cluster.log(host.index).slice(-4_000)}`;
  expect(rules.toLowerCase(), output).not.toContain('trellis');
  expect((await host.exec('docker ps -aq')).stdout).toBe('');
  await cluster.waitReady(3);
});
