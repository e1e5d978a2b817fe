// Sets up a source checkout with its locked dependencies and a Node 24 runtime. It runs first, so it is plain
// JavaScript without dependencies that works on Node 18 and later. If everything is up to date, it only reads two small
// files.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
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

/** Brings node_modules in line with package-lock.json if necessary, and returns the path of the Node 24 runtime. */
export function prepare() {
  const stamp = lockStamp();
  if (read(stampFile) !== stamp) {
    if (!isInstalled())
      install('installing the dependencies from package-lock.json (first run only)');
    writeStamp(stamp);
  }
  if (findRuntime() === null) {
    install(
      'the Node 24 runtime is missing from node_modules; reinstalling with optional packages',
    );
    writeStamp(stamp);
  }
  linkCli();
  const runtime = findRuntime();
  if (runtime === null) {
    fail(
      `no Node 24 runtime: the package node-linux-${process.arch} could not be installed for ${process.platform}-${process.arch}; ` +
        'install Node 24.12 or newer and use it to run this command',
    );
  }
  return runtime;
}

/**
 * Returns the Node runtime to use. Prefers the one from the npm registry, so that everyone runs the same version, and
 * then the current one if it is new enough. Otherwise returns null.
 */
function findRuntime() {
  const packaged = path.join(modules, runtimePackage, 'bin', 'node');
  if (existsSync(packaged)) return packaged;
  return isNewEnough(process.versions.node) ? process.execPath : null;
}

/** Whether a version such as '24.21.0' is at least 24.12, the first with stable type stripping. */
function isNewEnough(version) {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  return major > 24 || (major === 24 && minor >= 12);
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
  say(why);
  const dir = mkdtempSync(path.join(os.tmpdir(), 'trellis-setup-'));
  try {
    const node = isNewEnough(process.versions.node) ? process.execPath : fetchRuntime(dir);
    // `--include` overrides an `omit` in the user's npmrc and NODE_ENV=production. Our dependencies need no install
    // scripts.
    const options = [
      '--ignore-scripts',
      '--include=dev',
      '--include=optional',
      '--engine-strict=false',
    ];
    npm(node, ['ci', ...options, '--no-audit', '--no-fund', '--loglevel=error'], root);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

/**
 * Downloads the Node runtime first and verifies it against the lock file. Under an older Node, npm silently skips
 * optional packages whose `engines` require a newer one, which includes the tools' native binaries.
 */
function fetchRuntime(dir) {
  const locked = packagesIn(lockFile)[`node_modules/${runtimePackage}`];
  if (locked === undefined) {
    fail(
      `there is no Node package for ${process.platform}-${process.arch}; install Node 24.12 or newer and use it to run this command`,
    );
  }
  const wanted = `${runtimePackage}@${locked.version}`;
  npm(process.execPath, ['pack', wanted, '--silent', '--pack-destination', dir], dir);
  const archive = path.join(dir, `${runtimePackage}-${locked.version}.tgz`);
  const found = 'sha512-' + createHash('sha512').update(readFileSync(archive)).digest('base64');
  if (found !== locked.integrity)
    fail(`${wanted} does not match the checksum in package-lock.json; nothing was installed`);
  const unpacked = spawnSync('tar', ['-xzf', archive, '-C', dir, 'package/bin/node'], {
    stdio: ['ignore', 2, 2],
  });
  if (unpacked.status !== 0)
    fail('could not unpack the Node runtime; check the free space in the temporary directory');
  return path.join(dir, 'package', 'bin', 'node');
}

function npm(node, args, cwd) {
  const script = process.env['npm_execpath'];
  const isScript = script !== undefined && /\.c?js$/.test(script) && existsSync(script);
  const done = spawnSync(isScript ? node : 'npm', [...(isScript ? [script] : []), ...args], {
    cwd,
    stdio: ['ignore', 2, 2],
    env: {
      ...process.env,
      PATH: path.dirname(node) + path.delimiter + (process.env['PATH'] ?? ''),
    },
  });
  if (done.error) fail(`npm could not be started: ${done.error.message}; install npm`);
  if (done.status !== 0) {
    fail(
      `npm ${args[0]} failed (${done.status ?? done.signal}); see the output above, fix the problem and try again`,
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
