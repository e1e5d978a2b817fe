/** A BIND server for the zone shop.test that accepts updates with RFC 2136. */
import { randomBytes } from 'node:crypto';
import { eventually } from '../await.ts';
import { bindPrograms } from './cached-files.ts';
import type { TestCluster } from './cluster.ts';
import type { ExternalMachine } from './external-machine.ts';

export interface BindServer {
  /** The secret of the TSIG key. */
  readonly key: string;
  /** Returns the lines of a secret for `dns.secret` or `acme.dnsSecret`. */
  secretLines(key?: string): readonly string[];
  /** Returns the sorted values of a name, as the server's own machine gets them. */
  query(name: string, type?: string): Promise<readonly string[]>;
  /** Stores the secret `dns` through the first host, and turns `dns.records` on. */
  manageRecords(): Promise<void>;
}

export function zoneFile(address: string, records: readonly string[]): string {
  const head = ['$TTL 60', '@ SOA ns admin 1 60 60 60 60', '@ NS ns', `ns A ${address}`];
  return [...head, ...records, ''].join('\n');
}

export function namedConfig(directory: string, key: string, options = ''): string {
  return `options { directory "${directory}"; recursion no; dnssec-validation no; notify no; ${options} };
    controls { };
    key trellis { algorithm hmac-sha256; secret "${key}"; };
    zone shop.test { type primary; file "shop.zone"; update-policy { grant trellis zonesub TXT A AAAA CNAME; }; };`;
}

export function bindWrapper(home: string, program: string): string {
  return `#!/bin/sh\nLD_LIBRARY_PATH=${home}/libs exec ${home}/usr/bin/${program} "$@"\n`;
}

/**
 * Starts the server on a machine that was created without `hasDns`, and gives all existing hosts nsupdate and dig.
 * `records` are lines of the zone file.
 */
export async function startBind(
  cluster: TestCluster,
  { host }: ExternalMachine,
  records: readonly string[] = [],
): Promise<BindServer> {
  const [home, key] = [await bindPrograms(), randomBytes(32).toString('base64')];
  for (const one of new Set([...cluster.bed.hosts, host]))
    for (const program of ['nsupdate', 'dig'])
      one.writeFile(`/usr/local/bin/${program}`, bindWrapper(home, program), 0o755);
  host.writeFile('/run/shop.zone', zoneFile(host.ip, records));
  host.writeFile('/run/named.conf', namedConfig('/run', key));
  const named = [`${home}/usr/sbin/named`, '-g', '-n', '1', '-c', '/run/named.conf'];
  await host.spawn(named, { label: 'named', env: { LD_LIBRARY_PATH: `${home}/libs` } });
  const server: BindServer = {
    key,
    secretLines: (secret = key) => [
      `RFC2136_NAMESERVER=${host.ip}:53`,
      'RFC2136_TSIG_KEY=trellis',
      `RFC2136_TSIG_SECRET=${secret}`,
      'RFC2136_TSIG_ALGORITHM=hmac-sha256.',
    ],
    async query(name, type = 'A') {
      const output = await host.mustExec(['dig', '+short', `@${host.ip}`, name, type]);
      return output.split('\n').filter(Boolean).toSorted();
    },
    async manageRecords() {
      cluster.bed.host(0).writeFile('/run/dns.env', server.secretLines().join('\n'));
      await cluster.json(0, ['secret', 'put', 'dns', '/run/dns.env']);
      await cluster.json(0, ['env', 'set', 'dns.secret', 'dns']);
      await cluster.json(0, ['env', 'set', 'dns.records', 'on']);
    },
  };
  const isUp = async (): Promise<boolean> => (await server.query('ns.shop.test')).includes(host.ip);
  await eventually(isUp, { withinMs: 30_000, everyMs: 250 });
  return server;
}
