/** Tests that the pull timeout is measured from the last progress report, using a slow mock engine. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { PluginContext } from '../../../plugins/api.ts';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import { Engine } from '../../../plugins/docker/engine/engine.ts';
import { imagesOf } from '../../../plugins/docker/images/images.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const pullIdleTimeoutMs = 1_000;

/** Pulls from an engine that reports progress for twice the time limit, and then finishes or stalls. */
async function pull(ending: 'finish' | 'stall'): Promise<string> {
  const stateDir = mkdtempSync(join(tmpdir(), 'trellis-pull-'));
  const server = createServer((request, response) => {
    if (request.method === 'GET') return void response.end('{"Id":"sha256:pulled"}');
    let linesLeft = 20;
    const timer = setInterval(() => {
      if (linesLeft-- > 0) response.write('{"progressDetail":{}}\n');
      else if (ending === 'finish') response.end();
    }, pullIdleTimeoutMs / 10);
    response.on('close', () => clearInterval(timer));
  });
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
    rmSync(stateDir, { recursive: true });
  });
  await once(server.listen(join(stateDir, 'docker.sock')), 'listening');
  const quiet = (): void => undefined;
  const log = { debug: quiet, info: quiet, warn: quiet };
  const context = { timers: new Timers(systemClock), stateDir, log } as unknown as PluginContext;
  const endpoint = `unix://${stateDir}/docker.sock`;
  const config = { ...defaultDockerConfig, endpoint, pullIdleTimeoutMs };
  const parts = { engine: new Engine(context, config, []), context, config, repository: 'own' };
  return await imagesOf(parts as Parameters<typeof imagesOf>[0]).pulls.byName('r.test/large:1');
}

test('lets a pull that makes progress exceed the timeout', async () => {
  expect(await pull('finish')).toBe('sha256:pulled');
});

test('aborts a pull that stalls', async () => {
  await expect(pull('stall')).rejects.toMatchObject({ code: 'IMAGE_UNAVAILABLE' });
});
