/** Two small projects that people do not deploy: `blog` comes from a Git repository, and `docs` from a job with a token. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect } from 'vitest';
import { gatewayAddress } from '../../bootstrap/local-cluster/lan-switch.ts';
import { eventually } from '../await.ts';
import { forgeLogin } from './forge.ts';
import type { SystemdCluster } from './systemd-cluster.ts';

const ports = { blog: 8081, docs: 8082 };
const slow = { timeoutMs: 300_000 };

/** Each version appends its name to the page in the volume, so the page proves that the data was kept. */
function writeProject(directory: string, port: number, version: string): void {
  const start = `grep -qx ${version} /data/index.html || echo ${version} >>/data/index.html; exec httpd -f -h /data`;
  mkdirSync(directory, { recursive: true });
  copyFileSync('/bin/busybox', `${directory}/busybox`);
  writeFileSync(
    `${directory}/Dockerfile`,
    `FROM scratch\nCOPY busybox /bin/\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\nCMD ${start}\n`,
  );
  writeFileSync(
    `${directory}/compose.yaml`,
    `services: { web: { build: ., init: true, ports: ['${port}:80'], volumes: ['data:/data'] } }\nvolumes: { data: }\n`,
  );
}

export class AutomatedProjects {
  readonly #cluster: SystemdCluster;
  readonly #repositories: string;
  #server: ChildProcess | null = null;
  #tokenVariables = '';
  #page = '';

  constructor(cluster: SystemdCluster) {
    this.#cluster = cluster;
    this.#repositories = path.join(cluster.bed.dir, 'repositories');
  }

  async create(version: string): Promise<void> {
    const host = this.#cluster.host(0);
    const script = path.join(import.meta.dirname, 'git-http.mjs');
    const [program, ...args] = this.#cluster.lanCommand([process.execPath, script, forgeLogin]);
    this.#server = spawn(program, [...args, this.#repositories, gatewayAddress]);
    await once(this.#server.stdout!, 'data');
    this.#commit(version);
    host.writeFile('/root/git-login', forgeLogin);
    for (const [project, port] of Object.entries(ports))
      await host.mustExec(`trellis project grant ${project} --port ${port}`);
    const created = await host.mustExec('trellis token create ci --project docs');
    this.#tokenVariables = created.match(/TRELLIS_(HOST|TOKEN)=\S+/g)!.join(' ');
    await host.mustExec(
      `trellis git add blog http://${gatewayAddress}/blog/.git --credentials-file /root/git-login`,
      slow,
    );
    await this.deploy(version, 0);
  }

  /** Deploys a new version of both projects from a host, and checks that they have all earlier data. */
  async deploy(version: string, index: number): Promise<void> {
    const host = this.#cluster.host(index);
    this.#commit(version);
    await host.mustExec('trellis git sync blog', slow);
    writeProject(`${host.rootPath}/root/docs`, ports.docs, version);
    await host.mustExec(
      `cd /root/docs; ${this.#tokenVariables} trellis apply --build --prune --keep-secrets --yes --wait`,
      slow,
    );
    this.#page += `${version}\n`;
    const pages = () =>
      Promise.all(
        Object.values(ports).map((port) => host.mustExec(`curl -fsSm 3 ${host.ip}:${port}`)),
      );
    expect(await eventually(pages, { withinMs: 60_000 })).toEqual([this.#page, this.#page]);
  }

  stop(): void {
    this.#server?.kill();
  }

  #commit(version: string): void {
    const cwd = `${this.#repositories}/blog`;
    writeProject(cwd, ports.blog, version);
    const commit = `git -c user.name=test -c user.email=test@example.com commit -qm ${version} --allow-empty`;
    execFileSync('sh', ['-ec', `[ -d .git ] || git init -qb main; git add -A; ${commit}`], { cwd });
  }
}
