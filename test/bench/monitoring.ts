/** Measures notifications and the usage history beside Prometheus, Alertmanager and the node exporter. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ServiceLoadAnswer } from '../../daemon/answers/load.ts';
import { encodeLine } from '../../plugins/logs/store/line.ts';
import { segmentBytesMax } from '../../plugins/logs/store/segments.ts';
import { SeriesWriter } from '../../plugins/logs/store/writer.ts';
import { Recorder } from '../../plugins/metrics/records.ts';
import { eventually } from '../await.ts';
import { prometheusPrograms } from '../testbed/cached-files.ts';
import { startReceivers } from '../testbed/receiver-host.ts';
import { receiverPaths } from '../testbed/receivers.mjs';
import type { BenchContext, BenchGroup, Measured } from './context.ts';
import { BundleCluster, processUsage } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';

const soon = { withinMs: 120_000, everyMs: 200 };
const periodMs = 30 * 86_400_000;
const stepMs = 300_000;
const services = Array.from({ length: 20 }, (_, i) => `s${i}`);
const resources = ['cores', 'memoryBytes', 'networkIn', 'networkOut', 'diskRead', 'diskWrite'];

export const monitoringBenches: BenchGroup = {
  ids: ['notify-dead-host', 'history-30d'],
  run: async (context) => {
    const bin = await prometheusPrograms();
    if (context.wants('history-30d'))
      context.report(
        'history-30d',
        await withCluster(context, 1, (cluster) => history(cluster, bin)),
      );
    if (!context.wants('notify-dead-host')) return;
    const rounds = [];
    for (let round = 0; round < context.pick(3, 1); round++)
      rounds.push(await withCluster(context, 3, (cluster) => deadHost(cluster, bin)));
    const ours = figureOf(rounds.map((one) => one.ours));
    const peers = { 'Prometheus with Alertmanager': figureOf(rounds.map((one) => one.peer)) };
    const ok = isWithin(ours, 45) && rounds.every(({ messages }) => messages === 1);
    context.report('notify-dead-host', { ours, peers, ok, note: rounds[0]!.note });
  },
};

async function withCluster<T>(
  context: BenchContext,
  hosts: number,
  work: (cluster: BundleCluster) => Promise<T>,
): Promise<T> {
  const cluster = await BundleCluster.make(context, { hosts, engines: false, ownBundles: false });
  try {
    return await work(cluster);
  } finally {
    await cluster.destroy();
  }
}

async function startPrometheus(host: LocalHost, bin: string, config: object): Promise<void> {
  host.writeFile('/root/prometheus.yml', JSON.stringify(config));
  await host.spawn([
    `${bin}/prometheus`,
    '--config.file=/root/prometheus.yml',
    '--storage.tsdb.path=/root/data',
    '--storage.tsdb.retention.time=40d',
  ]);
  await eventually(() => host.mustExec('curl -fsS 127.0.0.1:9090/-/ready'), soon);
}

/** Both wait until the problem has lasted 30 seconds. */
async function deadHost(cluster: BundleCluster, bin: string) {
  const { host, base, received } = await startReceivers(cluster.bed);
  const victim = cluster.bed.host(2);
  const exporter = await victim.spawn([`${bin}/prometheus-node-exporter`]);
  const rule = { alert: 'down', expr: 'up == 0', for: '30s', annotations: { description: 'down' } };
  const receivers = [{ name: 'hook', webhook_configs: [{ url: base + receiverPaths.webhook }] }];
  host.writeFile('/root/rules.yml', JSON.stringify({ groups: [{ name: 'all', rules: [rule] }] }));
  host.writeFile(
    '/root/manager.yml',
    JSON.stringify({ route: { receiver: 'hook', group_wait: '0s' }, receivers }),
  );
  await host.mustExec(`cp -rT ${bin}/../share/prometheus /usr/share/prometheus`);
  await host.spawn([
    `${bin}/prometheus-alertmanager`,
    '--config.file=/root/manager.yml',
    '--storage.path=/root/manager',
    '--cluster.listen-address=',
  ]);
  await startPrometheus(host, bin, {
    global: { scrape_interval: '5s', evaluation_interval: '5s' },
    rule_files: ['rules.yml'],
    alerting: { alertmanagers: [{ static_configs: [{ targets: ['127.0.0.1:9093'] }] }] },
    scrape_configs: [{ job_name: 'node', static_configs: [{ targets: [`${victim.ip}:9100`] }] }],
  });
  await cluster.ask(0, 'channel/add', {
    name: 'phone',
    type: 'ntfy',
    secretUrl: base + receiverPaths.ntfy,
  });
  await eventually(
    () => host.mustExec(`curl -fsS 127.0.0.1:9090/api/v1/targets | grep '"health":"up"'`),
    soon,
  );
  const { anonymousMegabytes } = await processUsage(victim, exporter.pid);
  const cutMs = Date.now();
  await victim.powerCut();
  const about = (type: string, words: string) =>
    received(type).filter(({ text }) => text?.includes(words));
  const secondsTo = async (type: string, words: string) =>
    ((await eventually(() => about(type, words)[0], soon)).atMs - cutMs) / 1_000;
  return {
    ours: await secondsTo('ntfy', 'h3 is unreachable'),
    peer: await secondsTo('webhook', 'down'),
    messages: about('ntfy', 'h3 is unreachable').length,
    note: `the node exporter has ${anonymousMegabytes.toFixed(1)} MB of anonymous memory`,
  };
}

