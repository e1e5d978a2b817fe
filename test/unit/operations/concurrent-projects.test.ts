/** Tests that commands for different projects can run at the same time, in a simulated cluster. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { Chained } from '../../page/chained.ts';
import { runCli } from '../../../daemon/cli/run.ts';
import { fakeTerminal } from '../cli/terminal.ts';
import type { CallHooks } from '../../../daemon/commands/client.ts';

let chain: Chained;
let dir: string;

async function start(hostCount: number): Promise<void> {
  chain = await Chained.make(Array.from({ length: hostCount }, () => 'prod'));
  dir = mkdtempSync(join(tmpdir(), 'trellis-concurrent-'));
}

afterEach(async () => {
  rmSync(dir, { recursive: true });
  await chain.world.stop();
});

async function run(line: string, host = 0): Promise<string> {
  const terminal = fakeTerminal({});
  const client = {
    call: (name: string, params: object, hooks?: CallHooks) =>
      chain.world.call(name, params, {
        host,
        control: { progress: (...line) => hooks?.onProgress?.(...line) },
      }),
    open: () => Promise.reject(new Error('no streams')),
  };
  const exit = await runCli(line.split(' '), terminal, () => client);
  const [out, error] = [terminal.stdout(), terminal.stderr()];
  expect(exit, out + error).toBe(0);
  return out + error;
}

/** Writes a project with these services, and returns its directory. */
function compose(name: string, keys: readonly string[], more = {}): string {
  const services = Object.fromEntries(keys.map((key) => [key, { image: 'demo/web:1', ...more }]));
  mkdirSync(join(dir, name), { recursive: true });
  writeFileSync(join(dir, name, 'compose.yaml'), stringify({ name, services }));
  return join(dir, name);
}

const apply = (path: string, flags = '', host = 0) =>
  run(`apply -f ${path} --prune --yes --no-push --verbose ${flags}`.trim(), host);

test('a command for one project does not describe the saved changes of another as its own', async () => {
  await start(1);
  await apply(compose('shop', ['web', 'old']));
  await apply(compose('blog', ['web', 'old']));
  await apply(compose('blog', ['web', 'new'], { environment: { A_TOKEN: 'zq1' } }), '--no-plan');
  const shop = compose('shop', ['web', 'new']);
  for (const line of [
    `plan -f ${shop}`,
    'down shop --dry-run',
    'project restart shop --dry-run',
    'project stop shop --dry-run',
  ]) {
    const said = await run(line);
    expect(said, line).not.toMatch(/blog[-.]/);
    expect(said, line).toContain('changes that another command has saved, to blog');
  }
  expect(await run('plan')).toContain('blog-old');
  const said = (await apply(shop)) + (await run('project deployments shop 2 --log'));
  expect([said.includes('shop-old'), said.match(/.*blog[-.].*/)]).toEqual([true, null]);
});

test('`apply --prune --wait` and `down` of different projects report and await only their own', async () => {
  await start(1);
  await apply(compose('shop', ['web', 'old']), '--wait');
  await apply(compose('blog', ['web', 'db']), '--wait');
  const [applied, removed] = await Promise.all([
    apply(compose('shop', ['web', 'new']), '--wait'),
    run('down blog --yes'),
  ]);
  expect([applied.includes('shop-old'), applied.match(/.*blog-.*/)]).toEqual([true, null]);
  expect([removed.includes('blog-db'), removed.match(/.*shop-.*/)]).toEqual([true, null]);
});

test('--wait awaits the removed containers of its own project only', async () => {
  await start(1);
  await apply(compose('blog', ['web', 'stuck']), '--wait');
  chain.world.behaviors.set('blog-stuck', { isStubborn: true });
  await expect(apply(compose('blog', ['web']), '--wait --timeout 20s')).rejects.toThrow(
    'blog-stuck-0',
  );
  expect(await apply(compose('shop', ['web']), '--wait --timeout 20s')).not.toContain('blog');
  expect(await run('project restart shop --wait --timeout 20s')).not.toContain('blog');
  expect(await run('down shop --yes')).not.toContain('blog');
});

test.each([
  { from: 'one host', hosts: 1, fields: {} },
  { from: 'three hosts', hosts: 3, fields: {} },
  { from: 'two hosts, with memory limits', hosts: 2, fields: { mem_limit: '64m' } },
])('ten projects that are applied at once from $from are spread evenly', async (one) => {
  await start(3);
  const names = Array.from({ length: 10 }, (_, index) => `app${index}`);
  const outputs = await Promise.all(
    names.map((name, index) => apply(compose(name, ['web'], one.fields), '', index % one.hosts)),
  );
  chain.world.pass(10_000);
  const { placements } = chain.world.host(0).node.committedPlan()!.plan;
  const counts = [...Map.groupBy(placements, ({ host }) => host).values()].map(
    ({ length }) => length,
  );
  expect(counts.toSorted((a, b) => a - b)).toEqual([3, 3, 4]);
  expect(outputs.map((said) => [...new Set(said.match(/app\d-web/g))])).toEqual(
    names.map((name) => [`${name}-web`]),
  );
});
