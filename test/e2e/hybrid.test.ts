/** Tests what a role holds besides containers, and the options of a host, under systemd with ufw and firewalld. The tests run in order. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import { eventually } from '../await.ts';
import { webImage } from '../testbed/image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import { networkPackages } from '../testbed/network-cluster.ts';

let cluster: SystemdCluster;

const on = (index: number, script: string) =>
  cluster.host(index).mustExec(script, { timeoutMs: 300_000 });
const trellis = (line: string) => on(0, `trellis ${line} 2>&1`);
const until = (check: () => unknown) => eventually(check, { withinMs: 90_000, everyMs: 500 });
const untilPrints = (index: number, script: string, pattern: RegExp) =>
  until(async () => (expect(await on(index, `${script} 2>&1 || true`)).toMatch(pattern), true));
const apply = (source: string, text: string) =>
  cluster.mustApply(0, `apiVersion: trellis/v1\n${text}`, [
    '--yes',
    '--wait',
    '--prune',
    '--source',
    source,
  ]);
const service = (name: string, fields: string) =>
  apply(name, `services: { ${name}: { role: web, ${fields} } }`);
const unit = (name: string) =>
  service(
    'legacy',
    `image: 'systemd://${name}.service', networkMode: host, count: { perHost: 1 }, ports: [{ name: http, container: 8081, host: 8081 }], health: { http: /, interval: 1s }, update: { watch: 1s, healthTimeout: 15s }`,
  );
const pids = () =>
  Promise.all([0, 1].map((index) => on(index, 'systemctl show -P MainPID legacy')));
const curl = async (name: string) => {
  const { address, ports } = await cluster.json<ServiceDetails>(0, ['service', 'show', name]);
  return `curl -sm 2 ${address}:${ports[0]!.number}`;
};
const unitFile = `[Service]
ExecStartPre=echo 'legacy says <héllo>'
ExecStart=/bin/busybox httpd -f -p 8081 -h /srv/www
[Install]
WantedBy=multi-user.target
`;

/** h1 has ufw, h2 has firewalld and too small a disk, and h3 is a server outside the cluster. */
beforeAll(async () => {
  cluster = await SystemdCluster.boot(3, networkPackages.packages, networkPackages.cached);
  for (const index of [0, 1, 2]) {
    cluster.host(index).writeFile('/etc/systemd/system/legacy.service', unitFile);
    await on(index, 'mkdir /srv/www; hostname >/srv/www/index.html');
    await on(index, `systemd-run -u other busybox httpd -f -p 809${index} -h /srv/www`);
  }
  await on(0, 'ufw allow 8081/tcp; ufw --force enable');
  await on(
    1,
    'apt-get -qq install --no-install-recommends firewalld; systemctl start firewalld; systemctl restart docker; firewall-cmd --add-port=8081/tcp',
  );
  await on(1, 'mkdir /var/lib/trellis; mount -t tmpfs -o size=900m,mode=700 none /var/lib/trellis');
  await on(2, 'systemctl stop docker containerd; systemctl start legacy');
  await cluster.runInstaller(0, ['--name', 'testbed']);
}, 30 * 60_000);

afterAll(() => cluster?.destroy());

