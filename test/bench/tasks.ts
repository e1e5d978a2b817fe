/** Measures a trivial command on ten daemons, beside pdsh and Ansible with ten SSH connections on the same host. */
import { startDaemons } from '../testbed/many-daemons.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { comparedTools } from '../testbed/systemd-root.ts';
import type { BenchGroup } from './context.ts';
import { figureOf, isWithin } from './row.ts';

const count = 10;
const targets = Array.from({ length: count }, (_, index) => `127.0.0.${index + 1}`).join();
const commands = {
  ours: "trellis --socket /run/d1/trellis.sock task run --host '*' --wait --yes -- echo pong",
  pdsh: `pdsh -S -R ssh -w ${targets} echo pong`,
  ansible: `LC_ALL=C.UTF-8 ansible all -i ${targets} -f ${count} -m raw -a 'echo pong' </dev/null 2>&1 | cat`,
};

export const taskBenches: BenchGroup = {
  ids: ['task-10'],
  run: async (context) => {
    const cluster = await SystemdCluster.install({
      hosts: 1,
      packages: comparedTools,
      bundle: await context.bundle(),
    });
    try {
      const host = cluster.host(0);
      await host.mustExec(`set -e; systemctl stop trellis; mkdir -p /root/.ssh; cd /root/.ssh
        ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys
        printf 'StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n' >config`);
      await startDaemons(host, { count });
      const samples = { ours: [] as number[], pdsh: [] as number[], ansible: [] as number[] };
      for (let round = 0; round <= context.pick(7, 2); round++)
        for (const name of ['ours', 'pdsh', 'ansible'] as const) {
          const startMs = performance.now();
          const output = await host.mustExec(commands[name], { timeoutMs: 120_000 });
          if (output.match(/pong/g)?.length !== count)
            throw new Error(`${name} missed a host: ${output}`);
          // The first round opens the connections that Trellis and Ansible reuse.
          if (round > 0) samples[name].push((performance.now() - startMs) / 1_000);
        }
      const ours = figureOf(samples.ours);
      const peers = { pdsh: figureOf(samples.pdsh), ansible: figureOf(samples.ansible) };
      context.report('task-10', { ours, peers, ok: isWithin(ours, 1) });
    } finally {
      await cluster.destroy();
    }
  },
};
