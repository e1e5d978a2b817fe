/** Gives a simulated cluster real Git repositories over HTTP on loopback, and a place for checkouts and blobs. */
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { directoriesKey } from '../../plugins/git/read-repository.ts';
import type { PageWorld } from './world.ts';

export const credentials = 'deploy:gR4nite-falc0n-93';
export type Repositories = Awaited<ReturnType<typeof serveRepositories>>;

export async function serveRepositories(world: PageWorld) {
  const top = mkdtempSync(join(tmpdir(), 'trellis-repositories-'));
  const program = join(import.meta.dirname, '../testbed/git-http.mjs');
  const server = spawn(process.execPath, [program, credentials, top, '127.0.0.1', '0']);
  const [port] = (await once(server.stdout, 'data')) as [Buffer];
  const path = (hash: string): string | null =>
    existsSync(join(top, hash)) ? join(top, hash) : null;
  const put = (bytes: Uint8Array) => {
    const hash = createHash('sha256').update(bytes).digest('hex');
    writeFileSync(join(top, hash), bytes);
    return Promise.resolve({ hash, sizeBytes: bytes.length });
  };
  const fetch = () => Promise.reject(new Error('no host has it'));
  world.services
    .set('blobs', { path, put, fetch, has: (hash: string) => path(hash) !== null })
    .set(directoriesKey, { runDir: join(top, 'run'), checkoutsDir: join(top, 'checkouts') });
  const credentialsFile = join(top, 'credentials');
  writeFileSync(credentialsFile, credentials);
  return {
    top,
    credentialsFile,
    /** Commits files to a repository, which it creates if necessary, and returns its URL. */
    push(name: string, files: Readonly<Record<string, string | Buffer>>, script = ':'): string {
      const cwd = join(top, name);
      mkdirSync(cwd, { recursive: true });
      for (const [file, text] of Object.entries(files)) {
        mkdirSync(dirname(join(cwd, file)), { recursive: true });
        writeFileSync(join(cwd, file), text);
      }
      const commit =
        'git -c user.name=a -c user.email=a@example.com commit -qm change --allow-empty';
      execFileSync(
        'sh',
        ['-ec', `[ -d .git ] || git init -qb main; ${script}; git add -A; ${commit}`],
        { cwd },
      );
      return `http://127.0.0.1:${String(port).trim()}/${name}/.git`;
    },
    stop(): void {
      server.kill();
      rmSync(top, { recursive: true });
    },
  };
}