describe('a hybrid cluster', { timeout: 300_000 }, () => {
  test('serves no web UI with --no-ui, and no API with --no-api', async () => {
    for (const [flag, codes] of [
      ['no-ui', /^403 403 401 200 $/],
      ['no-api', /^403 403 403 200 $/],
    ] as const) {
      await on(
        0,
        `mkdir -p /etc/trellis; echo TRELLIS_DAEMON_FLAGS=--${flag} >/etc/trellis/daemon.env; systemctl restart trellis`,
      );
      await untilPrints(
        0,
        "for path in '' ui/ metrics healthz; do curl -sko /dev/null -w '%{http_code} ' https://127.0.0.1:8443/$path; done",
        codes,
      );
    }
    for (const path of ['v2/', 'api/v1/operator/login'])
      expect(await on(0, `curl -sk -X POST https://127.0.0.1:8443/${path}`)).toContain(
        'runs with --no-api',
      );
  });

  test('admits a host through both firewalls, and audits that it was forced', async () => {
    const { command } = await cluster.json<{ command: string }>(0, ['invite']);
    await on(1, command.replace(/\)$/, ' -s -- --force)'));
    await cluster.waitReady(2);
    await on(0, `curl -fskm 10 https://${cluster.host(1).ip}:8443/healthz`);
    expect(await on(1, 'trellis audit --json')).toMatch(/below-minimums.*"disk":"\d+ MiB free/s);
  });

  test('sets kernel parameters, reports bad ones, and restores removed ones', async () => {
    const read = 'sysctl -n net.ipv4.tcp_fin_timeout';
    await apply(
      'role',
      'roles: { web: { sysctls: { net.ipv4.tcp_fin_timeout: 17, net.none: 1 } } }',
    );
    await trellis('role add web --host h1 --host h2');
    await untilPrints(1, `${read}; cat /etc/sysctl.d/*trellis*`, /^17\n.*tcp_fin_timeout = 17\n/s);
    await untilPrints(0, 'trellis status', /net.none: this kernel does not have it/);
    await apply('role', 'roles: { web: {} }');
    await untilPrints(1, `${read}; ls /etc/sysctl.d/*trellis-roles*`, /^60\n.*No such file/);
  });

  test('adopts or starts a unit, routes its name, and shows its journal', async () => {
    await on(0, 'systemctl enable --now legacy');
    const [adopted] = await pids();
    await unit('legacy');
    expect(await pids()).toEqual([adopted, expect.not.stringMatching(/^0/)]);
    for (const name of [/h1/, /h2/]) await untilPrints(0, await curl('legacy'), name);
    for (const flags of ['', '--json', '--before 0s --tail 5'])
      expect(await trellis(`logs legacy ${flags}`)).toMatch(
        flags === '--json' ? /h2/ : /says <héllo>/,
      );
    await expect(trellis('exec legacy -- true')).rejects.toThrow('has no container');
  });

  test('restarts a unit on request and after a crash, but not with the daemon', async () => {
    const before = await pids();
    await on(1, 'systemctl restart trellis');
    await trellis('host wait h2 --healthy');
    expect(await pids()).toEqual(before);
    await trellis('service restart legacy --wait');
    expect((await pids()).map((pid, index) => pid === before[index])).toEqual([false, false]);
    await on(1, 'mv /srv/www /srv/away; systemctl kill -s KILL legacy');
    await untilPrints(0, 'trellis ps legacy', /legacy.service failed/);
    await expect(trellis('host wait h2 --healthy --timeout 2s')).rejects.toThrow(
      'waiting for legacy',
    );
    await on(1, 'mv /srv/away /srv/www');
    await trellis('host wait h2 --healthy --timeout 60s');
  });

  test('rolls back from a missing unit, and leaves only an enabled unit running when removed', async () => {
    const before = await pids();
    await expect(unit('missing')).rejects.toThrow('cannot load missing.service');
    await until(async () =>
      (await cluster.ps(0, 'legacy')).every(
        ({ image, health }) => image.includes('legacy') && health === 'healthy',
      ),
    );
    expect(await pids()).toEqual(before);
    for (const index of [0, 1])
      await on(
        index,
        'ln -s legacy.service /etc/systemd/system/alias.service; systemctl daemon-reload',
      );
    await unit('alias');
    expect(await trellis('logs legacy')).toMatch(/says <héllo>/);
    await apply('legacy', 'services: {}');
    await until(async () => (await pids()).map((pid) => pid === '0\n').join() === 'false,true');
  });

  test('avoids the host with a port in use, and rolls back if update.verify fails', async () => {
    await webImage(cluster.host(0), 'demo/shop:1', 'one');
    await webImage(cluster.host(0), 'demo/shop:2', 'two');
    const shop = (tag: number, word: string) =>
      service(
        'shop',
        `image: 'demo/shop:${tag}', ports: [{ name: http, container: 80, host: 8090 }], update: { watch: 1s, verify: [grep, ${word}, /www/index.html] }`,
      );
    const file =
      "apiVersion: trellis/v1\nservices: { shop: { role: web, image: 'demo/shop:1', ports: [{ name: http, container: 80, host: 8091 }] } }";
    expect((await cluster.apply(0, file, ['--dry-run'])).stdout).toMatch(/^(?!.*"h2").*"h1"/s);
    await shop(1, 'one');
    expect(await cluster.ps(0, 'shop')).toMatchObject([{ host: 'h2' }]);
    await expect(shop(2, 'one')).rejects.toThrow('update.verify failed: grep exited with code 1');
    await shop(2, 'two');
  });

  test('forwards to an external server from hosts, containers and sites, and checks it', async () => {
    await on(0, `echo '${cluster.host(2).ip} old.example.test' >>/etc/hosts`);
    await on(
      2,
      String.raw`mkdir /srv/www/cgi-bin; cd /srv/www/cgi-bin
      printf '#!/bin/sh\necho $HTTP_HOST >>/tmp/hosts; printf "Content-Type: text/plain\r\n\r\n"\n' >check; chmod +x check`,
    );
    await trellis('host set h1 gateway=yes');
    await trellis('role add lb --host h2');
    await service(
      'old',
      "image: 'external://old.example.test', placement: { prefer: { gateway: 'yes' } }, ports: [{ name: http, container: 8081 }], health: { http: /cgi-bin/check, interval: 1s }",
    );
    expect(await on(2, 'sort -u /tmp/hosts')).toBe('old.example.test\n');
    await apply('site', "sites: { ':9000': { service: old } }");
    for (const index of [0, 1]) await untilPrints(index, await curl('old'), /h3/);
    await untilPrints(0, 'trellis exec shop -- wget -qO- old:8081', /h3/);
    await untilPrints(2, `curl -sm 2 ${cluster.host(1).ip}:9000`, /h3/);
    expect(await on(0, 'iptables-save')).not.toMatch(/TRELLIS.* -i eth0/);
    await on(2, 'systemctl stop legacy');
    await untilPrints(0, 'trellis ps old', /unhealthy/);
  });

  test('closes its ports in firewalld when uninstalled, and fails over only on request if that is manual', async () => {
    await on(0, 'systemctl stop other');
    await trellis('env set failover manual');
    const output = await on(
      1,
      'systemctl stop trellis trellis-guard; sh /usr/local/lib/trellis/*/share/install.sh uninstall --force 2>&1',
    );
    expect(output).toContain('this host cannot leave its cluster');
    expect(
      await on(1, 'firewall-cmd --list-ports; firewall-cmd --permanent --list-ports'),
    ).not.toMatch(/744|8443/);
    await untilPrints(0, 'trellis findings', /failover is manual.*host drain h2/);
    await trellis('host drain h2 --yes');
    await untilPrints(0, 'trellis ps shop', /h1 .*running/);
    await on(0, 'sh /usr/local/lib/trellis/*/share/install.sh uninstall --force');
    expect(await on(0, 'ufw show added')).not.toContain('Trellis');
  });
});
