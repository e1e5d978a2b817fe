/** Runs the guide "Promote from staging to production" on real hosts, and then promotes the other kinds of objects. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ChangeList, PromoteAnswer } from '../../plugins/promotion/answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { matchesOutput, readGuide } from '../testbed/guide.ts';
import { makeImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

const [prod, staging] = [0, 1];
const long = { timeout: 600_000 };
const soon = { withinMs: 90_000, everyMs: 500 };
const blocks = readGuide('promote-to-production');
const remaining = blocks.flatMap(({ commands, options }) =>
  commands.map((command) => ({ ...command, exit: Number(options.get('exit') ?? 0) })),
);
let cluster: TestCluster;

const on = async (index: number, script: string) =>
  (await cluster.bed.host(index).mustExec(script, { timeoutMs: 200_000 })).trim();
const inWeb = (index: number, script: string) =>
  on(index, `trellis exec shop-web -- sh -c '${script}'`);

function build(index: number, tag: number, version: string): Promise<string> {
  const command = ['sh', '-c', 'trap exit TERM; httpd -f -h /www & wait'];
  return makeImage(cluster.bed.host(index), `demo/shop:${tag}`, {
    files: { '/www/index.html': version },
    command,
  });
}

/** Runs the guide up to and including the next command that contains `last`. */
async function followGuide(last: string): Promise<void> {
  for (;;) {
    const { host, line, output, exit } = remaining.shift()!;
    const { code, stdout } = await cluster.bed
      .host(host === 'h1' ? prod : staging)
      .exec(`exec 2>&1; ${line}`, { timeoutMs: 200_000 });
    console.log(`${host}$ ${line}\n${stdout}`);
    expect([code, matchesOutput(output, stdout, false)], `${line}\n${stdout}`).toEqual([
      exit,
      true,
    ]);
    if (line.includes(last)) return;
  }
}

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 2 }));
  await Promise.all([cluster.found(['main']), cluster.startDaemon(staging)]);
  for (const { options, text } of blocks)
    if (options.has('save')) cluster.bed.host(staging).writeFile(options.get('save')!, text);
  cluster.bed.host(prod).writeFile('/root/token', 'production-token');
  for (const tag of [1, 2]) await build(staging, tag, `version ${tag}`);
}, 600_000);

afterAll(() => cluster?.destroy());

test(
  'a Compose project reaches production, which keeps its variables, secrets and data',
  long,
  async () => {
    await followGuide('trellis invite');
    await cluster.admit(staging, ['main'], prod, 'staging');
    await cluster.waitReady(1, [staging]);
    await cluster.login(staging);
    await followGuide('trellis apply');
    await inWeb(staging, 'touch /data/staging');
    await followGuide('--set SENDER');
    await inWeb(prod, 'touch /data/production');
    const state = 'echo $(cat /www/index.html) $SENDER $API_TOKEN $SEARCH $WORKERS $(ls /data)';
    expect(await inWeb(prod, state)).toBe(
      'version 1 orders@example.com production-token production',
    );
    // An image with the same name in production's engine must not replace the tested one.
    await build(prod, 2, 'not tested');
    await followGuide('env diff');
    expect(await inWeb(prod, state)).toBe(
      'version 2 orders@example.com production-token production',
    );
    await followGuide('--from prod');
    expect(remaining).toEqual([]);
    expect(await inWeb(prod, state)).toBe(
      'version 1 orders@example.com production-token 8 production',
    );
    expect(await inWeb(staging, state)).toBe(
      'version 2 test@example.com staging-token on 8 staging',
    );
  },
);

test(
  'a site, a large file and a job are promoted with the published image, although its tag was rebuilt',
  long,
  async () => {
    const host = cluster.bed.host(staging);
    await build(staging, 3, 'published');
    const sum = await on(staging, 'head -c 300000 /dev/urandom | tee /root/catalog | md5sum');
    host.writeFile(
      '/root/more.yaml',
      `apiVersion: trellis/v1
files:
  catalog: { content: { from: catalog } }
services:
  blog: { role: main, image: 'demo/shop:3', ports: [{ container: 80 }], files: [{ file: catalog, mount: /catalog }] }
  migrate: { role: main, image: 'demo/shop:3', run: once, command: [echo, migrated] }
sites:
  test.example.com: { service: blog, lb: main, tls: 'off' }
`,
    );
    await on(
      staging,
      'trellis apply -f /root/more.yaml --change blog --wait && trellis change publish blog',
    );
    await build(staging, 3, 'rebuilt');
    await on(staging, 'trellis image push demo/shop:3');
    const promote = [
      'promote',
      'blog',
      '--site',
      'test.example.com=example.com',
      '--yes',
      '--wait',
    ];

    await cluster.signalDaemon(staging, 'KILL');
    const refused = await cluster.trellis(prod, promote);
    expect(refused.stderr).toMatch(/content of files\/catalog.*content of images\/demo\/shop:3/s);
    expect((await cluster.ps(prod)).map(({ service }) => service)).toEqual(['shop-web']);
    await cluster.startDaemon(staging);

    const { warnings } = await eventually(
      () => cluster.json<PromoteAnswer>(prod, [...promote, '--dry-run']),
      soon,
    );
    expect(warnings.join()).toContain('demo/shop:3 has since been rebuilt');
    await cluster.json(prod, promote);
    await eventually(
      async () =>
        (await on(prod, 'curl -fsS -H "Host: example.com" http://127.0.0.1/')) === 'published',
      soon,
    );
    expect(await on(prod, "trellis exec blog -- sh -c 'md5sum </catalog'")).toBe(sum);
    await eventually(
      async () => (await on(prod, 'trellis logs migrate')).includes('migrated'),
      soon,
    );
  },
);

test(
  'a promotion whose client is killed continues, and brings an image that was rebuilt under its old tag',
  long,
  async () => {
    const client = await cluster.bed
      .host(prod)
      .spawn(['sh', '-c', 'echo $$ >/run/client; exec trellis promote images --yes --wait']);
    await eventually(() => client.log().includes('blog'), soon);
    await on(prod, 'kill -KILL $(cat /run/client)');
    await cluster.json(prod, ['promote', 'images', '--yes', '--wait']);
    expect(await on(prod, 'trellis exec blog -- cat /www/index.html')).toBe('rebuilt');
    await eventually(async () => {
      const { changes } = await cluster.json<ChangeList>(staging, ['change', 'ls']);
      return changes.find(({ name }) => name === 'staging-2')?.states['prod'] === 'deployed';
    }, soon);
  },
);
