/** A machine next to a cluster with real `git` over sshd and HTTP, Debian's docker-registry, and receivers of notifications. */
import path from 'node:path';
import { eventually } from '../await.ts';
import { unpackSshd } from './backup-targets.ts';
import { registryPrograms } from './cached-files.ts';
import { startReceivers } from './receiver-host.ts';
import type { Testbed } from './testbed.ts';

export const forgeLogin = 'deploy:gR4nite-falc0n-93';
export type Forge = Awaited<ReturnType<typeof startForge>>;

export async function startForge(bed: Testbed) {
  const receivers = await startReceivers(bed);
  const { host } = receivers;
  const [sshd, programs, registry] = [
    await unpackSshd(),
    await registryPrograms(),
    `${host.ip}:5000`,
  ];
  await host.mustExec(`set -e; mkdir -p /srv/git /srv/work /run/sshd /etc/forge; cd /etc/forge; touch keys
    id sshd || useradd --system sshd; usermod --password '*' root
    ssh-keygen -q -t ed25519 -N '' -f host
    printf 'HostKey /etc/forge/host\\nAuthorizedKeysFile /etc/forge/keys\\nPasswordAuthentication no\\nMaxStartups 50\\n' >sshd
    openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -subj /CN=forge -addext subjectAltName=IP:${host.ip}`);
  host.writeFile(
    '/etc/forge/registry.yml',
    `version: 0.1
storage: { filesystem: { rootdirectory: /srv/registry } }
http: { addr: ':5000', tls: { certificate: /etc/forge/tls.crt, key: /etc/forge/tls.key } }`,
  );
  for (const one of bed.hosts)
    one.writeFile(`/etc/docker/certs.d/${registry}/ca.crt`, host.readFile('/etc/forge/tls.crt'));
  await host.spawn([`${sshd}/usr/sbin/sshd`, '-De', '-f', '/etc/forge/sshd'], {
    label: 'sshd',
    env: { LD_LIBRARY_PATH: `${sshd}/lib` },
  });
  const http = await host.spawn(
    [process.execPath, path.join(import.meta.dirname, 'git-http.mjs'), forgeLogin],
    { label: 'git-http' },
  );
  const server = await host.spawn(
    [`${programs}/usr/bin/docker-registry`, 'serve', '/etc/forge/registry.yml'],
    { label: 'registry' },
  );
  await eventually(
    async () => new Set((await host.mustExec('ss -Hltn')).match(/:(22|80|5000) /g)).size === 3,
    { withinMs: 30_000 },
  );
  return {
    ...receivers,
    registry,
    registryLog: () => server.log(),
    httpLog: () => http.log(),
    sshUrl: (name: string) => `root@${host.ip}:/srv/git/${name}.git`,
    httpUrl: (name: string) => `http://${host.ip}/${name}.git`,
    allow: (key: string) =>
      host.writeFile('/etc/forge/keys', `${host.readFile('/etc/forge/keys')}${key}\n`),
    /** Commits files to the branch main of a repository, which it creates if necessary, and returns the commit. */
    async push(
      name: string,
      files: Readonly<Record<string, string>>,
      script = ':',
      { message = 'change', author = 'test' } = {},
    ): Promise<string> {
      for (const [file, text] of Object.entries(files))
        host.writeFile(`/srv/work/${name}/${file}`, text);
      const output = await host.mustExec(
        `set -e; cd /srv/work/${name}; git init -q; git init -q --bare /srv/git/${name}.git; ${script}; git add -A
        git -c user.name='${author}' -c user.email=test@example.com commit -q --allow-empty -m '${message}'
        git push -qf /srv/git/${name}.git HEAD:refs/heads/main; git rev-parse HEAD`,
        { timeoutMs: 120_000 },
      );
      return output.trim();
    },
  };
}
