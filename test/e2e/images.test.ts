/**
 * Tests that an image on one host can run on all hosts. Each layer crosses each link once, a new version transfers only
 * its new layers, and an interrupted transfer resumes.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ImageRow } from '../../daemon/answers/image.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const mb = 2 ** 20;
const layerBytes = 20 * mb;
/** Allows for framing, headers, gossip and the small blobs that accompany the layers. */
const overhead = 1.12;
const slackBytes = 2 * mb;
const blobsDir = '/var/lib/trellis/blobs';
const timings: Record<string, number> = {};

const desired = (tag: string) => `
apiVersion: trellis/v1
roles: { web: {} }
services:
  big:
    role: web
    image: demo/big:${tag}
    count: { perHost: { min: 1, max: 1 } }
    stopGrace: 1s
`;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['web'], ['web'], ['web']] });
  await makeImage(cluster.bed.host(0), 'demo/base:1');
});
afterAll(async () => {
  await cluster?.destroy();
  console.log('images:', timings);
});

/** Builds an image on h1 from the base image `from`, with one layer of random bytes for each size. */
async function build(tag: string, from: string, sizesBytes: readonly number[]): Promise<void> {
  const dir = `/run/build-${tag}`;
  const files = sizesBytes.map((bytes, n) => ({ name: `layer-${tag}-${n}`, bytes }));
  const made = files.map(({ name, bytes }) => `head -c ${bytes} /dev/urandom > ${dir}/${name}`);
  const lines = [`FROM ${from}`, ...files.map(({ name }) => `COPY ${name} /${name}`)];
  await cluster.bed.host(0).mustExec(
    `mkdir -p ${dir}
    ${made.join('\n')}
    printf '${lines.join('\\n')}\\n' > ${dir}/Dockerfile
    DOCKER_BUILDKIT=0 docker build -q -t demo/big:${tag} ${dir} && rm -r ${dir}`,
    { timeoutMs: 90_000 },
  );
}

async function receivedBytes(host: number): Promise<number> {
  return (await cluster.bed.switch.traffic(host)).receivedBytes;
}

/** Returns how many bytes of blobs the host's daemon has downloaded since it started. */
async function fetchedBytes(host: number): Promise<number> {
  const text = await cluster.bed
    .host(host)
    .mustExec('curl -fsS --unix-socket /run/trellis/trellis.sock http://d/metrics');
  return Number(/^trellis_blob_fetched_bytes_total (\d+)$/m.exec(text)?.[1]);
}

async function runsEverywhere(tag: string, withinMs = 90_000): Promise<void> {
  await eventually(
    async () => {
      for (const index of [0, 1, 2]) {
        const { stdout } = await cluster.bed
          .host(index)
          .docker(['ps', '--format', '{{.Names}} {{.Image}}']);
        const names = stdout.split('\n').filter((line) => line.includes('-big-'));
        expect(names, `h${index + 1}`).toHaveLength(1);
        const name = names[0]?.split(' ')[0] ?? '';
        const files = await cluster.bed.host(index).docker(['exec', name, 'ls', '/']);
        expect(files.stdout, `h${index + 1}`).toContain(`layer-${tag}-0`);
      }
      return true;
    },
    { withinMs, everyMs: 500, what: `demo/big:${tag} runs on all hosts` },
  );
}

/** Returns the size of the largest partially downloaded blob. */
function partBytes(host: number): number {
  const dir = join(cluster.bed.host(host).rootPath, blobsDir, 'parts');
  return Math.max(0, ...readdirSync(dir).map((name) => statSync(join(dir, name)).size));
}

/** Returns the hosts that have this manifest in their blob store. */
function holdersOf(manifest: string): number[] {
  return [0, 1, 2].filter((index) => {
    const path = join(blobsDir, 'sha256', manifest.slice(0, 2), manifest);
    return existsSync(join(cluster.bed.host(index).rootPath, path));
  });
}

