/** Measures the collection of container output beside rsyslog and journald, and a search of a dead host beside journalctl. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../await.ts';
import { makeImage } from '../testbed/image.ts';
import { startRsyslog, storedLines } from '../testbed/stored-log.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import type { SystemdHost } from '../testbed/systemd-host.ts';
import { LogRig } from '../unit/logs/rig.ts';
import type { BenchContext, BenchGroup, Measured } from './context.ts';
import { figureOf, isWithin } from './row.ts';

const slow = { timeoutMs: 600_000 };
const soon = { withinMs: 120_000, everyMs: 500 };
const logDir = '/var/lib/trellis/plugins/logs';
/** Each prints 1,000 lines a second. */
const containers = 5;
const print =
  '#!/bin/sh\nfor part in /lines/$1-*; do sleep 1 & cat $part; wait; done; echo finished\n';

/** A line of a web server's access log. */
function accessLine(): string {
  const below = (limit: number): number => Math.floor(Math.random() * limit);
  const path = `/${['cart', 'items', 'users', 'search'][below(4)]}/${below(100_000)}`;
  return `10.0.${below(4)}.${below(250)} "GET ${path} HTTP/1.1" ${below(20) === 0 ? 404 : 200} ${below(9_000)} "Mozilla/5.0 (X11; Linux x86_64) Firefox/128.0" took=${below(300)}ms`;
}

const accessLines = (length: number): string[] => Array.from({ length }, accessLine);

export const logBenches: BenchGroup = {
  ids: ['log-ingest', 'log-search'],
  run: async (context) => {
    const cluster = await SystemdCluster.install({ hosts: 2, bundle: await context.bundle() });
    try {
      await cluster
        .host(0)
        .mustExec(
          'echo RateLimitBurst=0 >>/etc/systemd/journald.conf; systemctl restart systemd-journald',
        );
      if (context.wants('log-ingest'))
        context.report('log-ingest', await ingest(cluster, context.pick(20, 8)));
      if (context.wants('log-search')) context.report('log-search', await search(cluster, context));
    } finally {
      await cluster.destroy();
    }
  },
};

/** Returns the CPU time of a process in hundredths of a second. */
async function ticksOf(host: SystemdHost, pid: string): Promise<number> {
  return Number(
    await host.mustExec(`sed 's/.*) //' /proc/${pid}/stat | awk '{ print $12 + $13 }'`),
  );
}

const mainPid = (unit: string): string => `$(systemctl show -P MainPID ${unit})`;

async function ingest(cluster: SystemdCluster, seconds: number): Promise<Measured> {
  const [other, host] = [cluster.host(0), cluster.host(1)];
  const files: Record<string, string> = { '/bin/print': print };
  for (let part = 0; part < containers * seconds; part++)
    files[`/lines/${part % containers}-${part}`] = `${accessLines(1_000).join('\n')}\n`;
  await makeImage(other, 'demo/print:1', { files });
  for (const [path, text] of Object.entries(files))
    other.writeFile(path.replace('/bin', '/root'), text);
  await cluster.json(0, ['role', 'add', 'print', '--host', 'h2']);
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1\nservices: { print: { role: print, image: 'demo/print:1', count: { perRole: ${containers} } } }`,
  );
  const percentDuring = async (on: SystemdHost, pids: string[], work: () => Promise<unknown>) => {
    const read = () => Promise.all(pids.map((pid) => ticksOf(on, pid)));
    const before = await read();
    await work();
    return (await read()).map((ticks, index) => figureOf([(ticks - before[index]!) / seconds]));
  };
  await startRsyslog(
    host,
    `module(load="imfile") input(type="imfile" file="/var/lib/docker/containers/*/*-json.log" tag="c")
    action(type="omfile" file="/root/rsyslog.out")`,
  );
  const [ours, rsyslog] = await percentDuring(
    host,
    [mainPid('trellis'), '$(pgrep rsyslogd)'],
    async () => {
      await host.mustExec(
        'i=0; for id in $(docker ps -q); do docker exec $id sh -c "print $i >/proc/1/fd/1" & i=$((i + 1)); done; wait',
        slow,
      );
      await storedLines(cluster, { service: 'print', grep: 'finished' }, containers);
      await eventually(
        async () =>
          Number(await host.mustExec('grep -c finished /root/rsyslog.out')) === containers,
        soon,
      );
    },
  );
  const gaps = await storedLines(cluster, { service: 'print', level: 'warn' }, 0);
  const [journald] = await percentDuring(other, [mainPid('systemd-journald')], () =>
    other.mustExec(
      `for i in $(seq 0 ${containers - 1}); do systemd-cat sh /root/print $i & done; wait; journalctl --sync`,
      slow,
    ),
  );
  // A restart closes and compresses the last file.
  await host.mustExec('systemctl restart trellis', slow);
  const service = `${logDir}/${await idOfSecondHost(cluster)}/service`;
  await eventually(
    async () => (await host.exec(`grep -q GET ${service}/*.jsonl`)).code !== 0,
    soon,
  );
  const bytes =
    Number(await host.mustExec(`cat ${service}/* | wc -c`)) / (containers * seconds * 1_000);
  return {
    ours: ours!,
    peers: { rsyslog: rsyslog!, journald: journald! },
    ok: isWithin(ours!, 25) && bytes <= 30 && gaps.length === 0,
    note: `${bytes.toFixed(1)} bytes a line, ${gaps.length} gaps; the whole daemon, including one copy; the peers neither compress nor copy`,
  };
}

async function idOfSecondHost(cluster: SystemdCluster): Promise<string> {
  return (await cluster.hosts(0)).find(({ name }) => name === 'h2')!.id;
}

/** The copy is written directly, because collecting a million lines within the rate limit would take minutes. */
async function search(cluster: SystemdCluster, context: BenchContext): Promise<Measured> {
  const [host, owner] = [cluster.host(0), await idOfSecondHost(cluster)];
  const lines = ['the Needle', ...accessLines(context.pick(1_000_000, 100_000))];
  const rig = await LogRig.open(join(await context.dir(), 'log'), owner);
  rig.nowMs -= lines.length;
  for (let at = 0; at < lines.length; at += 2_000, rig.nowMs += 2_000)
    await rig.write(lines.slice(at, at + 2_000));
  await cluster.host(1).powerCut();
  host.writeFile('/root/lines', `${lines.join('\n')}\n`);
  // The daemon must not collect the peer's lines, so they are moved out of the journal before it starts again.
  await host.mustExec(
    `set -e; systemctl stop trellis; rm -r ${logDir}; journalctl -q --rotate; rm /var/log/journal/*/*@*
    systemd-cat </root/lines; journalctl --sync; journalctl -q --rotate; mkdir /root/journal; mv /var/log/journal/*/*@* /root/journal`,
    slow,
  );
  cpSync(rig.store.dir, `${host.rootPath}${logDir}`, { recursive: true });
  await host.mustExec('systemctl start trellis', slow);
  await storedLines(cluster, { host: 'h2', grep: 'needle' });
  const time = async (command: string) => {
    const samples: number[] = [];
    for (let round = 0; round < 3; round++) {
      const startMs = performance.now();
      await host.mustExec(`${command} --grep needle | grep Needle`, slow);
      samples.push((performance.now() - startMs) / 1_000);
    }
    return figureOf(samples);
  };
  const [ours, journalctl] = [
    await time('trellis logs --host h2'),
    await time('journalctl -D /root/journal'),
  ];
  return { ours, peers: { journalctl }, ok: isWithin(ours, 2), note: `${lines.length - 1} lines` };
}
