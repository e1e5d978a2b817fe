import { describe, expect, test } from 'vitest';
import type { Belongings } from '../../explorer/belongings.ts';
import { commandEffectMs, faultEffectMs, Neighbors } from '../../explorer/neighbors.ts';

const first: Belongings = {
  isDeploying: false,
  containers: ['blog-db a on h1'],
  hosts: ['h1'],
  images: ['one'],
  uses: ['shop'],
  data: new Map([['shop', ['a', 'b']]]),
  snapshots: ['before'],
  domains: ['example.test/blog'],
  secrets: ['blog.password 1'],
};
const recreated = { containers: ['blog-db b on h1'] };
const moved = { containers: ['blog-db b on h2'], hosts: ['h2'] };
const stopped = { containers: [], hosts: [], images: [], uses: [], data: new Map() };
const deployShop = 'apply -f /root/shop/compose.yaml';

/** Watches `blog` beside `shop`. */
class Watch {
  blog = first;
  readonly neighbors: Neighbors;
  #nowMs = 0;

  constructor(sharesImages = false) {
    const observe = async (names: readonly string[]): Promise<Map<string, Belongings>> =>
      new Map(names.includes('blog') ? [['blog', this.blog]] : []);
    const observer = { nowMs: () => this.#nowMs, observe };
    this.neighbors = new Neighbors(['shop', 'blog'], observer, sharesImages);
  }

  /** Runs a command that changes `blog`, and waits for its effects. */
  async run(line: string, change: Partial<Belongings> = {}, preview = ''): Promise<void> {
    const command = await this.neighbors.begin(line);
    command.previewed(preview);
    command.end(true);
    await this.wait(commandEffectMs, change);
  }

  async wait(delayMs: number, change: Partial<Belongings> = {}): Promise<void> {
    this.#nowMs += delayMs;
    this.blog = { ...this.blog, ...change };
    await this.neighbors.check();
  }
}

describe('the Neighbors check', () => {
  test.each<[string, Partial<Belongings>]>([
    ['+ container: blog-db b on h1', recreated],
    ['+ container: blog-db b on h2', moved],
    ['+ image: two', { images: ['two'] }],
    ['- data: b', { data: new Map([['shop', ['a', 'c']]]) }],
    ['- snapshot: before', { snapshots: [] }],
    ['- domain: example.test/blog', { domains: [] }],
    ['+ secret: blog.password 2', { secrets: ['blog.password 2'] }],
  ])("reports '%s' after a command for another project", async (text, change) => {
    await expect(new Watch().run(deployShop, change)).rejects.toThrow(text);
  });

  test('counts a comparison, and accepts new writes', async () => {
    const watch = new Watch();
    await watch.run(deployShop, { data: new Map([['shop', ['a', 'b', 'c']]]) });
    expect(watch.neighbors.comparisons).toBe(1);
  });

  test('accepts a change that the dry run names, but a domain needs the name of its project', async () => {
    await new Watch().run(deployShop, recreated, 'blog-db restarts');
    await new Watch().run(deployShop, { domains: [] }, 'takes the site from blog');
    const taken = new Watch().run(deployShop, { domains: [] }, 'example.test/blog: blog-web');
    await expect(taken).rejects.toThrow('- domain');
  });

  test('accepts another image only below level 10, and only if the dry run names the project', async () => {
    const watch = new Watch(true);
    await watch.run(deployShop, { images: ['two'] }, 'blog-db restarts');
    await watch.run('env set level 10');
    await expect(watch.run(deployShop, { images: ['3'] }, 'blog-db')).rejects.toThrow('+ image: 3');
    await expect(new Watch(true).run(deployShop, { images: ['two'] })).rejects.toThrow('+ image');
  });

  test('finds the image that a project was given while it was stopped', async () => {
    const watch = new Watch();
    await watch.run(deployShop);
    await watch.run('project stop blog', stopped);
    await watch.run(deployShop);
    await expect(watch.run('project start blog', { images: ['two'] })).rejects.toThrow('+ image');
  });

  test('finds lost data when its database responds again', async () => {
    const watch = new Watch();
    await watch.run('storage rollback shop', { data: new Map() });
    const started = watch.run('project start shop', { data: new Map([['shop', ['a']]]) });
    await expect(started).rejects.toThrow('- data: b');
  });

  test('requires a command that stops a database to name its users', async () => {
    await new Watch().run('down shop', {}, 'blog uses shop');
    await expect(new Watch().run('down shop')).rejects.toThrow('- database: shop');
  });

  test.each(['env set level 10', 'project isolate blog'])(
    'lets `%s` change nothing, whatever it names',
    async (line) => {
      await expect(new Watch().run(line, recreated, 'blog')).rejects.toThrow('+ container');
    },
  );

  test("blames no command while the project's own command may take effect", async () => {
    const watch = new Watch();
    const own = await watch.neighbors.begin('service restart blog-db');
    await watch.run(deployShop, recreated);
    own.end(true);
    await watch.wait(commandEffectMs);
    expect(watch.neighbors.comparisons).toBe(0);
    await expect(watch.run(deployShop, first)).rejects.toThrow('+ container');
  });

  test('blames no command for the effects of a fault or of a command for a host', async () => {
    const watch = new Watch();
    await watch.run('host drain h1', moved);
    await watch.run(deployShop, first);
    await watch.wait(faultEffectMs);
    await watch.neighbors.during(async () => undefined);
    await watch.run(deployShop, recreated);
    await watch.wait(faultEffectMs);
    await watch.run(deployShop, moved);
    await expect(watch.run(deployShop, { containers: [] })).rejects.toThrow('- container');
  });

  test('blames a command for a deployment that it starts, but not for one in progress', async () => {
    const watch = new Watch();
    await watch.wait(0, { isDeploying: true });
    await watch.run(deployShop, { ...recreated, images: ['two'], isDeploying: false });
    await expect(watch.run(deployShop, { ...first, isDeploying: true })).rejects.toThrow('+ image');
  });

  test('blames no command for a change long after it', async () => {
    const watch = new Watch();
    await watch.run(deployShop);
    await watch.wait(60_000, recreated);
    await watch.run(deployShop);
    expect(watch.neighbors.comparisons).toBe(2);
  });
});
