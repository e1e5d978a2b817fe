/** Tests a site for Trellis itself with real Docker, skopeo and haproxy: the registry, joining, the rendezvous, and `near`. */
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { InviteAnswer } from '../../daemon/answers/invite.ts';
import type { ImageRow } from '../../daemon/answers/image.ts';
import { eventually } from '../await.ts';
import { dockerLogin, domain, publishApi } from '../testbed/api-site.ts';
import { registryPrograms } from '../testbed/cached-files.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { webImage } from '../testbed/image.ts';

let cluster: TestCluster;
let h1: LocalHost, h2: LocalHost, h3: LocalHost, client: LocalHost;
let outside: ExternalMachine;
let skopeo: string;
const soon = { withinMs: 90_000, everyMs: 500 };
const prod = `${domain}/shop:prod`;
const shop = `apiVersion: trellis/v1
services:
  shop: { role: web, image: '${prod}', count: { perHost: 1 }, ports: [80] }
sites:
  near.test: { service: shop, tls: 'off', near: dc }
  any.test: { service: shop, tls: 'off' }
`;

beforeAll(async () => {
  const home = await registryPrograms();
  skopeo = `LD_LIBRARY_PATH=${home}/libs ${home}/usr/bin/skopeo --insecure-policy`;
  cluster = await TestCluster.create({ hosts: 3, roles: [['lb'], ['web'], ['web']] });
  [h1, h2, h3] = [cluster.bed.host(0), cluster.bed.host(1), cluster.bed.host(2)];
  client = await cluster.bed.grow({ engine: false, hasTrellis: false });
  outside = await ExternalMachine.beside(cluster);
  await outside.point(domain, [h1]);
  // Docker caches the resolver's configuration, so it starts after the DNS server.
  await Promise.all([publishApi(cluster), client.startEngine()]);
}, 600_000);

afterAll(() => cluster?.destroy());

const images = (index = 0): Promise<ImageRow[]> => cluster.ask(index, 'image/ls');
const names = async (index = 0): Promise<string[]> =>
  (await images(index)).map(({ reference }) => reference);
/** The image's ID depends on the image store, so this checks the text that the image serves. */
const runs = (host: LocalHost, text: string): Promise<unknown> =>
  eventually(
    async () => {
      const shown = await host.mustExec(
        'docker exec $(docker ps -q -f label=trellis.service=shop) cat /www/index.html',
      );
      return shown.trim() === text;
    },
    { ...soon, what: `${host.name} runs ${text}` },
  );
const responders = async (site: string): Promise<string[]> => {
  const text = await client.mustExec(
    `set -e; for i in 1 2 3 4 5 6; do curl -fsS -m 10 -H 'Host: ${site}' http://${h1.ip}/hostname; done`,
  );
  return [...new Set(text.trim().split('\n'))];
};

/** Wraps the image of an OCI directory in an index with an attestation, as BuildKit does. */
function addAttestation(dir: string): void {
  const oci = 'application/vnd.oci.image';
  const put = (mediaType: string, value: object) => {
    const text = JSON.stringify(value);
    const hash = createHash('sha256').update(text).digest('hex');
    client.writeFile(`${dir}/blobs/sha256/${hash}`, text);
    return { mediaType, digest: `sha256:${hash}`, size: text.length };
  };
  const [image] = (JSON.parse(client.readFile(`${dir}/index.json`)) as { manifests: object[] })
    .manifests;
  const platform = { os: 'unknown', architecture: 'unknown' };
  const layer = put('application/vnd.in-toto+json', { predicate: {} });
  const config = put(`${oci}.config.v1+json`, {
    ...platform,
    rootfs: { type: 'layers', diff_ids: [layer.digest] },
  });
  const attestation = put(`${oci}.manifest.v1+json`, { schemaVersion: 2, config, layers: [layer] });
  const manifests = [
    { ...attestation, platform },
    { ...image, platform: { os: 'linux', architecture: 'amd64' } },
  ];
  const index = put(`${oci}.index.v1+json`, { schemaVersion: 2, manifests });
  client.writeFile(`${dir}/index.json`, JSON.stringify({ schemaVersion: 2, manifests: [index] }));
}

