// Ensures that a container engine is available for `npm start`. A running engine is used as is. Otherwise Docker is
// installed (on Debian) and started, which requires root. If that is not possible, the daemon still runs and reports
// what is missing.
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, openSync } from 'node:fs';
import http from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { enginePackages, installPackages, missingPackages, onPath } from './packages.mjs';
import { say } from './setup.mjs';

const readyWithinMs = 40_000;
const logFile = '/var/log/trellis-dockerd.log';

export async function ensureEngine() {
  const endpoint = process.env['DOCKER_HOST'] ?? 'unix:///var/run/docker.sock';
  if (!endpoint.startsWith('unix://')) return; // A custom, possibly remote engine is left alone. The daemon reports its status.
  const socket = endpoint.slice('unix://'.length);
  if (await respondsToPing(socket)) return;
  const isOurPlace = socket === '/var/run/docker.sock' || socket === '/run/docker.sock';
  if (!isOurPlace)
    return say(`no container engine is responding at ${endpoint}; continuing without one`);
  if (process.getuid?.() !== 0)
    return say(
      `no container engine is responding at ${endpoint}, and installing or starting one requires root; continuing without one`,
    );
  const missing = missingPackages(enginePackages);
  if (missing.length > 0 && !onPath('apt-get'))
    return say(
      'no container engine found, and automatic installation requires Debian: install Docker yourself; continuing without one',
    );
  if (missing.length > 0) {
    say(
      `no container engine found: installing ${missing.join(' ')} (to skip this, run: npm start -- --no-engine)`,
    );
    installPackages(missing);
  }
  await startEngine(socket);
}

async function startEngine(socket) {
  if (existsSync('/run/systemd/system')) {
    say('starting the container engine: systemctl start docker');
    spawnSync('systemctl', ['start', 'docker'], { stdio: ['ignore', 2, 2] });
  } else {
    say(
      `starting the container engine: dockerd, logging to ${logFile} (it keeps running after Trellis exits)`,
    );
    mkdirSync('/var/log', { recursive: true });
    const log = openSync(logFile, 'a', 0o640);
    const child = spawn('dockerd', ['--live-restore'], {
      detached: true,
      stdio: ['ignore', log, log],
    });
    child.on('error', (error) => say(`dockerd could not be started: ${error.message}`));
    child.unref();
  }
  const deadline = Date.now() + readyWithinMs;
  while (Date.now() < deadline) {
    if (await respondsToPing(socket)) return say('the container engine is ready');
    await pause(200);
  }
  say(
    `the container engine did not respond within ${readyWithinMs / 1000} s (see ${logFile} or the journal); continuing without it`,
  );
}

/** Whether a container engine on this unix socket responds to a ping within two seconds. */
function respondsToPing(socket) {
  return new Promise((resolve) => {
    const request = http.get({ socketPath: socket, path: '/_ping', agent: false, timeout: 2000 });
    request.on('response', (response) => resolve(response.resume().statusCode === 200));
    request.on('timeout', () => request.destroy()).on('error', () => resolve(false));
  });
}