/** Writes 30 days of random samples to a host's log, and returns those of the first service in the OpenMetrics format. */
async function backfill(dir: string, endMs: number): Promise<string> {
  const writer = new SeriesWriter();
  await writer.load(dir);
  let atMs = endMs - periodMs;
  const write = (source: string, record: object): void =>
    writer.add(
      encodeLine({ atMs, boot: 'abcdef', level: 'info', source, text: JSON.stringify(record) }),
    );
  const recorders = [new Recorder('5m', write), new Recorder('1h', write)];
  const lines: string[] = [];
  for (; atMs < endMs; atMs += stepMs) {
    const usage = new Map(
      services.map((one) => [
        `service/${one}`,
        Object.fromEntries(resources.map((name) => [name, Math.random() * 1e6])),
      ]),
    );
    for (const one of recorders) one.add({ wallMs: atMs, ms: stepMs, usage, states: new Map() });
    for (const [name, value] of Object.entries(usage.get('service/s0')!))
      lines.push(`usage{resource="${name}"} ${value} ${atMs / 1_000}\n`);
    if (atMs % 3_600_000 === 0) await writer.flush(atMs, segmentBytesMax);
  }
  return `${lines.join('')}# EOF\n`;
}

async function history(cluster: BundleCluster, bin: string): Promise<Measured> {
  const host = cluster.bed.host(0);
  const endMs = Date.now() - (Date.now() % 3_600_000);
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1\nroles: { web: {} }\nservices: { s0: { role: web, image: 'a:1' } }`,
    ['--no-push'],
  );
  const dir = `/var/lib/trellis/plugins/logs/${(await cluster.hosts(0))[0]!.id}/records`;
  await cluster.signalDaemon(0, 'TERM');
  host.writeFile('/root/samples', await backfill(host.rootPath + dir, endMs));
  await host.mustExec(
    `${bin}/promtool tsdb create-blocks-from --max-block-duration=200h openmetrics /root/samples /root/data`,
    { timeoutMs: 300_000 },
  );
  await Promise.all([cluster.startDaemon(0), startPrometheus(host, bin, {})]);
  const params = { service: 's0', sinceMs: periodMs };
  const { history: found } = await eventually(
    () => cluster.ask<ServiceLoadAnswer>(0, 'service/load', params),
    soon,
  );
  if (found!.usage[0]!.mean.filter(Boolean).length < 715) throw new Error('records are missing');
  const time = async (request: string) => {
    const script = `for i in $(seq 15); do curl -fsS -o /root/out -w '%{time_total} ' ${request} || exit; done; [ $(wc -c </root/out) -gt 50000 ]`;
    return figureOf(
      (await host.mustExec(script))
        .trim()
        .split(' ')
        .map((one) => Number(one) * 1_000),
    );
  };
  const query =
    'avg_over_time(usage[1h]) or label_replace(max_over_time(usage[1h]), "peak", "1", "", "")';
  const range = `start=${(endMs - periodMs) / 1_000}&end=${endMs / 1_000}&step=3600`;
  const ours = await time(
    `--unix-socket /run/trellis/trellis.sock --json '${JSON.stringify(params)}' http://trellis/api/v1/service/load`,
  );
  const peers = {
    Prometheus: await time(
      `-d '${range}' --data-urlencode 'query=${query}' 127.0.0.1:9090/api/v1/query_range`,
    ),
  };
  return {
    ours,
    peers,
    ok: isWithin(ours, 100),
    note: `${Number.parseInt(await host.mustExec(`du -sk ${dir}`))} kB on disk`,
  };
}
