/** Builds small images from busybox, some files and a command, because testbed hosts cannot reach a registry. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

export interface ImageOptions {
  /** File contents by path in the image. Files that are under /bin or start with '#!' are made executable. */
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
  /** The image's command. By default it sleeps until it receives SIGTERM. */
  readonly command?: readonly string[];
  /** Executables and libraries to copy from this machine along with their dependencies, for example '/usr/bin/curl'. */
  readonly programs?: readonly string[];
  /** Directories to copy recursively from this machine to the same path in the image. */
  readonly trees?: readonly string[];
  /** The numeric user ID that owns each of these directories, recursively. */
  readonly owners?: Readonly<Record<string, number>>;
  /** Additional Dockerfile lines for `docker import --change`, for example 'EXPOSE 80'. */
  readonly changes?: readonly string[];
}

/** A program that brings the dynamic loader into an image. `ldd` does not list it for Go programs. */
export const dynamicLoader = '/usr/bin/true';

let count = 0;

/** Builds the image `reference` on the host, and returns its ID. A typical image is 2 MB and takes 100 ms. */
export async function makeImage(
  host: LocalHost,
  reference: string,
  options: ImageOptions = {},
): Promise<string> {
  const root = `/run/testbed/image-${++count}`;
  await host.mustExec(`
    mkdir -p ${root}/bin ${root}/etc ${root}/tmp ${root}/dev ${root}/proc ${root}/sys ${root}/root
    cp /bin/busybox ${root}/bin/ && chroot ${root} /bin/busybox --install -s /bin
    echo 'root:x:0:0:root:/root:/bin/sh' > ${root}/etc/passwd
    for program in ${(options.programs ?? []).join(' ')}; do
      ldd "$program" | grep -o '/[^ ]*' | while read -r lib; do mkdir -p "${root}$(dirname "$lib")"; cp -L "$lib" "${root}$lib"; done
      mkdir -p "${root}$(dirname "$program")"; cp -L "$program" "${root}$program"
    done
    for tree in ${(options.trees ?? []).join(' ')}; do
      mkdir -p "${root}$(dirname "$tree")"; cp -a "$tree" "${root}$tree"
    done`);
  for (const [path, content] of Object.entries(options.files ?? {})) {
    const isProgram =
      path.startsWith('/bin/') || (typeof content === 'string' && content.startsWith('#!'));
    host.writeFile(`${root}${path}`, content, isProgram ? 0o755 : 0o644);
  }
  for (const [path, user] of Object.entries(options.owners ?? {}))
    await host.mustExec(['chown', '-R', `${user}:${user}`, `${root}${path}`]);
  const command = options.command ?? [
    'sh',
    '-c',
    'trap exit TERM; while :; do sleep 86400 & wait $!; done',
  ];
  const changes = [
    `CMD ${JSON.stringify(command)}`,
    'ENV PATH=/bin:/usr/bin',
    ...(options.changes ?? []),
  ];
  const flags = changes.map((change) => `--change '${change.replaceAll("'", `'\\''`)}'`).join(' ');
  const id = await host.mustExec(`tar -C ${root} -c . | docker import ${flags} - ${reference}`, {
    timeoutMs: 60_000,
  });
  await host.mustExec(['rm', '-rf', root]);
  return id.trim();
}

/**
 * Builds an image with a web server on port 80 that serves `text` as /index.html and the container's hostname as
 * /hostname.
 */
export function webImage(host: LocalHost, reference: string, text: string): Promise<string> {
  return makeImage(host, reference, {
    files: {
      '/www/index.html': `${text}\n`,
      '/bin/serve':
        '#!/bin/sh\nhostname > /www/hostname\nhttpd -f -p 80 -h /www &\ntrap exit TERM\nwait\n',
    },
    command: ['/bin/serve'],
    changes: ['EXPOSE 80'],
  });
}
