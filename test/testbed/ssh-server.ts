import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { unpackSshd } from './backup-targets.ts';

/** Starts Debian's sshd on the servers, on ports 22 and 2222, and lets the client log in as root. */
export async function allowSsh(client: LocalHost, servers: readonly LocalHost[]): Promise<void> {
  const sshd = await unpackSshd();
  await client.mustExec(`mkdir -p /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/test
    printf 'IdentityFile /root/.ssh/test\\nStrictHostKeyChecking accept-new\\n' >/root/.ssh/config`);
  for (const server of servers) {
    server.writeFile('/etc/keys', client.readFile('/root/.ssh/test.pub'));
    await server.mustExec(`mkdir -p /run/sshd; id sshd || useradd --system sshd; usermod -p '*' root
      ssh-keygen -q -t ed25519 -N '' -f /etc/host-key
      LD_LIBRARY_PATH=${sshd}/lib ${sshd}/usr/sbin/sshd -f /dev/null -p 22 -p 2222 -h /etc/host-key -o AuthorizedKeysFile=/etc/keys`);
  }
}