/** Expects the SHA-256 hash of every blob to match its file name. */
async function assertVerified(host: number): Promise<void> {
  const script = `cd ${blobsDir}/sha256 && for f in */*; do echo "$(sha256sum < $f | cut -c1-64) \${f#*/}"; done`;
  const lines = (await cluster.bed.host(host).mustExec(script)).trim().split('\n');
  expect(lines.length).toBeGreaterThan(3);
  for (const line of lines) expect(line.split(' ')[0]).toBe(line.split(' ')[1]);
}

describe('an image on one host', { timeout: 150_000 }, () => {
  it('runs on all hosts, and each layer crosses each link at most once', async () => {
    await build('1', 'demo/base:1', [layerBytes, layerBytes, layerBytes]);
    const before = await Promise.all([0, 1, 2].map(receivedBytes));
    const start = performance.now();
    await cluster.mustApply(0, desired('1'), ['--wait']);
    timings['62 MB to two hosts, ms'] = Math.round(performance.now() - start);
    await runsEverywhere('1');
    const after = await Promise.all([0, 1, 2].map(receivedBytes));
    const [atFirst, ...others] = after.map((bytes, index) => bytes - (before[index] ?? 0));
    timings['received by h2, MB'] = Math.round((others[0] ?? 0) / mb);
    timings['received by h3, MB'] = Math.round((others[1] ?? 0) / mb);
    for (const bytes of others) {
      expect(bytes).toBeGreaterThan(3 * layerBytes);
      expect(bytes).toBeLessThan(3 * layerBytes * overhead + 2 * slackBytes);
    }
    // The source host receives nothing but acknowledgments.
    expect(atFirst).toBeLessThan(3 * slackBytes);
    for (const index of [1, 2]) await assertVerified(index);
  });

  it('transfers only the new layers of a new version', async () => {
    await build('2', 'demo/big:1', [4 * mb]);
    const before = await Promise.all([1, 2].map(receivedBytes));
    await cluster.mustApply(0, desired('2'), ['--wait']);
    await runsEverywhere('2');
    const after = await Promise.all([1, 2].map(receivedBytes));
    for (const [at, bytes] of after.entries()) {
      timings[`new version received by h${at + 2}, kB`] = Math.round(
        (bytes - (before[at] ?? 0)) / 1024,
      );
      expect(bytes - (before[at] ?? 0)).toBeLessThan(4 * mb * overhead + slackBytes);
    }
  });

  it('resumes its transfer after the receiving daemon is killed', async () => {
    await build('3', 'demo/big:1', [layerBytes]);
    await cluster.bed.switch.slow(2, 24_000);
    await cluster.mustApply(0, desired('3'), []);
    await eventually(() => partBytes(2) > 5 * mb, { withinMs: 60_000, everyMs: 50 });
    await cluster.signalDaemon(2, 'KILL');
    const kept = partBytes(2);
    timings['part at the kill, kB'] = Math.round(kept / 1024);
    await cluster.startDaemon(2);
    await cluster.bed.switch.slow(2, 0);
    await runsEverywhere('3');
    const fetched = await fetchedBytes(2);
    timings['fetched after the kill, kB'] = Math.round(fetched / 1024);
    expect(kept).toBeGreaterThan(5 * mb);
    expect(fetched + kept).toBeLessThan(layerBytes + slackBytes);
    await assertVerified(2);
  });

  it('resumes its transfer after the only sending daemon is killed', async () => {
    await build('4', 'demo/big:1', [layerBytes]);
    for (const index of [1, 2]) await cluster.bed.switch.slow(index, 24_000);
    const before = await fetchedBytes(2);
    await cluster.mustApply(0, desired('4'), []);
    await eventually(() => partBytes(2) > 5 * mb && partBytes(1) > 0, {
      withinMs: 60_000,
      everyMs: 50,
    });
    await cluster.signalDaemon(0, 'KILL');
    const kept = partBytes(2);
    expect(kept).toBeLessThan(layerBytes);
    await cluster.startDaemon(0);
    for (const index of [1, 2]) await cluster.bed.switch.slow(index, 0);
    await runsEverywhere('4', 120_000);
    const fetched = (await fetchedBytes(2)) - before;
    timings['fetched around the death of the sender, kB'] = Math.round(fetched / 1024);
    expect(fetched).toBeLessThan(layerBytes + slackBytes);
    for (const index of [1, 2]) await assertVerified(index);
  });
});

