/** Links one cluster's client to another's real HTTPS API on loopback. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import type { BlobPeers } from '../../../daemon/net/blob-peers.ts';
import { BlobTransfer } from '../../../daemon/net/blob-transfer.ts';
import type { AuditEntry } from '../../../daemon/member/audit/audit-line.ts';
import type { OperationContext } from '../../../daemon/operations/operation.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { BlobStore } from '../../../daemon/store/blobs.ts';
import { writeIssuingKey } from '../../../daemon/trust/issuing-key.ts';
import { signedAuthority } from '../../../daemon/trust/proof.ts';
import { base64, fromBase64 } from '../../../daemon/trust/text-forms.ts';
import { encodeManifest } from '../../../plugins/docker/images/manifest.ts';
import { findEndpoint, read, usableLink } from '../../../plugins/links/client.ts';
import { parseAddress } from '../../../plugins/links/operations.ts';
import { openRequest, signRequest, type LinkRequest } from '../../../plugins/links/request.ts';
import { serveOperations } from '../../../plugins/links/serve.ts';
import { pullBlobs, pullFeed } from '../../../plugins/links/service.ts';
import { certificateFor, startWorld } from '../api/world.ts';
import { newCluster, type TestCluster } from '../trust/cluster.ts';
import { Timers } from '../../../plugins/timers.ts';

let production: TestCluster;
let development: TestCluster;
beforeAll(async () => {
  [production, development] = [await newCluster(), await newCluster()];
});

function hostOf({ founding, roster, session }: TestCluster) {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-links-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeIssuingKey(dir, founding.certificates.keyPem);
  const store = new BlobStore({ dir, diskFloorBytes: 0, chunkBytes: 1 << 16, log: silentLog });
  const peers = { serve: () => {}, connected: () => [] } as unknown as BlobPeers;
  const settings = new Map<string, LeafValue>();
  const audited: AuditEntry[] = [];
  const context = {
    node: {
      clusterId: founding.clusterId,
      env: 'main',
      homeEnv: 'main',
      chain: () => settings.get('/chain') ?? [],
      exclusion: () => null,
      reader: () => ({ leaves: () => settings, leaf: (_: string, at: string) => settings.get(at) }),
    },
    caller: { via: 'socket', session },
    may: () => true,
    clock: systemClock,
    timers: new Timers(systemClock),
    signal: new AbortController().signal,
    progress: () => {},
    blobs: new BlobTransfer({
      store,
      peers,
      mayRead: () => false,
      random: systemRandom,
      log: silentLog,
    }),
  } as unknown as OperationContext;
  const tools = {
    authority: () => signedAuthority(roster)!,
    stateDir: () => dir,
    audit: (entry: AuditEntry) => void audited.push(entry),
  };
  return { id: founding.clusterId, store, settings, audited, context, tools };
}

async function linked({ feed = ['v1'], certifiedBy = development } = {}) {
  const [prod, dev] = [hostOf(production), hostOf(development)];
  const published = new Set<string>();
  const { node, blobs } = dev.context;
  const clock = { ...systemClock, monotonicMs: () => 0 };
  const world = await startWorld(development, {
    certificate: await certificateFor(certifiedBy, 'h1'),
    operations: serveOperations(dev.tools, { feed: () => feed, blobs: () => published }).map(
      (one) => ({
        ...one,
        run: (context, params) => one.run({ ...context, node, blobs, clock }, params),
      }),
    ),
  });
  onTestFinished(() => world.stop());
  prod.settings.set('/links/dev', [dev.id, `127.0.0.1:${world.port}`]);
  dev.settings.set('/linkedFrom/production', [prod.id, 'main']);
  const pull = (changes: Partial<OperationContext> = {}) =>
    pullFeed({ ...prod.context, ...changes }, prod.tools, 'dev');
  const download = (root: string) => pullBlobs(prod.context, prod.tools, 'dev', root);
  return { prod, dev, world, published, pull, download };
}

describe('a signed request', () => {
  const request = (): LinkRequest => ({
    from: production.founding.clusterId,
    to: development.founding.clusterId,
    operator: 'ada',
    session: production.session.id,
    at: 1,
    query: { kind: 'changes' },
  });
  const signed = (claimed: TestCluster, signer: TestCluster): string =>
    signRequest(request(), signedAuthority(claimed.roster)!, signer.founding.certificates.keyPem);

  test('is valid only with the founding record and the key of the cluster that it names', () => {
    expect(openRequest(signed(production, production))).toEqual(request());
    expect(openRequest(signed(production, development))).toBeNull();
    expect(openRequest(signed(development, development))).toBeNull();
  });

  test('is invalid after any byte has changed', () => {
    const bytes = fromBase64(signed(production, production));
    for (const [at, byte] of bytes.entries())
      expect(openRequest(base64(bytes.with(at, byte ^ 4))), `byte ${at}`).toBeNull();
  });
});

describe('pulling changes', () => {
  test('is audited with the operator and the link', async () => {
    const { dev, pull } = await linked();
    expect(await pull()).toEqual(['v1']);
    expect(dev.audited).toMatchObject([{ operator: 'ada@production', outcome: 'ok' }]);
  });

  test('tries the next address if one is down', async () => {
    const [{ prod, dev, world, pull }, down] = [await linked(), await linked()];
    await down.world.api.closeHttps();
    prod.settings.set('/links/dev', [
      dev.id,
      `127.0.0.1:${down.world.port}`,
      `127.0.0.1:${world.port}`,
    ]);
    expect(await pull()).toEqual(['v1']);
  });

  test('sends nothing to a server that has the right founding record but a foreign certificate', async () => {
    const { dev, pull } = await linked({ certifiedBy: production });
    await expect(pull()).rejects.toThrow(/failed: .*certificate/);
    expect(dev.audited).toEqual([]);
  });

  test('is refused for another environment, with a wrong clock, and if both sides added a link', async () => {
    const { prod, dev, pull } = await linked();
    await expect(
      pull({ clock: { ...systemClock, wallMs: () => Date.now() - 660_000 } }),
    ).rejects.toThrow('clocks differ');
    dev.settings.set('/linkedFrom/production', [prod.id, 'other']);
    await expect(pull()).rejects.toThrow('the link is not allowed');
    dev.settings.set('/linkedFrom/production', [prod.id, 'main']);
    dev.settings.set('/links/back', [prod.id, '127.0.0.1:8443']);
    await expect(pull()).rejects.toThrow('leads the other way');
    expect(dev.audited.map(({ outcome }) => outcome)).toEqual(Array(3).fill('LINK_REFUSED'));
  });

  test('is refused for a request that was meant for another cluster', async () => {
    const { context, tools } = (await linked()).prod;
    const endpoint = await findEndpoint(context, usableLink(context, 'dev'));
    const link = { ...endpoint.link, cluster: '1'.repeat(32) };
    await expect(read(context, tools, { ...endpoint, link }, { kind: 'changes' })).rejects.toThrow(
      'addressed to cluster 1111',
    );
  });

  test('needs an operator, and a link that is not later in the chain', async () => {
    const { prod, pull } = await linked();
    await expect(pull({ may: () => false })).rejects.toMatchObject({ code: 'FORBIDDEN' });
    prod.settings.set('/chain', ['main', 'dev']);
    await expect(pull()).rejects.toThrow('dev comes after main');
  });

  test('stops at the size limit', async () => {
    const { pull } = await linked({ feed: ['x'.repeat(32 << 20)] });
    await expect(pull()).rejects.toThrow('exceed 32 MiB');
  });

  test('cannot fill the audit log with refusals', async () => {
    const { dev, pull } = await linked();
    dev.settings.clear();
    const codes = [];
    for (let count = 0; count < 22; count++)
      codes.push(await pull().catch(({ code }: { code: string }) => code));
    expect(codes).toContain('RATE_LIMITED');
    expect(dev.audited.filter(({ session }) => session !== null)).toHaveLength(20);
  });
});

describe('pulling blobs', () => {
  test('gets the layers of a published image, and nothing else', async () => {
    const { prod, dev, published, download } = await linked();
    const put = (text: string) => dev.store.put(Buffer.from(text));
    const [config, layer, other] = [await put('{}'), await put(''), await put('unpublished')];
    const { hash: root } = await dev.store.put(encodeManifest({ config, layers: [layer] }));
    await expect(download(root)).rejects.toThrow('not an image or file of a published change');
    published.add(root);
    await download(root);
    expect(prod.store.list().map(({ hash }) => hash)).toEqual([root, config.hash, layer.hash]);
    const endpoint = await findEndpoint(prod.context, usableLink(prod.context, 'dev'));
    const query = { kind: 'blob', root, hash: other.hash, offset: 0 } as const;
    await expect(read(prod.context, prod.tools, endpoint, query)).rejects.toMatchObject({
      code: 'LINK_REFUSED',
    });
  });

  test('discards a corrupt download, and resumes an intact one', async () => {
    const { prod, dev, published, download } = await linked();
    const { hash } = await dev.store.put(Buffer.from('the content'));
    published.add(hash);
    const resumeAfter = async (start: string): Promise<void> => {
      const part = await prod.store.openPart(hash);
      await part.append(Buffer.from(start));
      await part.close(true);
      await download(hash);
    };
    await expect(resumeAfter('wrong')).rejects.toThrow('does not match its hash');
    await resumeAfter('the ');
    expect(readFileSync(prod.store.path(hash)!, 'utf8')).toBe('the content');
    expect(dev.audited.at(-1)?.params).toMatchObject({ offset: 4 });
  });
});

test('the address of a link is a host with an optional port', () => {
  expect(['dev', '::1', '[::1]:443'].map(parseAddress)).toEqual([
    'dev:8443',
    '[::1]:8443',
    '[::1]:443',
  ]);
  for (const text of ['', 'https://dev', 'a@dev', 'dev/x', 'dev:70000'])
    expect(() => parseAddress(text), text).toThrow('invalid address');
});
