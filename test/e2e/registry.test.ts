/** Tests a site for Trellis itself with real Docker, skopeo and haproxy: the registry, joining, the rendezvous, and `near`. */
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { InviteAnswer } from '../../daemon/operations/cluster/invite-answers.ts';
import type { ImageRow } from '../../daemon/operations/images/image-answers.ts';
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
const runs = (host: LocalHost, id: string): Promise<unknown> =>
  eventually(
    async () => {
      const shown = await host.mustExec(
        `docker inspect -f '{{.Image}}' $(docker ps -q -f label=trellis.service=shop)`,
      );
      return shown.trim() === id;
    },
    { ...soon, what: `${host.name} runs ${id}` },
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
    const id = await webImage(client, prod, 'one');
    expect((await client.docker(['push', prod])).stderr).toContain('no basic auth');
    expect
      .soft((await client.exec(`docker login -u nobody -p wrong ${domain}`)).stderr)
      .toContain('401');
    await dockerLogin(cluster, client);
    await client.mustExec(`docker push ${prod}`);
    const hash = id.slice(7);
    const file = `/var/lib/trellis/blobs/sha256/${hash.slice(0, 2)}/${hash}`;
    expect([h1, h2, h3].filter((host) => host.exists(file))).toHaveLength(2);
    expect(await client.mustExec(`docker push ${prod}`)).toContain('Layer already exists');
    await h1.mustExec('trellis host set h1 dc=east && trellis host set h2 dc=east');
    await cluster.mustApply(0, shop);
    await Promise.all([runs(h2, id), runs(h3, id)]);
    await client.mustExec(`docker rmi ${prod} && docker pull ${prod} && docker inspect ${id}`);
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

  it('moves a tag on every host, including one that was off and finds the others only through the domain', async () => {
    await h3.powerCut();
    await eventually(
      async () => (await cluster.hosts(0)).some(({ state }) => state === 'dead'),
      soon,
    );
    const id = await webImage(client, prod, 'two');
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
    await runs(h3, id);
    await runs(h2, id);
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
