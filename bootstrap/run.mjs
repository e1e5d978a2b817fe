// Entry point of `npm start`, `npm test` and the other npm scripts. It installs what is missing and then runs the
// target with the locked version of Node. It runs before the installation, so it has no dependencies.
import { spawn } from 'node:child_process';
import os from 'node:os';
import path from 'node:path';
import { ensureEngine } from './checkout/engine.mjs';
import { fullPackages, needPackages, releasePackages, testPackages } from './checkout/packages.mjs';
import { fail, prepare, root, say, toolEnv } from './checkout/setup.mjs';

/** How often to check that the parent npm process is still alive, so that the child can be stopped if npm is killed. */
const parentCheckMs = 250;
const codeDirs = ['daemon', 'crdt', 'plugins', 'bootstrap', 'test'];

/** Each target takes the command's arguments and resolves to its exit status. */
const targets = {
  start,
  // `npm test` runs the essential tests, which take five minutes.
  test: (args) => node(['test/run/main.ts', 'quick', ...args]),
  'test:ci': (args) => node(['test/run/main.ts', 'ci', ...args]),
  'test:full': (args) => node(['test/run/main.ts', 'full', ...args]),
  generate: () => node(['bootstrap/generate/generate.ts']),
  check,
  sim: (args) => node(['test/sim/vopr.ts', ...args]),
  model: withPackages('test/model/check.ts', fullPackages, 'the model checks'),
  e2e: (args) => node(['test/run/main.ts', 'e2e', ...args]),
  bench: withPackages('test/bench/bench.ts', [...testPackages, ...fullPackages], 'the benchmarks'),
  shots: withPackages('test/page/shots.ts', fullPackages, 'the screenshots'),
  build: (args) => node(['bootstrap/release/build.ts', ...args]),
  release: withPackages('bootstrap/release/release.ts', releasePackages, 'release builds'),
  soak: withPackages('test/soak/main.ts', [...testPackages, ...fullPackages], 'the soak test'),
  prepare: preparePackage,
};

const [name = '', ...rest] = process.argv.slice(2);
if (!Object.hasOwn(targets, name))
  fail(`unknown target '${name}'; use one of ${Object.keys(targets).join(', ')}`);
process.chdir(root);
const runtime = prepare();
process.exitCode = await targets[name](rest);

/**
 * Runs Node with these arguments and additional environment variables, forwards signals to it, and resolves to its
 * exit status (128 plus the signal number if it was killed, as in a shell).
 */
function node(args, env = {}) {
  return new Promise((resolve) => {
    const child = spawn(runtime, args, { stdio: 'inherit', env: toolEnv(runtime, env) });
    // Do not forward Ctrl-C from a terminal. The child is in our process group and already receives the signal, and it
    // could treat a second SIGINT as a request to exit immediately.
    const pass = (signal) => (signal === 'SIGINT' && process.stdin.isTTY) || child.kill(signal);
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
    for (const signal of signals) process.on(signal, pass);
    const forgetParent = endWithParent(child);
    const end = (status) => {
      forgetParent();
      for (const signal of signals) process.off(signal, pass);
      resolve(status);
    };
    child.on('error', (error) => {
      say(`${runtime} could not be started: ${error.message}`);
      end(1);
    });
    child.on('exit', (status, signal) => end(status ?? 128 + os.constants.signals[signal]));
  });
}

/**
 * Stops the child when our parent process exits. This is needed because a signal sent to npm only kills the shell
 * between npm and this script, and never reaches us.
 */
function endWithParent(child) {
  if (process.env.npm_lifecycle_event === undefined) return () => undefined;
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    child.kill('SIGTERM');
  }, parentCheckMs);
  return () => clearInterval(timer);
}

/** Returns a target that installs the Debian packages that a script needs, and then runs it. */
function withPackages(script, packages, purpose) {
  return (args) => {
    needPackages(packages, purpose);
    return node([script, ...args]);
  };
}

async function start(args) {
  if (!args.includes('--no-engine')) await ensureEngine();
  const daemonArgs = args.filter((argument) => argument !== '--no-engine');
  // Limiting V8's young-generation heap reduces the idle daemon's memory by about 30 MB, as measured in ADR 2.
  const daemon = ['--max-semi-space-size=1', 'daemon/main.ts', 'daemon', '--auto-init'];
  const cache = { NODE_COMPILE_CACHE: path.join(root, 'node_modules', '.cache', 'compile') };
  return node([...daemon, ...daemonArgs], cache);
}

/** Runs every static check even if one fails, so that a single run reports all problems. */
async function check(args) {
  if (args.length > 0) fail(`the check command takes no arguments, but got: ${args.join(' ')}`);
  const steps = [
    ['tsc'],
    ['tsc', '-p', 'daemon/ui'],
    ['oxlint', ...codeDirs],
    ['oxfmt', '--check', ...codeDirs, 'vitest.config.ts'],
    ['knip'],
  ];
  // The type checker reads the generated API files.
  let status = await node(['bootstrap/generate/api-files.ts']);
  for (const [tool, ...options] of steps) {
    const ended = await node([path.join(root, 'node_modules', '.bin', tool), ...options]);
    if (ended !== 0) say(`check: ${tool} reported problems`);
    status ||= ended;
  }
  return status;
}

/**
 * Builds the npm package. npm runs this before packing the project or installing it from a Git URL. It also runs on
 * `npm install` in a source checkout, where it does nothing because the sources run directly.
 */
async function preparePackage() {
  const isPacked = ['pack', 'publish'].includes(process.env['npm_command'] ?? '');
  if (!isPacked && process.env['INIT_CWD'] === root) return 0;
  return node(['bootstrap/release/npm-package.ts']);
}
