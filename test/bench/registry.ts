/** Measures `docker push` of a 1 GiB layer beside Debian's docker-registry. */
import { eventually } from '../await.ts';
import { dockerLogin, domain, publishApi } from '../testbed/api-site.ts';
import { registryPrograms } from '../testbed/cached-files.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { workTreeCommand } from '../testbed/work-tree-build.ts';
import type { BenchGroup } from './context.ts';
import { figureOf } from './row.ts';

const commandVariable = 'TRELLIS_LOCAL_COMMAND';
const slow = { timeoutMs: 600_000 };
const peer = `${domain}:5000`;
const config = `version: 0.1
storage: { filesystem: { rootdirectory: /srv/registry } }
http: { addr: ':5000', tls: { certificate: /root/site.crt, key: /root/site.key } }
`;

export const registryBenches: BenchGroup = {
  ids: ['push-1gib', 'push-memory'],
  run: async (context) => {
    const before = process.env[commandVariable] ?? '';
    process.env[commandVariable] = await workTreeCommand();
    const cluster = await TestCluster.create({ hosts: 1, roles: [['lb']] }).finally(
      () => (process.env[commandVariable] = before),
    );
    try {
      const host = cluster.bed.host(0);
      await publishApi(cluster);
      host.writeFile('/root/registry.yml', config);
      host.writeFile(`/etc/docker/certs.d/${peer}/ca.crt`, host.readFile('/root/site.crt'));
      const program = `${await registryPrograms()}/usr/bin/docker-registry`;
      const { pid } = await host.spawn([program, 'serve', '/root/registry.yml'], { label: 'peer' });
      await eventually(() => host.mustExec(`curl -fsS https://${peer}/v2/`), { withinMs: 30_000 });
      // Docker caches the hosts file for a few seconds.
      await eventually(() => dockerLogin(cluster, host).then(() => true), {
        withinMs: 30_000,
        everyMs: 1_000,
      });
      // The command is a wrapper, and the daemon is its child.
      const daemon = Number(await host.mustExec(`pgrep -P ${cluster.daemon(0).pid}`));
      const [ours, theirs]: [Push[], Push[]] = [[], []];
      for (let round = 0; round < context.pick(3, 1); round++) {
        await host.mustExec(
          'cd /srv && head -c 1G /dev/urandom >data && tar -c data | docker import - big && rm data',
          slow,
        );
        theirs.push(await push(cluster, peer, pid));
        ours.push(await push(cluster, domain, daemon));
      }
      const [time, memory] = (['seconds', 'megabytes'] as const).map((key) => ({
        ours: figureOf(ours.map((one) => one[key])),
        peers: { 'docker-registry': figureOf(theirs.map((one) => one[key])) },
      }));
      const ratio = time!.ours.median! / time!.peers['docker-registry'].median!;
      context.report('push-1gib', {
        ...time!,
        ok: ratio <= 1.5,
        note: `${ratio.toFixed(2)} times docker-registry`,
      });
      context.report('push-memory', {
        ...memory!,
        ok: ours.every(({ megabytes }) => megabytes <= 50),
      });
    } finally {
      await cluster.destroy();
    }
  },
};

interface Push {
  readonly seconds: number;
  readonly megabytes: number;
}

async function push(cluster: TestCluster, registry: string, pid: number): Promise<Push> {
  const host = cluster.bed.host(0);
  const peak = async (): Promise<number> =>
    Number(await host.mustExec(`awk '/VmHWM/ { print $2 }' /proc/${pid}/status`)) * 1_024e-6;
  // Writing 5 resets the peak to the current size.
  await host.mustExec(`docker tag big ${registry}/big && echo 5 >/proc/${pid}/clear_refs`);
  const [before, startMs] = [await peak(), performance.now()];
  await host.mustExec(`docker push ${registry}/big`, slow);
  return { seconds: (performance.now() - startMs) / 1_000, megabytes: (await peak()) - before };
}
