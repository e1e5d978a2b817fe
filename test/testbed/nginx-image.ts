/** Builds an image with Debian's nginx, which reads /etc/nginx/nginx.conf like the public image. */
import { readFileSync } from 'node:fs';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { nginxFiles } from './cached-files.ts';
import { makeImage } from './image.ts';

export async function nginxImage(host: LocalHost, reference: string): Promise<string> {
  const nginx = readFileSync(`${await nginxFiles()}/usr/sbin/nginx`);
  host.writeFile('/var/lib/nginx-program', nginx, 0o755);
  return await makeImage(host, reference, {
    programs: ['/var/lib/nginx-program'],
    files: {
      '/bin/nginx':
        '#!/bin/sh\nmkdir -p /run /var/lib/nginx /var/log/nginx\nexec /var/lib/nginx-program "$@"\n',
      '/etc/passwd': 'root:x:0:0::/:\nnobody:x:65534:65534::/:\n',
      '/etc/group': 'root:x:0:\nnogroup:x:65534:\n',
    },
    command: ['nginx', '-g', 'daemon off;'],
  });
}
