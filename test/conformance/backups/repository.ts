/** A real restic repository in a temporary directory. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { Restic } from '../../../plugins/backups/restic/restic.ts';
import { resticReleases } from '../../testbed/restic-programs.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { Timers } from '../../../plugins/timers.ts';

const timers = new Timers(systemClock);

export const options = { signal: new AbortController().signal };

export class TestRepository {
  readonly dir = mkdtempSync(join(tmpdir(), 'trellis-restic-'));
  readonly spec = { name: 'nas', url: join(this.dir, 'nas'), passwordSecret: 'password' };

  /** Creates the repository with a release of restic, which the tests of the current suite then use. */
  constructor(release: keyof typeof resticReleases) {
    const path = process.env['PATH'];
    beforeAll(async () => {
      process.env['PATH'] = `${await resticReleases[release]()}:${path}`;
      await this.on('h1').run(['init'], options);
    }, 600_000);
    afterAll(() => {
      process.env['PATH'] = path;
      rmSync(this.dir, { recursive: true, force: true });
    });
  }

  /** Returns restic as a host runs it. */
  on(hostId: string, text = 'password'): Restic {
    const secrets = { credential: (name: string) => ({ name, version: '', text, isNeeded: true }) };
    const [runDir, stateDir] = [join(this.dir, hostId, 'run'), join(this.dir, hostId, 'state')];
    return new Restic({ hostId, secrets, runDir, stateDir, clock: systemClock, timers }, this.spec);
  }
}
