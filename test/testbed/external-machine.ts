/** A machine outside the cluster that sends client requests, and runs the DNS server and the certificate authority. */
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import type { TestCluster } from './cluster.ts';

export interface Visit {
  /** The HTTP status code, or 0 if there was no response. */
  readonly status: number;
  readonly body: string;
}

const dir = '/run/authority';
const bundle = '/etc/ssl/certs/ca-certificates.crt';

export class ExternalMachine {
  readonly host: LocalHost;
  readonly #cluster: TestCluster;
  #pebble: HostProcess | null = null;

  private constructor(cluster: TestCluster, host: LocalHost) {
    this.#cluster = cluster;
    this.host = host;
  }

  /**
   * Creates the machine with an empty DNS server, and configures all cluster members to use that server. Without
   * `hasDns`, the test starts its own server.
   */
  static async beside(cluster: TestCluster, { hasDns = true } = {}): Promise<ExternalMachine> {
    const members = [...cluster.bed.hosts];
    const outside = new ExternalMachine(cluster, await cluster.bed.grow({ engine: false }));
    const none = ['http01', 'https01', 'tlsalpn01', 'defaultIPv4', 'defaultIPv6'];
    const flags = none.map((name) => `-${name}=`);
    if (hasDns) {
      await outside.host.spawn(['pebble-challtestsrv', '-dns01=:53', ...flags], { label: 'dns' });
      await eventually(() => outside.#configureDns('clear-a', { host: 'nothing.test' }), {
        withinMs: 30_000,
      });
    }
    for (const host of [...members, outside.host])
      host.writeFile('/etc/resolv.conf', `nameserver ${outside.host.ip}\n`);
    return outside;
  }

  /** Makes the name resolve to exactly these hosts. */
  async point(name: string, hosts: readonly LocalHost[]): Promise<void> {
    await this.#configureDns('clear-a', { host: name });
    if (hosts.length > 0)
      await this.#configureDns('add-a', { host: name, addresses: hosts.map(({ ip }) => ip) });
  }

  async #configureDns(what: string, body: object): Promise<true> {
    await this.host.mustExec([
      'curl',
      '-sf',
      '-d',
      JSON.stringify(body),
      `http://127.0.0.1:8055/${what}`,
    ]);
    return true;
  }

  /** A script for `acme.dnsHook` that sets records on this DNS server. */
  get hook(): string {
    const server = `http://${this.host.ip}:8055`;
    return `#!/bin/sh
case $1 in
  present) exec curl -sf -d "{\\"host\\":\\"$2.\\",\\"value\\":\\"$3\\"}" ${server}/set-txt ;;
  cleanup) exec curl -sf -d "{\\"host\\":\\"$2.\\"}" ${server}/clear-txt ;;
esac
exit 2
`;
  }

  /** Starts the Pebble ACME server, makes the members trust its TLS certificate, and returns its directory URL. */
  async startAuthority(lifeSeconds: number): Promise<string> {
    const { host } = this;
    await host.mustExec(
      `mkdir -p ${dir} && cd ${dir} && test -e cert.pem || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=pebble -addext subjectAltName=IP:${host.ip} -keyout key.pem -out cert.pem 2>&1`,
    );
    const pebble = {
      listenAddress: '0.0.0.0:14000',
      managementListenAddress: '0.0.0.0:15000',
      certificate: `${dir}/cert.pem`,
      privateKey: `${dir}/key.pem`,
      httpPort: 80,
      tlsPort: 443,
      certificateValidityPeriod: lifeSeconds,
    };
    host.writeFile(`${dir}/pebble.json`, JSON.stringify({ pebble }));
    // Require validation for every order, as if earlier authorizations had expired.
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_AUTHZREUSE: '0' };
    const command = ['pebble', '-config', `${dir}/pebble.json`, '-dnsserver', '127.0.0.1:53'];
    this.#pebble = await host.spawn(command, { label: 'pebble', env });
    const root = `curl -sf --cacert ${dir}/cert.pem -o ${dir}/root.pem https://${host.ip}:15000/roots/0`;
    await eventually(async () => (await host.exec(root)).code === 0, {
      withinMs: 60_000,
      everyMs: 200,
    });
    for (const member of this.#cluster.bed.hosts)
      member.writeFile(bundle, member.readFile(bundle) + host.readFile(`${dir}/cert.pem`));
    return `https://${host.ip}:14000/dir`;
  }

  async stopAuthority(): Promise<void> {
    await this.#pebble?.signal('TERM');
    await this.#pebble?.exited;
  }

  /** The number of certificates that Pebble has issued so far. */
  get issued(): number {
    return (this.#pebble?.log() ?? '').split('Issued certificate').length - 1;
  }

  /**
   * Requests a URL. If `at` is given, connects to that host regardless of DNS. HTTPS trusts only certificates issued by
   * Pebble, unless `flags` override this.
   */
  async visit(url: string, at?: LocalHost, flags: readonly string[] = []): Promise<Visit> {
    const to = at === undefined ? [] : ['--connect-to', `::${at.ip}:`];
    const trust = this.#pebble === null ? [] : ['--cacert', `${dir}/root.pem`];
    const { stdout } = await this.host.exec([
      'curl',
      '-s',
      '-m',
      '10',
      '-w',
      '\n%{http_code}',
      ...to,
      ...trust,
      ...flags,
      url,
    ]);
    const end = stdout.lastIndexOf('\n');
    return { status: Number(stdout.slice(end + 1)), body: stdout.slice(0, end).trim() };
  }

  /**
   * Returns the serial number of the certificate that this load balancer presents for the name, or '' if it presents
   * none.
   */
  async serial(name: string, at: LocalHost): Promise<string> {
    const shown = `openssl s_client -connect ${at.ip}:443 -servername ${name} </dev/null 2>/dev/null`;
    return (
      await this.host.exec(`${shown} | openssl x509 -noout -serial 2>/dev/null`)
    ).stdout.trim();
  }
}
