// Runs a command in the foreground for `npm start`, `npm test` and the other npm scripts. Written in plain JavaScript
// so that it runs on Node 18 and later.
import { spawn } from 'node:child_process';
import os from 'node:os';
import { say } from './setup.mjs';

/** How often to check that the parent npm process is still alive, so that the child can be stopped if npm is killed. */
const parentCheckMs = 250;

/**
 * Runs a program, forwards signals to it, and resolves to its exit status (128 plus the signal number if it was killed,
 * as in a shell).
 *
 * @param {string} program
 * @param {readonly string[]} args
 * @param {{ env: NodeJS.ProcessEnv }} options
 * @returns {Promise<number>}
 */
export function run(program, args, { env }) {
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: 'inherit', env });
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
      say(`${program} could not be started: ${error.message}`);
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
