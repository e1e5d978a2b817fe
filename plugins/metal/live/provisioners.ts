/** The live system's requests to the provisioners. Each moves on to the next provisioner if one fails. */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { ClusterId } from '../../../crdt/ids.ts';
import type { SystemVersion } from '../records.ts';
import { bootPort, liveDir } from '../constants.ts';
import { runSlow } from '../../shared/run-slow.ts';
import { Timers } from '../../timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

export interface LiveConfig {
  readonly clusterId: ClusterId;
  readonly servername: string;
  readonly ca: string;
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  /** The version for `trellis live repair`. */
  readonly version: SystemVersion;
}

export class Provisioners {
  readonly config: LiveConfig;
  readonly timers = new Timers(systemClock);
  #current = 0;

  constructor(config: LiveConfig) {
    this.config = config;
  }

  call(path: string, body?: object): Promise<string> {
    const { ca, servername } = this.config;
    return this.#retry(async (server) => {
      const sent = request({
        ...server,
        ca,
        servername,
        path,
        method: body ? 'POST' : 'GET',
        signal: this.timers.timeout(10_000),
      });
      const [response] = (await once(sent.end(body && JSON.stringify(body)), 'response')) as [
        IncomingMessage,
      ];
      const answer = await text(response);
      if (response.statusCode !== 200)
        throw new Error(`HTTP ${response.statusCode}: ${answer.slice(0, 200)}`);
      return answer;
    });
  }

  /** Returns the path of a system's file. The image that this machine booted is already in memory. */
  async download(hash: string, dir: string): Promise<string> {
    if (existsSync(join(liveDir, hash))) return join(liveDir, hash);
    const path = join(dir, hash);
    const options = ['-fsS', '-C-', '-y10', '--connect-timeout', '5', '--create-dirs', '-o', path];
    await this.#retry(({ host }) =>
      runSlow('curl', ...options, `http://${host}:${bootPort}/files/${hash}`),
    );
    return path;
  }

  async #retry<T>(attempt: (server: LiveConfig['servers'][number]) => Promise<T>): Promise<T> {
    const { servers } = this.config;
    for (let failures = 0; ; failures++) {
      const index = this.#current;
      try {
        return await attempt(servers[index]!);
      } catch (error) {
        if (failures === 30) throw error;
        this.#current = (index + 1) % servers.length;
        await this.timers.pause(2_000);
      }
    }
  }
}
