/** Tests a Compose project that publishes port 22 and a large port range, and has Traefik labels. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const file = '/root/git/compose.yaml';
const project = `services:
  web:
    image: demo/git:1
    command: sh -c 'echo served >/index.html; httpd -p 5100 -h /; exec httpd -f -p 80 -h /'
    stop_grace_period: 1s
    ports: ['22:80', '5000-5100:5000-5100']
    labels:
      traefik.http.routers.git.rule: Host(\`git.example.test\`)
      traefik.http.routers.git.entrypoints: web
      traefik.http.services.git.loadbalancer.server.port: 80
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, daemonEnv: relaxedTimeouts });
  await makeImage(cluster.bed.hosts[0]!, 'demo/git:1');
  cluster.bed.hosts[0]!.writeFile(file, project);
  cluster.bed.hosts[0]!.writeFile('/etc/ssh/sshd_config', 'Port 2222\n');
}, 240_000);

afterAll(() => cluster?.destroy());

function isServed(port: number): Promise<unknown> {
  const host = cluster.bed.hosts[0]!;
  const curl = `curl -sm 2 -H 'Host: git.example.test' http://${host.ip}:${port}/`;
  return eventually(async () => (await host.exec(curl)).stdout === 'served\n', {
    withinMs: 30_000,
    what: `a response on port ${port}`,
  });
}

it('port 22 is rejected while SSH listens on it, and is published once SSH has stopped', async () => {
  const host = cluster.bed.hosts[0]!;
  // Listeners are recognized by their process name.
  await host.mustExec(
    `cp "$(command -v busybox)" /root/sshd && bash -c 'exec -a httpd /root/sshd -p 22'`,
  );
  const refused = await cluster.trellis(0, ['apply', '-f', file]);
  expect(refused.stderr).toMatch(/line 6: .*port 22 belongs to SSH on h1/);
  await host.mustExec(
    `kill $(ss -Hltnp 'sport = :22' | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -u)`,
  );
  await cluster.json(0, ['apply', '-f', file, '--wait', '--watch', '0s']);
  await isServed(22);
  await isServed(5_100);
});

it('the command that `plan` suggests for the Traefik labels creates the site', async () => {
  const plan = async (): Promise<string> => {
    const { stdout, stderr } = await cluster.trellis(0, ['plan', '-f', file]);
    return stdout + stderr;
  };
  const [, command = ''] = /`(trellis site add [^`]*)`/.exec(await plan()) ?? [];
  expect(command).toBe('trellis site add git.example.test --service git-web --port 80 --tls off');
  await cluster.json(0, [...command.split(' ').slice(1), '--yes']);
  await isServed(80);
  expect(await plan()).not.toContain('site add');
});
