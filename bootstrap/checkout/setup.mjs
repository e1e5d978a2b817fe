// Sets up a source checkout with its locked dependencies and Node runtime. It runs first, so it is plain JavaScript
// without dependencies, in which an older Node gets as far as the error message. If everything is up to date, it only
// reads two small files.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');
const modules = path.join(root, 'node_modules');
const lockFile = path.join(root, 'package-lock.json');
const runtimePackage = `node-${process.platform}-${process.arch}`;
const stampFile = path.join(modules, '.trellis-setup');

/** Prints a message to stderr, so that `--json` output and pipes stay clean. */
export function say(text) {
  process.stderr.write(`trellis: ${text}\n`);
}

/**
 * Prints an error message and exits with code 1.
 *
 * @param {string} text
 * @returns {never}
 */
export function fail(text) {
  say(text);
  process.exit(1);
}

/**
 * Brings node_modules in line with package-lock.json if necessary, and returns the path of the Node runtime. The one from
 * the npm registry is preferred, so that everyone runs the same version.
 */
export function prepare() {
  const stamp = lockStamp();
  if (read(stampFile) !== stamp) {
    if (!isInstalled())
      install('installing the dependencies from package-lock.json (first run only)');
    writeStamp(stamp);
  }
  linkCli();
  const packaged = path.join(modules, runtimePackage, 'bin', 'node');
  if (existsSync(packaged)) return packaged;
  requireNewNode();
  return process.execPath;
}

function requireNewNode() {
  if (Number.parseInt(process.versions.node) < 26)
    fail(
      `Node.js 26 or newer is required, but this is ${process.version}; install it and try again`,
    );
}

/** Returns the environment for child processes, with our Node runtime and tools first in PATH. */
export function toolEnv(runtime, extra = {}) {
  const dirs = [path.dirname(runtime), path.join(modules, '.bin'), process.env['PATH'] ?? ''];
  return { ...process.env, PATH: dirs.join(path.delimiter), ...extra };
}

function lockStamp() {
  const lock = read(lockFile);
  if (lock === null) fail('package-lock.json is missing; restore it from the repository');
  const hash = createHash('sha256').update(`${process.platform} ${process.arch}\n`).update(lock);
  return `${hash.digest('hex')}\n`;
}

function packagesIn(file) {
  return JSON.parse(read(file) ?? '{}').packages;
}

/** Whether npm's record of node_modules lists every package of the lock file at its locked version. */
function isInstalled() {
  try {
    const installed = packagesIn(path.join(modules, '.package-lock.json')) ?? {};
    return Object.entries(packagesIn(lockFile)).every(([place, { version, optional, peer }]) => {
      if (place === '' || (installed[place] === undefined && (optional || peer))) return true;
      return installed[place]?.version === version;
    });
  } catch (error) {
    say(
      `cannot read npm's record of node_modules (${error.message}); reinstalling the dependencies`,
    );
    return false;
  }
}

function install(why) {
  // Under an older Node, npm silently skips the tools' native binaries, whose `engines` require a newer one.
  requireNewNode();
  say(why);
  // `--include` overrides an `omit` in the user's npmrc and NODE_ENV=production. Our dependencies need no install
  // scripts.
  const options = [
    '--ignore-scripts',
    '--include=dev',
    '--include=optional',
    '--engine-strict=false',
  ];
  const done = spawnSync('npm', ['ci', ...options, '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd: root,
    stdio: ['ignore', 2, 2],
    env: toolEnv(process.execPath),
  });
  if (done.error) fail(`npm could not be started: ${done.error.message}; install npm`);
  if (done.status !== 0) {
    fail(
      `npm ci failed (${done.status ?? done.signal}); see the output above, fix the problem and try again`,
    );
  }
}

function writeStamp(stamp) {
  mkdirSync(modules, { recursive: true });
  const draft = `${stampFile}.${process.pid}`;
  writeFileSync(draft, stamp);
  renameSync(draft, stampFile);
}

/** Links the CLI into node_modules/.bin, so that `npx trellis` runs this checkout. */
function linkCli() {
  const link = path.join(modules, '.bin', 'trellis');
  if (existsSync(link)) return;
  try {
    symlinkSync('../../bootstrap/trellis.mjs', link);
  } catch (error) {
    if (error.code !== 'EEXIST') say(`could not link node_modules/.bin/trellis: ${error.message}`);
  }
}

function read(file) {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (error.code === 'ENOENT') return null;
    throw error;
  }
}
