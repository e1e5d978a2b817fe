/** Runs the README tour exactly as written, on a host with Docker and no registry. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { repoDir, type HostProcess } from '../../../bootstrap/local-cluster/local-host.ts';
import { makeClient } from '../../../daemon/cli/client.ts';
import type { StatusAnswer } from '../../../daemon/answers/overview.ts';
import { eventually } from '../../await.ts';
import { Testbed } from '../../testbed/testbed.ts';
import { tourLines } from '../../testbed/tour.ts';

let bed: Testbed;

beforeAll(async () => {
  bed = await Testbed.create({ hosts: 1, engines: true, hasTrellis: false });
}, 120_000);

afterAll(() => bed?.destroy());

const isSecret = (word: string): boolean => word.length > 12;

async function startDaemon(): Promise<HostProcess> {
  const host = bed.host(0);
  const daemon = await host.spawn(['sh', '-c', `cd ${repoDir} && exec npm start`], {
    label: 'npm-start',
  });
  const isUp = () => ask('cluster/info');
  await eventually(isUp, { withinMs: 60_000, everyMs: 200, what: 'the daemon responds' });
  return daemon;
}

/** Calls the daemon's socket directly. This is used for polling, because each `npx` call takes a second of CPU time. */
const ask = (call: string): Promise<unknown> =>
  makeClient(`${bed.host(0).rootPath}/run/trellis/trellis.sock`).call(
    call,
    {},
    { timeoutMs: 10_000 },
  );

const typed = (line: string) =>
  bed.host(0).exec(`cd ${repoDir} && ${line}`, { timeoutMs: 150_000 });

const startedAt = (service: 'site' | 'store'): Promise<string> =>
  bed
    .host(0)
    .mustExec(
      `docker inspect -f "{{.Name}} {{.State.StartedAt}}" $(docker ps -q --filter label=trellis.service=sample-${service})`,
    );

test(
  'the five-minute tour works as written, and the sample site keeps running without the daemon',
  { timeout: 400_000 },
  async () => {
    const daemon = await startDaemon();
    // New users rely on this hint.
    const isInvited = (): boolean =>
      daemon.log().includes('In another terminal, try:  npx trellis status');
    await eventually(isInvited, { withinMs: 60_000, what: 'the hint about the next command' });
    const keys = await bed.host(0).mustExec('stat -c %a /var/lib/trellis/first-keys.txt');
    expect(keys.trim()).toBe('600');
    const secret = bed.host(0).readFile('/var/lib/trellis/first-keys.txt');
    expect(secret).toMatch(/^trellis-recovery-1:local:\S+\nPassphrase of operator admin: \S+\n$/);
    for (const word of secret.split(/\s/).filter(isSecret))
      expect(daemon.log()).not.toContain(word);
    const tracked = `${repoDir}/bootstrap/sample/compose.yaml`;
    const original = bed.host(0).readFile(tracked);
    const printed: string[] = [];
    const stores = new Set<string>();
    for (const line of tourLines()) {
      const { code, stdout, stderr } = await typed(line);
      expect(code, `${line}: exit ${code}: ${stdout}${stderr}`).toBe(0);
      printed.push(stdout);
      if (line.includes(' apply ')) stores.add(await startedAt('store'));
    }
    expect(printed).toHaveLength(tourLines().length);
    expect(bed.host(0).readFile(tracked), 'the tour edits only its copy').toBe(original);
    // Exit code 137 would mean that the replaced container ignored SIGTERM and had to be killed.
    const exits = `docker events --since 10m --until "$(date +%s.%N)" --filter event=die --format '{{.Actor.Attributes.exitCode}}'`;
    expect(await bed.host(0).mustExec(exits)).toBe('143\n');
    expect(printed).toContain('Hello from Trellis, visitor 1\n');
    expect(printed).toContain('Welcome from Trellis, visitor 2\n');
    expect([...stores]).toEqual([expect.stringContaining('sample-store')]);
    const before = await startedAt('site');
    expect(before).toContain('sample-site');

    await bed.host(0).mustExec(`kill -TERM ${daemon.pid}`);
    await daemon.exited;
    const isGone = async (): Promise<boolean> =>
      (await bed.host(0).exec('pgrep -f "[d]aemon/main.ts"')).code === 1;
    await eventually(isGone, { withinMs: 30_000, what: 'the daemon exits with npm' });
    expect((await typed('curl -fsS http://127.0.0.1:8080/')).stdout).toBe(
      'Welcome from Trellis, visitor 3\n',
    );

    await startDaemon();
    const isDesired = async (): Promise<boolean> =>
      ((await ask('cluster/status')) as StatusAnswer).ok;
    await eventually(isDesired, { withinMs: 60_000, everyMs: 200, what: 'the desired state' });
    expect(await startedAt('site')).toBe(before);
  },
);
