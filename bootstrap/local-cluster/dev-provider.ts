/**
 * The provider `dev`, whose machines are more hosts of the local cluster. A host cannot create namespaces beside its
 * own, so its provider program calls this server through a socket in the shared directory.
 */
import { existsSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { availableParallelism, totalmem } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { parse } from 'yaml';
import type { LocalHost } from './local-host.ts';
import { LocalLan } from './local-lan.ts';
import { reasonOf } from '../../daemon/base/errors.ts';

interface Machine {
  readonly id: string;
  readonly name: string;
  readonly labels: object;
}

export const providerProgram = `#!/bin/sh
response=$(curl -sS --fail-with-body --unix-socket /srv/shared/provider.sock --data-binary @- "http://dev/$1") ||
  { echo "$response" >&2; exit 75; }
echo "$response"
`;

export function machineOn({ dir }: LocalHost): Machine | null {
  const file = join(dir, 'machine.json');
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Machine) : null;
}

/** Supports the two cloud-init modules that invitations use. */
async function runUserData(host: LocalHost, userData: string): Promise<void> {
  const config = parse(userData) as {
    write_files: { path: string; content: string }[];
    runcmd: string[][];
  };
  for (const { path, content } of config.write_files) host.writeFile(path, content, 0o700);
  await host.spawn(['sh', '-c', config.runcmd.map((words) => words.join(' ')).join('\n')], {
    label: 'user-data',
  });
}

async function respond(
  lan: LocalLan,
  action: string,
  request: Machine & { userData: string },
): Promise<object> {
  const { id, name, labels, userData } = request;
  if (action === '/list') return { machines: lan.hosts.flatMap((host) => machineOn(host) ?? []) };
  if (action === '/delete') {
    for (const host of lan.hosts.filter((one) => machineOn(one)?.id === id)) await lan.remove(host);
    return {};
  }
  if (action === '/create') {
    const host = await lan.grow({ engine: false, hasTrellis: false });
    const machine = { id: crypto.randomUUID(), name, labels, createdAt: new Date().toISOString() };
    try {
      writeFileSync(join(host.dir, 'machine.json'), JSON.stringify(machine));
      await host.startEngine();
      await runUserData(host, userData);
    } catch (error) {
      await lan.remove(host);
      throw error;
    }
    return machine;
  }
  const { blocks, bsize } = statfsSync(lan.dir);
  const platform = `linux/${process.arch === 'x64' ? 'amd64' : process.arch}`;
  return {
    cpu: availableParallelism(),
    memoryBytes: totalmem(),
    diskBytes: blocks * bsize,
    platform,
    pricePerHour: 0,
    currency: 'EUR',
  };
}

/** Serves one request at a time, until the socket is removed together with the cluster, or replaced. */
export function serveProvider(lanName: string): void {
  const socket = join(LocalLan.open(lanName)!.dir, 'shared/provider.sock');
  let queue: Promise<unknown> = Promise.resolve();
  rmSync(socket, { force: true });
  const server = createServer((request, response) => {
    queue = queue
      .then(async () =>
        respond(LocalLan.open(lanName)!, request.url ?? '', (await json(request)) as never),
      )
      .then(
        (result) => response.end(JSON.stringify(result)),
        (error: unknown) => response.writeHead(500).end(reasonOf(error)),
      );
  });
  // Restrict the socket to root, because a client can run commands as root.
  const umask = process.umask(0o077);
  server.listen(socket);
  process.umask(umask);
  const { birthtimeMs } = statSync(socket);
  setInterval(
    () =>
      statSync(socket, { throwIfNoEntry: false })?.birthtimeMs === birthtimeMs || process.exit(),
    500,
  );
  process.stdout.write('ready\n');
}
