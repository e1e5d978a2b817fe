/** Tests that commands for different projects can run at the same time, in a simulated cluster. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { Chained } from '../../page/chained.ts';
import { cli } from '../promotion/fixture.ts';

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

async function run(line: string): Promise<string> {
  const { exit, error, out } = await cli(chain, line);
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

const apply = (path: string, flags = '') =>
  run(`apply -f ${path} --prune --yes --no-push --verbose ${flags}`.trim());

test('a command for one project does not describe the saved changes of another as its own', async () => {
  await start(1);
  await apply(compose('shop', ['web', 'old']));
  await apply(compose('blog', ['web', 'old']));
  await apply(compose('blog', ['web', 'new'], { environment: { A_TOKEN: 'zq1' } }), '--no-plan');
  for (const line of ['project restart shop --dry-run', 'project stop shop --dry-run']) {
    const said = await run(line);
    expect(said, line).not.toMatch(/blog[-.]/);
    expect(said, line).toContain('changes that another command has saved, to blog');
  }
  expect(await run('plan')).toContain('blog-old');
});
