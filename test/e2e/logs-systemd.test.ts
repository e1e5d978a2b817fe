/** Tests the journal, boot sessions and syslog on a host with systemd, with the real logger, journalctl and rsyslog. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { startRsyslog, storedLines } from '../testbed/stored-log.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { numbers } from '../unit/logs/rig.ts';

const options = { timeout: 240_000 };
const soon = { withinMs: 60_000, everyMs: 500 };

let cluster: SystemdCluster;
const sh = (script: string) => cluster.host(0).mustExec(script, { timeoutMs: 120_000 });
const texts = async (source: string, count: number) =>
  (await storedLines(cluster, { source }, count)).map(({ text }) => text);

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 1 });
}, 900_000);

afterAll(() => cluster?.destroy());

test(
  'the journal is stored once through a stopped daemon and a reboot, under the boot of each line',
  options,
  async () => {
    await sh('seq 1 50 | logger -t probe -p err');
    await texts('probe', 50);
    await sh('systemctl stop trellis; seq 51 100 | logger -t probe');
    await cluster.reboot(0);
    await sh('seq 101 150 | logger -t probe');
    expect(await texts('probe', 150)).toEqual(numbers(1, 150));
    expect(await storedLines(cluster, { source: 'probe', level: 'error' })).toHaveLength(50);
    const listing = await sh('trellis logs --boots');
    const boots = listing.match(/\b[0-9a-f]{6}(?= +booted at)/g) ?? [];
    const byBoot = boots.map(
      async (boot) => (await storedLines(cluster, { source: 'probe', boot })).length,
    );
    expect(
      await Promise.all(byBoot),
      listing + (await sh('trellis logs --source probe --grep 0')),
    ).toEqual([100, 50]);
    const starts = (await cluster.host(0).journal('-t', 'trellis')).match(/daemon\.ready/g)!;
    expect(await storedLines(cluster, { grep: 'daemon.ready' })).toHaveLength(starts.length);
    expect(await storedLines(cluster, { grep: '[gap]' }, 0)).toEqual([]);
  },
);

test(
  'syslog.role receives every format of logger through the firewall, from attached networks only',
  options,
  async () => {
    const { ip } = cluster.host(0);
    await sh('trellis role add infra --host h1 && trellis env set syslog.role infra');
    await sh('trellis env set firewall closed --yes');
    await eventually(() => sh('ss -Hlun | grep :514 && nft list ruleset | grep -w 514'), soon);
    await cluster.onLan(['ip', 'address', 'add', '198.51.100.7/32', 'dev', 'lo']);
    const script = `import('node:dgram').then(({ createSocket }) => { const socket = createSocket('udp4');
    socket.bind(0, process.argv[1], () => socket.send('no header at all', 514, '${ip}', () => socket.close())); })`;
    for (const from of ['198.51.100.7', '0.0.0.0'])
      expect(await cluster.onLan([process.execPath, '-e', script, from])).toMatchObject({
        code: 0,
      });
    const forms = [
      '-d --rfc3164',
      '-d --rfc5424=notq',
      '-T --rfc3164',
      '-T --rfc5424=notq --octet-count',
    ];
    for (const form of forms)
      await cluster.onLan([
        'logger',
        '-n',
        ip,
        '-P',
        '514',
        '-t',
        'switch',
        ...form.split(' '),
        '--',
        form,
      ]);
    expect((await texts('switch', 4)).toSorted()).toEqual(forms.toSorted());
    expect(await texts('untagged', 1)).toEqual(['no header at all']);
  },
);

test(
  'syslog.upstream delivers to rsyslog in order, also the lines from an outage',
  options,
  async () => {
    const config = `module(load="imtcp") input(type="imtcp" address="127.0.0.1" port="5140")
    template(name="plain" type="string" string="%hostname% %syslogseverity-text% %msg%\\n")
    if $app-name == "shipped" then action(type="omfile" file="/root/received" template="plain")`;
    const received = () => cluster.host(0).readFile('/root/received').trim().split('\n');
    const server = await startRsyslog(cluster.host(0), config);
    await sh('trellis env set syslog.upstream 127.0.0.1:5140');
    await eventually(() => sh('ss -Htn state established | grep :5140'), soon);
    await sh('seq 1 20 | logger -t shipped -p warning');
    await eventually(() => received().length >= 20, soon);
    await server.signal('TERM');
    await eventually(() => sh('! pgrep rsyslogd && echo stopped'), soon);
    await sh('seq 21 40 | logger -t shipped -p warning; systemctl restart trellis');
    await texts('shipped', 40);
    await startRsyslog(cluster.host(0), config);
    await eventually(() => received().length >= 40, soon);
    expect(received()).toEqual(numbers(1, 40).map((one) => `h1 warning ${one}`));
  },
);

test(
  "an upstream that is the cluster's own listener causes no loop, and `off` closes the port",
  options,
  async () => {
    await sh('trellis env set syslog.upstream 127.0.0.1');
    await eventually(() => sh('logger hello; ss -Htni sport = :514 | grep bytes_received'), soon);
    await sh('logger -n 127.0.0.1 -T -P 514 --rfc3164 direct');
    expect(await texts('syslog/127.0.0.1', 1)).toEqual(['direct']);
    await sh('trellis env set syslog.role off');
    await eventually(async () => (await sh('ss -Hltun sport = :514')) === '', soon);
  },
);