describe('images as users build and name them', { timeout: 200_000 }, () => {
  const service = (name: string, image: string) => `apiVersion: trellis/v1
roles: { web: {} }
services: { ${name}: { role: web, image: '${image}', stopGrace: 1s, count: { perHost: 1 } } }
`;
  const textOn = (index: number, name: string, file: string): Promise<string> =>
    cluster.bed
      .host(index)
      .mustExec(`docker exec $(docker ps -q --filter name=-${name}-) cat ${file}`);
  const textsOf = (name: string, file: string): Promise<string[]> =>
    Promise.all([0, 1, 2].map((index) => textOn(index, name, file)));

  beforeAll(async () => {
    await cluster.mustApply(0, 'apiVersion: trellis/v1\nroles: { web: {} }\n', [
      '--prune',
      '--yes',
    ]);
  });

  it('a project with `build` is built on the host where it is applied, and only changed services are recreated', async () => {
    const host = cluster.bed.host(0);
    const source = (name: string, text: string) => {
      host.writeFile(`/root/shop/${name}/Dockerfile`, 'FROM demo/base:1\nCOPY text /text\n');
      host.writeFile(`/root/shop/${name}/text`, text);
    };
    const sinceOf = async (name: string) => (await cluster.ps(0, name)).map(({ since }) => since);
    for (const name of ['web', 'api']) source(name, 'one');
    host.writeFile(
      '/root/shop/compose.yaml',
      'services: { web: { build: web }, api: { build: api } }',
    );
    // Both Docker builders must work: first the legacy builder, then the CLI's default builder.
    const apply = (env = '') =>
      host.mustExec(`cd /root/shop && ${env} trellis apply --wait 2>&1`, { timeoutMs: 120_000 });
    expect(await apply('DOCKER_BUILDKIT=0')).toContain('pushing image shop-web to the cluster');
    expect(await apply('DOCKER_BUILDKIT=0')).toContain('no changes needed');
    const images = await cluster.json<ImageRow[]>(0, ['image', 'ls']);
    const { manifest = '' } = images.find(({ reference }) => reference === 'shop-web') ?? {};
    expect(holdersOf(manifest).length).toBeGreaterThanOrEqual(2);

    const before = await sinceOf('shop-api');
    source('web', 'two');
    const output = await apply('DOCKER_BUILDKIT=0');
    expect(output).toContain('shop-web was rebuilt');
    expect(await sinceOf('shop-api')).toEqual(before);
    const at = (await cluster.ps(0, 'shop-web')).find(({ state }) => state === 'running')?.host;
    const index = cluster.bed.hosts.findIndex(({ name }) => name === at);
    expect(await textOn(index, 'shop-web', '/text')).toBe('two');
    source('web', 'three');
    await apply('PATH=/usr/bin:$PATH');
    expect(await textOn(index, 'shop-web', '/text')).toBe('three');
    expect(await apply('PATH=/usr/bin:$PATH')).toContain('no changes needed');
  });

  it.each([
    ['legacy', 'DOCKER_BUILDKIT=0', 'Using cache', 'images -qf dangling=true -f label=stage=one'],
    [
      'buildkit',
      'DOCKER_BUILDKIT=1',
      'CACHED',
      "system df -v --format '{{range .BuildCache}}{{println .ID .Description}}{{end}}' | grep 'exec.*compile' | cut -c1-12",
    ],
  ])(
    "the %s builder keeps the last two builds, the cache of unchanged steps, and all of the user's",
    async (name, choice, cached, listing) => {
      const host = cluster.bed.host(0);
      const run = (command: string): Promise<string> =>
        host.mustExec(
          `cd /root/${name}; export PATH=/usr/bin:$PATH ${choice}; { ${command}; } 2>&1`,
          { timeoutMs: 120_000 },
        );
      const stages = async (): Promise<string[]> =>
        (await run(`docker ${listing}`)).trim().split('\n');
      const deploy = (text: string): Promise<string> =>
        run(`echo ${text} >text; trellis apply --wait; echo exit $?`);
      const deployed = async (): Promise<string> => {
        const at = (await cluster.ps(0, `${name}-web`)).find(({ state }) => state === 'running');
        const index = cluster.bed.hosts.findIndex((one) => one.name === at?.host);
        return (await textOn(index, `${name}-web`, '/out')).trim();
      };
      host.writeFile(
        `/root/${name}/Dockerfile`,
        `FROM demo/base:1 AS one
LABEL stage=one
RUN head -c 9 /dev/urandom >/dependencies
COPY text /text
RUN cp /text /out && echo compile
FROM demo/base:1
COPY --from=one /out /out
RUN ! grep broken /out`,
      );
      host.writeFile(
        `/root/${name}/compose.yaml`,
        'services: { web: { build: { context: ., network: none }, stop_grace_period: 1s } }',
      );
      await run(
        "echo own >text; sed 's/-c 9/-c 8/' Dockerfile | docker build --network none -f - .",
      );
      const [own, ownImages] = [await stages(), await run('docker images -qf dangling=true')];
      for (const text of ['v1', 'v2', 'v3']) expect(await deploy(text)).toContain('exit 0');
      expect(await deploy('v3')).toContain('no changes needed');
      for (const text of ['broken1', 'broken2', 'broken3'])
        expect(await deploy(text)).toContain('exit 1');
      expect((await stages()).length).toBeLessThanOrEqual(own.length + 3);
      expect(await run('docker ps -a --no-trunc')).not.toContain('grep broken');

      const output = await deploy('v4');
      expect(output).toMatch(new RegExp(`/dependencies\\n(.*\\n)?.*${cached}`));
      expect(output).not.toContain('were not removed');
      await deploy('v5');
      const left = await stages();
      expect([left.length, left]).toEqual([own.length + 2, expect.arrayContaining(own)]);
      await run(`docker image inspect ${ownImages.replaceAll('\n', ' ')}`);
      await run(`trellis service rollback ${name}-web --wait`);
      expect(await deployed()).toBe('v4');
    },
  );

  it('an image that is rebuilt under the same tag replaces the old one on all hosts', async () => {
    for (const text of ['one', 'two']) {
      await makeImage(cluster.bed.host(0), 'demo/again:1', { files: { '/text': text } });
      await cluster.mustApply(0, service('again', 'demo/again:1'));
      expect(await textsOf('again', '/text')).toEqual([text, text, text]);
    }
  });

  it('an image whose name includes a registry but that exists on only one host runs on all hosts', async () => {
    const reference = 'registry.test:5000/demo/own:1';
    await makeImage(cluster.bed.host(0), reference, { files: { '/text': 'own' } });
    await cluster.mustApply(0, service('own', reference));
    expect(await textsOf('own', '/text')).toEqual(['own', 'own', 'own']);
  });

  it('an image whose executable cannot run is reported, and an image for another CPU architecture is rejected', async () => {
    const host = cluster.bed.host(0);
    const files = { '/bin/app': 'hello, I am no program\n' };
    await makeImage(host, 'demo/text:1', { files, command: ['/bin/app'] });
    const failed = await cluster.apply(0, service('text', 'demo/text:1'));
    expect([failed.code, failed.stdout]).toEqual([
      1,
      expect.stringContaining(
        'exec format error: /bin/app was built for a different CPU architecture',
      ),
    ]);
    const other = process.arch === 'x64' ? 'arm64' : 'amd64';
    // A host that is itself a container may have CPU emulators that cannot be detected from inside it.
    for (const { index } of cluster.bed.hosts)
      await cluster.bed.host(index).mustExec('rm -f /.dockerenv && trellis host rescan');
    host.writeFile('/root/other/Dockerfile', 'FROM scratch\nCOPY Dockerfile /\nCMD ["/x"]\n');
    await host.mustExec(`docker build -q --platform linux/${other} -t demo/other:1 /root/other`);
    const refused = await cluster.apply(0, service('other', 'demo/other:1'));
    expect([refused.code, refused.stdout]).toEqual([
      3,
      expect.stringMatching(new RegExp(`other needs ${other}, but h1, h2, h3 are `)),
    ]);
    expect(await cluster.ps(0)).not.toContainEqual(expect.objectContaining({ service: 'other' }));
  });

  it('a host without disk space for an image reports it, does not download it again, and starts it once there is space', async () => {
    const h2 = cluster.bed.host(1);
    await cluster.mustApply(0, 'apiVersion: trellis/v1\nroles: { web: {} }\n', [
      '--prune',
      '--yes',
    ]);
    await h2.stopEngine();
    await h2.mustExec('mkdir /mnt/small && mount -t tmpfs -o size=60m tmpfs /mnt/small');
    h2.configureEngine({ 'data-root': '/mnt/small' });
    await h2.startEngine();
    await build('wide', 'demo/base:1', [50 * mb]);
    const before = await fetchedBytes(1);
    await cluster.apply(0, service('wide', 'demo/big:wide'), []);
    const rowOn = async (name: string) =>
      (await cluster.ps(0, 'wide')).find(({ host }) => host === name);
    await eventually(
      async () => (await rowOn('h2'))?.cause?.includes('no space is left for it') === true,
      { withinMs: 90_000, everyMs: 500, what: 'h2 reports that it has no disk space' },
    );
    for (const name of ['h1', 'h3'])
      await eventually(async () => (await rowOn(name))?.state === 'running', {
        withinMs: 60_000,
        everyMs: 500,
      });
    await h2.mustExec('mount -o remount,size=600m /mnt/small');
    await eventually(async () => (await rowOn('h2'))?.state === 'running', {
      withinMs: 90_000,
      everyMs: 500,
      what: 'it starts by itself',
    });
    // The image is downloaded only once, however many times the host tries to start it.
    expect((await fetchedBytes(1)) - before).toBeLessThan(50 * mb * overhead + slackBytes);
  });
});

