#!/usr/bin/env node
// The `trellis` command for a source checkout or an npm installation. It finds Node 26 and runs the daemon, the guard
// process (which manages leases) or the CLI with minimal startup overhead. It is plain JavaScript, because sudo may
// start it with the distribution's older Node. The release bundle uses a shell wrapper instead.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import module from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = path.dirname(path.dirname(fileURLToPath(import.meta.url)));
const isClone = existsSync(path.join(root, 'daemon', 'main.ts'));
const programs = isClone
  ? { daemon: 'daemon/main.ts', guard: 'daemon/guard/main.ts', cli: 'daemon/cli/main.ts' }
  : {
      daemon: 'dist/package/lib/daemon.mjs',
      guard: 'dist/package/lib/guard.mjs',
      cli: 'dist/package/lib/cli.mjs',
    };
const small = ['--max-semi-space-size=1'];
// Must match `guardNodeFlags` in the sources, where the flags are explained.
const guardFlags =
  '--heap-growing-percent=100 --v8-pool-size=1 --no-parallel-scavenge --no-maglev --invocation-count-for-turbofan=30000 --max-lazy';
const flagsOf = { daemon: small, guard: [...small, ...guardFlags.split(' ')], cli: [] };
const name = ['daemon', 'guard'].includes(process.argv[2]) ? process.argv[2] : 'cli';
const main = path.join(root, programs[name]);
const cache = process.env['NODE_COMPILE_CACHE'] ?? path.join(cacheHome(), 'trellis', 'compile');
const isNewEnough = Number.parseInt(process.versions.node) >= 26;

if (isNewEnough && name === 'cli') {
  module.enableCompileCache(cache);
  process.argv[1] = main;
  await import(pathToFileURL(main).href);
} else {
  const runtime = packagedNode() ?? (isNewEnough ? process.execPath : null);
  if (runtime === null) {
    const todo = isClone
      ? 'run `npm start` once in the source checkout'
      : 'reinstall Trellis without --omit=optional, or run it with Node.js 26 or newer';
    process.stderr.write(`trellis: Node.js 26 was not found; ${todo}\n`);
    process.exit(1);
  }
  const child = spawn(runtime, [...flagsOf[name], main, ...process.argv.slice(2)], {
    stdio: 'inherit',
    env: { ...process.env, NODE_COMPILE_CACHE: cache },
  });
  // Ctrl-C from a terminal reaches the child directly, because it is in our process group. Signals from a service
  // manager must be forwarded.
  process.on('SIGINT', () => process.stdin.isTTY || child.kill('SIGINT'));
  for (const signal of ['SIGHUP', 'SIGTERM']) process.on(signal, () => child.kill(signal));
  child.on('error', (error) => {
    process.stderr.write(`trellis: ${runtime} could not be started: ${error.message}\n`);
    process.exit(1);
  });
  child.on('exit', (status, signal) => process.exit(status ?? 128 + os.constants.signals[signal]));
}

/**
 * Finds the Node binary of the runtime package that npm installs with Trellis. Returns null if it was omitted or is not
 * available for this platform.
 */
function packagedNode() {
  const name = `node-${process.platform}-${process.arch}`;
  for (const modules of module.createRequire(import.meta.url).resolve.paths(name) ?? []) {
    const file = path.join(modules, name, 'bin', 'node');
    if (existsSync(file)) return file;
  }
  return null;
}

function cacheHome() {
  return process.env['XDG_CACHE_HOME'] || path.join(os.homedir(), '.cache');
}
