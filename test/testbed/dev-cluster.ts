/** A cluster from `trellis dev up` that rents hosts from the provider `dev`. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { machineOn } from '../../bootstrap/local-cluster/dev-provider.ts';
import { repoDir, type LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { LocalLan } from '../../bootstrap/local-cluster/local-lan.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { CapacityAnswer } from '../../plugins/capacity/answers.ts';
import { TestCluster } from './cluster.ts';
import { Testbed } from './testbed.ts';

export const patiently = { withinMs: 420_000, everyMs: 500 };

function dev(...words: string[]): Promise<string> {
  return mustRun(process.execPath, [join(repoDir, 'bootstrap/trellis.mjs'), 'dev', ...words], {
    timeoutMs: 300_000,
  });
}

/** Each host fits one instance, so the second one needs a rented host. */
export function shopFile(requests: number, max = 3): string {
  return `apiVersion: trellis/v1
roles:
  web: { provider: { name: dev, size: local, max: ${max}, cooldown: 30s } }
services:
  shop:
    role: web
    image: demo/shop:1
    count: { perRole: { min: 1, max: 2 }, perHost: { max: 1 } }
    ports: [{ name: http, container: 80 }]
    scale: { requests: ${requests}, cooldown: 30s }
sites:
  ':8080': { service: shop }
`;
}

export class DevCluster extends TestCluster {
  #outer: string | undefined;

  /** Uses a temporary directory, so that a development cluster on this machine is not touched. */
  static async up(): Promise<DevCluster> {
    const outer = process.env['TRELLIS_LOCAL_DIR'];
    process.env['TRELLIS_LOCAL_DIR'] = mkdtempSync(join(tmpdir(), 'trellis-dev-test-'));
    await dev('up', '-n', '1');
    const cluster = new DevCluster(new Testbed(LocalLan.open('dev')!));
    cluster.#outer = outer;
    await cluster.json(0, ['role', 'add', 'web', 'lb']);
    return cluster;
  }

  override async login(index: number): Promise<void> {
    this.bed
      .host(index)
      .writeFile('/root/passphrase', readFileSync(join(this.bed.dir, 'passphrase')), 0o600);
    await this.json(index, ['login', '--passphrase-file', '/root/passphrase']);
  }

  machines(): readonly LocalHost[] {
    return LocalLan.open('dev')!.hosts.filter((host) => machineOn(host) !== null);
  }

  capacity(): Promise<CapacityAnswer> {
    return this.ask(0, 'capacity/show');
  }

  override async destroy(): Promise<void> {
    await dev('down');
    rmSync(process.env['TRELLIS_LOCAL_DIR']!, { recursive: true, force: true });
    if (this.#outer === undefined) delete process.env['TRELLIS_LOCAL_DIR'];
    else process.env['TRELLIS_LOCAL_DIR'] = this.#outer;
  }
}