describe('an image that only one host can pull', { timeout: 200_000 }, () => {
  const reference = '127.0.0.1:5000/demo/far:1';
  const far = `apiVersion: trellis/v1
roles: { web: {} }
services:
  far:
    role: web
    image: ${reference}
    stopGrace: 1s
`;

  it('is on two hosts when apply returns, and still runs after its registry and that host are gone', async () => {
    const [h1] = cluster.bed.hosts;
    await makeImage(h1!, reference);
    await h1!.mustExec(
      `mkdir -p /run/far && docker save ${reference} | tar -C /run/far -x && docker rmi ${reference}`,
    );
    const program = join(import.meta.dirname, '../testbed/registry-main.mjs');
    const registry = await h1!.spawn([process.execPath, program, '5000', 'demo/far', '/run/far']);
    await eventually(() => registry.log().includes('listening'), { withinMs: 10_000 });
    await cluster.mustApply(0, far, ['--wait']);
    const images = await cluster.json<ImageRow[]>(0, ['image', 'ls']);
    const { manifest = '' } = images.find((one) => one.reference === reference) ?? {};
    expect(holdersOf(manifest).length).toBeGreaterThanOrEqual(2);

    await registry.signal('TERM');
    await registry.exited;
    const runsOn = async (index: number): Promise<string | undefined> =>
      (await cluster.ps(index, 'far')).find(({ state }) => state === 'running')?.host;
    const home = await runsOn(0);
    const lost = cluster.bed.hosts.findIndex(({ name }) => name === home);
    await cluster.bed.host(lost).powerCut();
    await eventually(async () => ![undefined, home].includes(await runsOn((lost + 1) % 3)), {
      withinMs: 90_000,
      everyMs: 500,
      what: 'another host runs it',
    });
  });
});