describe('a site for Trellis itself', { timeout: 300_000 }, () => {
  it('accepts a push after a login, and other hosts run the image', async () => {
    await webImage(client, prod, 'one');
    const inspect = `docker inspect -f '{{.Created}} {{.RootFS}} {{json .Config}}' ${prod}`;
    const built = await client.mustExec(inspect);
    expect.soft((await client.docker(['push', prod])).stderr).toContain('no basic auth');
    expect
      .soft((await client.exec(`docker login -u nobody -p wrong ${domain}`)).stderr)
      .toContain('401');
    await dockerLogin(cluster, client);
    await client.mustExec(`docker push ${prod}`);
    const hash = (await images())[0]!.imageId.slice(7);
    const file = `/var/lib/trellis/blobs/sha256/${hash.slice(0, 2)}/${hash}`;
    expect([h1, h2, h3].filter((host) => host.exists(file))).toHaveLength(2);
    expect
      .soft(await client.mustExec(`docker push ${prod}`))
      .toMatch(/Layer already exists|Already exists/);
    await h1.mustExec('trellis host set h1 dc=east && trellis host set h2 dc=east');
    await cluster.mustApply(0, shop);
    await Promise.all([runs(h2, 'one'), runs(h3, 'one')]);
    await client.mustExec(`docker rmi ${prod} && docker pull ${prod}`);
    expect(await client.mustExec(inspect)).toBe(built);
    expect(JSON.stringify(await cluster.json(0, ['audit']))).toContain('"command":"tag"');
    expect(cluster.log(0)).toContain(`"command":"tag","via":"https","address":"${client.ip}"`);
  });

  it('takes the image out of an index with zstd layers and an attestation', async () => {
    await client.mustExec(
      `${skopeo} copy --dest-compress-format zstd docker://${prod} oci:/root/oci`,
    );
    addAttestation('/root/oci');
    await client.mustExec(
      `${skopeo} copy --all --preserve-digests oci:/root/oci docker://${domain}/team/index:1`,
    );
    expect(
      await client.mustExec(
        `docker run --rm --network none ${domain}/team/index:1 cat /www/index.html`,
      ),
    ).toBe('one\n');
  });

  it('keeps the ten newest tags and the one that a service needs', async () => {
    for (let tag = 11; tag > 0; tag--)
      await client.mustExec(`${skopeo} copy docker://${prod} docker://${domain}/shop:${tag}`);
    await cluster.json(0, ['image', 'rm', `${domain}/shop:5`]);
    const listed = await client.mustExec(`${skopeo} list-tags docker://${domain}/shop`);
    expect(JSON.parse(listed)).toMatchObject({ Tags: '1 10 2 3 4 6 7 8 9 prod'.split(' ') });
  });

  it('lets a viewer pull, but neither push nor read other data', async () => {
    const { code } = await cluster.json<{ code: string }>(0, [
      'operator',
      'add',
      'vera',
      '--permission',
      'viewer',
    ]);
    const passphrase = 'copper-lantern-7-willow-tide';
    await client.mustExec([
      'curl',
      '-fsS',
      '--json',
      JSON.stringify({ code, passphrase }),
      `https://${domain}/api/v1/operator/enter`,
    ]);
    const login = `vera:${passphrase}`;
    await client.mustExec(`${skopeo} copy --src-creds ${login} docker://${prod} dir:/root/pulled`);
    const push = await client.exec(
      `${skopeo} copy --dest-creds ${login} dir:/root/pulled docker://${domain}/shop:v`,
    );
    expect(push.stderr).toContain('vera is not allowed to call image push');
    const blob = `https://${domain}/v2/other/blobs/${(await images())[0]!.imageId}`;
    expect((await outside.visit(blob, h1, ['-u', login])).status).toBe(404);
    expect((await outside.visit(blob, h1, ['-u', 'vera:wrong'])).status).toBe(401);
    await cluster.json(0, ['operator', 'rm', 'vera', '--yes']);
    expect((await outside.visit(blob, h1, ['-u', login])).status).toBe(401);
  });

  it('responds to containerd within 30 seconds on a slow link, and copies the image meanwhile', async () => {
    const make = (tag: string): string =>
      `cd /srv; head -c 9M /dev/urandom >data; tar -c data | docker import - ${domain}/slow:${tag}`;
    for (const index of [1, 2]) await cluster.bed.switch.slow(index, 2_000);
    onTestFinished(() => cluster.bed.switch.healAll());
    await client.mustExec(`${make('1')}; docker push ${domain}/slow:1`, { timeoutMs: 150_000 });
    expect(await names()).toContain(`${domain}/slow:1`);

    // Debian's Docker has no time limit yet, so curl sends the manifest with the limit of Docker 29.7.
    const digest =
      await client.mustExec(`set -e; ${make('2')} >&2; docker save -o slow.tar ${domain}/slow:2
      ${skopeo} copy -q docker-archive:slow.tar dir:slow; sha256sum slow/manifest.json`);
    await client.mustExec(
      `${skopeo} copy --preserve-digests dir:/srv/slow docker://${domain}/slow@sha256:${digest.slice(0, 64)}`,
    );
    const auth = /"auth": "(.*)"/.exec(client.readFile('/root/.docker/config.json'))![1];
    const put = `curl -sS -m 30 -A containerd/2.3.0 -H 'Authorization: Basic ${auth}' -w '%{http_code}' -T /srv/slow/manifest.json https://${domain}/v2/slow/manifests/2`;
    expect(await client.mustExec(put, { timeoutMs: 40_000 })).toMatch(/push again.*429$/);
    const hash = /"layers".*sha256:(\w+)/s.exec(client.readFile('/srv/slow/manifest.json'))![1]!;
    const file = `/var/lib/trellis/blobs/sha256/${hash.slice(0, 2)}/${hash}`;
    await eventually(() => h2.exists(file) || h3.exists(file), soon);
    expect(await names()).not.toContain(`${domain}/slow:2`);
    expect(await client.mustExec(put)).toBe('201');
  });

  it('moves a tag on every host, including one that was off and finds the others only through the domain', async () => {
    await h3.powerCut();
    await eventually(
      async () => (await cluster.hosts(0)).some(({ state }) => state === 'dead'),
      soon,
    );
    await webImage(client, prod, 'two');
    await client.mustExec(`docker push ${prod}`);
    for (const host of [h1, h2]) {
      await host.changeAddress(`10.44.0.${101 + host.index}`);
      const isKnown = async () =>
        (await cluster.hosts(1 - host.index)).some(({ addresses }) => addresses.includes(host.ip));
      await eventually(isKnown, soon);
    }
    await outside.point(domain, [h1]);
    await h3.boot();
    await h3.changeAddress('10.44.0.103');
    h3.writeFile('/etc/resolv.conf', h1.readFile('/etc/resolv.conf'));
    await h3.startEngine();
    await cluster.startDaemon(2);
    await cluster.waitReady(3);
    await runs(h3, 'two');
    await runs(h2, 'two');
    expect(cluster.log(2)).toContain('rendezvous.found');
  });

  it('lets a machine join with the short command', async () => {
    const { shortCommand, code } = await cluster.json<InviteAnswer>(0, ['invite']);
    await client.mustExec(`echo ${code} | script -qec '${shortCommand}' /dev/null`, {
      timeoutMs: 240_000,
    });
    await cluster.waitReady(4, [0]);
  });

  it('records no tag when its host dies during a push, and accepts the push on the next host', async () => {
    const image = `${domain}/big:1`;
    await client.mustExec(
      `cd /srv; head -c 30M /dev/urandom >data; tar -c data | docker import - ${image}`,
    );
    const pushing = await client.spawn(['docker', 'push', image], { label: 'push' });
    await h1.mustExec('until [ -n "$(ls /var/lib/trellis/blobs/tmp)" ]; do :; done');
    await cluster.signalDaemon(0, 'KILL');
    expect(await names(1)).not.toContain(image);
    await pushing.exited;
    await client.mustExec(`docker push ${image}`, { timeoutMs: 120_000 });
    expect(await names(1)).toContain(image);
  });
});

it(
  'a site with `near` prefers its data center, and falls back while the daemons are stopped',
  { timeout: 200_000 },
  async () => {
    await cluster.startDaemon(0);
    await eventually(async () => (await responders('any.test')).length === 2, soon);
    const hostname = async (host: LocalHost) =>
      (await host.mustExec('docker exec $(docker ps -q) hostname')).trim();
    expect(await responders('near.test')).toEqual([await hostname(h2)]);
    for (const index of [0, 1, 2]) await cluster.signalDaemon(index, 'KILL');
    await h2.mustExec('docker rm -f $(docker ps -q)');
    expect(await eventually(() => responders('near.test'), soon)).toEqual([await hostname(h3)]);
  },
);
