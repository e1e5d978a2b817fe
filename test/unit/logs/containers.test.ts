import { appendFileSync, existsSync, mkdtempSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { ContainerCollector } from '../../../plugins/logs/collect/containers.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import { testSize } from '../../run/test-size.ts';
import { LogRig, numbers } from './rig.ts';

const root = mkdtempSync(join(tmpdir(), 'trellis-logs-'));
const gap = expect.stringMatching(/^\[gap\]/) as string;

/** Writes and rotates files as the json-file driver does, and collects them. */
class Container {
  readonly dir = mkdtempSync(`${root}/`);
  readonly path = `${this.dir}/json.log`;
  rig!: LogRig;
  collector: ContainerCollector | undefined;
  written = 0;
  atMs = Date.now() + 3_600_000;

  async restartDaemon(): Promise<this> {
    this.collector?.close();
    const rig = (this.rig = await LogRig.open(`${this.dir}/log`));
    const { cursors } = rig.store.writers.service;
    this.collector = new ContainerCollector({
      intake: rig.intake,
      clock: rig.clock,
      cursors,
      masker: () => rig.masker,
    });
    return this;
  }

  entry(log: string, atMs = ++this.atMs): string {
    return `${JSON.stringify({ log, stream: 'stdout', time: new Date(atMs).toISOString() })}\n`;
  }

  print(count = 2): void {
    appendFileSync(
      this.path,
      numbers(this.written, count)
        .map((one) => this.entry(`${one}\n`))
        .join(''),
    );
    this.written += count;
  }

  rotate(): void {
    if (existsSync(`${this.path}.1`)) renameSync(`${this.path}.1`, `${this.path}.2`);
    renameSync(this.path, `${this.path}.1`);
    this.print();
  }

  async poll(): Promise<void> {
    const file = {
      id: 'abc',
      service: 'shop',
      instance: 'shop-0',
      path: this.path,
      isRunning: true,
      lacksSecrets: false,
    };
    this.collector!.follow(existsSync(this.path) ? [file] : []);
    await this.collector!.poll();
  }

  async collect(): Promise<string[]> {
    await this.poll();
    await this.rig.store.flush();
    return await this.rig.texts();
  }
}

async function started(): Promise<Container> {
  const container = await new Container().restartDaemon();
  container.print();
  await container.collect();
  return container;
}

afterAll(() => rmSync(root, { recursive: true }));

describe("a container's output", () => {
  test('is never repeated, and never missing without a gap, through rotations and crashes', async () => {
    const step = fc.constantFrom('print', 'rotate', 'rotate', 'poll', 'collect', 'restartDaemon');
    const property = fc.property(fc.array(step, { minLength: 8, maxLength: 25 }), async (steps) => {
      const container = await started();
      for (const name of steps) await container[name]();
      const texts = await container.collect();
      container.collector!.close();
      let last = -1;
      for (const [index, text] of texts.entries()) {
        if (text.startsWith('[gap]')) continue;
        expect(Number(text)).toBeGreaterThan(last);
        if (Number(text) > last + 1) expect(texts[index - 1]).toEqual(gap);
        last = Number(text);
      }
      expect(last).toBe(container.written - 1);
    });
    await fc.assert(property, { numRuns: testSize({ quick: 20, full: 200 }) });
  });

  test('has no gap if the rotated files still exist, or the container is removed while it is followed', async () => {
    const container = await started();
    container.rotate();
    container.rotate();
    await container.restartDaemon();
    await container.poll();
    container.print();
    rmSync(container.path);
    expect(await container.collect()).toEqual(numbers(0, 8));
    await container.collect();
    expect([...container.rig.store.writers.service.cursors.keys()]).toEqual(['start']);
  });

  test('has a gap if the container was removed while the daemon was stopped', async () => {
    const container = await started();
    rmSync(container.path);
    await container.restartDaemon();
    await container.collect();
    expect(await container.rig.texts({ services: ['shop'] })).toContainEqual(gap);
  });

  test('continues after a truncation to the same size, and after a torn entry', async () => {
    const container = await started();
    truncateSync(container.path);
    container.print();
    await container.poll();
    container.print(1);
    await container.poll();
    appendFileSync(container.path, '{"log":"to\0\0\0');
    container.print(1);
    expect(await container.collect()).toEqual(['0', '1', gap, '2', '3', '4', gap, '5']);
  });

  test('is not collected from before the log began', async () => {
    const container = await new Container().restartDaemon();
    appendFileSync(container.path, container.entry('old\n', 5_000).repeat(20_000));
    container.print();
    expect(await container.collect()).toEqual(['0', '1']);
  });

  test('shows no part of a secret at which the engine split a line', async () => {
    const container = await started();
    container.rig.masker = new Masker(['correct-horse-battery']);
    const pieces = ['correct-horse'.padStart(16 << 10), '-battery\n'];
    appendFileSync(
      container.path,
      pieces.map((log) => container.entry(log, container.atMs)).join(''),
    );
    expect((await container.collect()).map((text) => text.trim())).toEqual(['0', '1', '…']);
  });

  test.each([
    ['a burst is collected late but completely', 0, []],
    ['a flood is skipped up to its last lines', 3_000, [gap]],
  ])('is limited: %s', async (_, perSecond, gaps) => {
    const container = await started();
    container.print(18_000);
    for (let second = 0; second < 10; second++, container.rig.nowMs += 1_000) {
      if (second < 6) container.print(perSecond);
      await container.poll();
    }
    const texts = await container.collect();
    expect(texts.filter((text) => text.startsWith('['))).toEqual(gaps);
    expect(texts.length === container.written).toBe(perSecond === 0);
    expect(texts.at(-1)).toBe(String(container.written - 1));
  });
});
