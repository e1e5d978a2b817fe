/** Tests who gets the credentials of registries and of the DNS hook, and what a removed host could read. */
import { beforeEach, describe, expect, test } from 'vitest';
import { registrySecretNames } from '../../../crdt/containers/registries.ts';
import { levelOfPuts } from '../../../crdt/levels.ts';
import { allOperations, type OperationsDeps } from '../../../daemon/operations/all-operations.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { registryLogin } from '../../../plugins/docker/images/registry-credentials.ts';
import { hasVolatileSecrets } from '../../../plugins/secrets/hooks.ts';
import type { SecretChange, SecretRow } from '../../../plugins/secrets/operations/answers.ts';
import { createEntry } from '../../../plugins/secrets/vault/entry.ts';
import { MaskedValues } from '../../../plugins/secrets/vault/masked-values.ts';
import { secretsFor } from '../../../plugins/secrets/vault/needs.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import { operatorExposure } from '../../../plugins/secrets/operations/exposure.ts';

const operations = allOperations({
  clock: { monotonicMs: () => 0 },
  tools: { removeMember: () => Promise.resolve(), audit: () => undefined },
} as unknown as OperationsDeps);

/** h1 to h3 are the vault hosts. */
let node: FakeNode;

function run<Answer = EditAnswer>(name: string, params: object): Promise<Answer> {
  const remote = (): Promise<unknown> => Promise.resolve([]);
  return runOperation(operations, name, params, { node, remote }) as Promise<Answer>;
}

const apply = (text: string, more: object = {}): Promise<unknown> =>
  run('desired/apply', { text: `apiVersion: trellis/v1\n${text}`, source: 'a.yaml', ...more });
const put = (name: string, secretValue: string): Promise<unknown> =>
  run('secret/put', { name, secretValue });
const set = (value: string): Promise<unknown> => run('env/set', { key: 'acme.dnsSecret', value });
const hostsWith = (secret: string): string[] =>
  node.hostList.flatMap(({ id, name }) =>
    secretsFor(node, id).some((one) => one.name === secret) ? name : [],
  );
const usedBy = async (name: string): Promise<readonly string[] | undefined> =>
  (await run<SecretRow[]>('secret/ls', {})).find((one) => one.name === name)?.usedBy;

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3', 'h4', 'h5']);
  node.host('h4').roles = ['web'];
  node.host('h5').roles = ['db'];
});

describe('a registry secret', () => {
  const services = `services:
  api: { role: web, image: "r.test:5000/api:1" }
  store: { role: db, image: "postgres:17" }`;

  test.each([
    ['nginx:1.27', 'registry.docker.io'],
    ['acme/app', 'registry.docker.io'],
    ['index.docker.io/acme/app', 'registry.docker.io'],
    ['registry-1.docker.io/acme/app', 'registry.docker.io'],
    ['GHCR.io/acme/app:1', 'registry.ghcr.io'],
    ['localhost:5000/app', 'registry.localhost:5000'],
  ])('for %s is named %s', (image, name) => {
    expect(registrySecretNames(image)[0]).toBe(name);
  });

  test('goes only to the hosts that pull from its registry', async () => {
    await apply(services);
    for (const host of ['r.test:5000', 'r.test', 'index.docker.io'])
      await put(`registry.${host}`, 'ann:pw');
    expect(hostsWith('registry.r.test:5000')).toEqual(['h4']);
    expect(hostsWith('registry.index.docker.io')).toEqual(['h5']);
    expect(hostsWith('registry.r.test')).toEqual([]);
  });

  test("is sent under Docker's address for Docker Hub", async () => {
    const secret = { name: 'registry.docker.io', version: 'v', text: 'ann:a:b', isNeeded: true };
    expect(await registryLogin('acme/app', secret)).toEqual({
      serveraddress: 'https://index.docker.io/v1/',
      username: 'ann',
      password: 'a:b',
    });
  });

  test.each(['only-a-token', ':pw', 'ann:', '{"type":"key"}'])('cannot be %j', async (value) => {
    await expect(put('registry.ghcr.io', value)).rejects.toThrow('must be USER:PASSWORD');
    expect(node.envView().secrets.size).toBe(0);
  });

  test('may have a JSON key as its password, and other names are not checked', async () => {
    await put('registry.gcr.io', '_json_key:{\n "type": "key"\n}\n');
    await put('registry.htpasswd', 'anything');
    expect(node.envView().secrets.size).toBe(2);
  });

  test('that hosts pull with is removed only by force', async () => {
    await apply(services);
    const name = 'registry.docker.io';
    await put(name, 'ann:pw');
    expect(await usedBy(name)).toEqual(['image postgres:17']);
    await expect(run('secret/rm', { names: [name] })).rejects.toThrow(/image postgres:17.*--force/);
    await run('secret/rm', { names: [name], force: true });
    expect(hostsWith(name)).toEqual([]);
  });
});

describe("the DNS hook's secret", () => {
  const shop = 'services: { shop: { role: web, image: "shop:1", ports: [80] } }';

  test('goes only to the load balancers that order certificates', async () => {
    await put('dns', 'CF_API_TOKEN=x');
    await set('dns');
    await apply(`${shop}\nsites: { a.test: { service: shop, tls: off } }`);
    expect(hostsWith('dns')).toEqual([]);
    await apply(`${shop}\nsites: { a.test: { service: shop, lb: db } }`);
    expect(hostsWith('dns')).toEqual(['h5']);
  });

  test('must exist, stays valid, and cannot be removed while it is set', async () => {
    await expect(set('dns')).rejects.toThrow('must name an existing secret');
    await put('dns', 'CF_API_TOKEN=x');
    await set('dns');
    expect(await usedBy('dns')).toEqual(['setting acme.dnsSecret']);
    await expect(put('dns', 'CF_API_TOKEN=x\nPATH=/srv')).rejects.toThrow('line 2 sets a variable');
    await expect(run('secret/rm', { names: ['dns'], force: true })).rejects.toThrow(
      'dnsSecret off',
    );
    await set('off');
    await run('secret/rm', { names: ['dns'] });
  });

  test('cannot be pruned while it is set', async () => {
    await apply(`${shop}\nsecrets: { dns: {} }`);
    await set('dns');
    await expect(apply(shop, { prune: true })).rejects.toThrow('dnsSecret off');
  });

  test('goes to all load balancers of domains while it is used for their records', async () => {
    const sites = '{ a.test: { service: shop, tls: off }, ":5000": { service: shop, lb: db } }';
    await put('dns', 'CF_API_TOKEN=x');
    await run('env/set', { key: 'dns.secret', value: 'dns' });
    await apply(`${shop}\nsites: ${sites}`);
    expect(hostsWith('dns')).toEqual([]);
    await run('env/set', { key: 'dns.records', value: 'on' });
    expect(hostsWith('dns')).toEqual(['h4']);
    await expect(run('secret/rm', { names: ['dns'], force: true })).rejects.toThrow(
      'dns.secret off',
    );
  });

  test('needs feature level 7, unlike the other certificate settings', () => {
    const levelOf = (pointer: string): number | undefined =>
      levelOfPuts([{ object: 'settings', pointer, value: 'x' }], node.doc)?.level;
    expect([levelOf('/acme/dnsSecret'), levelOf('/acme/dnsHook')]).toEqual([7, 6]);
  });
});

test('the token of an automation is replaced by revoking it, and not with `secret put`', async () => {
  const name = 'trellis:token:git-prod-blog';
  const advice = 'run `trellis token rm git-prod-blog`';
  await run('secret/import', { secrets: { [name]: 'token' } });
  await expect(put(name, 'junk')).rejects.toThrow(advice);
  const { warnings } = await run('secret/renew', { seenBy: 'h3' });
  expect(warnings).toEqual([expect.stringContaining(advice)]);
});

describe('with secrets for two roles', () => {
  const renew = (seenBy: string): Promise<SecretChange> => run('secret/renew', { seenBy });
  const remove = (host: string): Promise<EditAnswer> => run('host/remove', { host, force: true });

  beforeEach(async () => {
    await apply(`secrets: { session: { generate: 16 }, db: { generate: 16 }, key: { volatile: true } }
services:
  api: { role: web, image: api, secrets: [session, key] }
  store: { role: db, image: store, secrets: [db] }`);
    await put('key', 'value');
  });

  test('a removed host is listed with its secrets, which can be renewed afterward', async () => {
    const manual =
      'h4 could read secret key: revoke the old value where it was issued, and run `trellis secret put key`';
    expect((await remove('h4')).warnings?.slice(-2)).toEqual([
      'h4 could read secret session: run `trellis secret renew --seen-by h4`',
      manual,
    ]);
    node.hostList.splice(3, 1);
    const renewed = await renew('h4');
    expect(renewed.secrets).toMatchObject([{ name: 'session', isChanged: true }]);
    expect(renewed.warnings).toContain(manual);
    expect(await renew('h4')).toMatchObject({ hash: null, secrets: [], warnings: [manual] });
  });

  test('a vault host could read all of them', async () => {
    expect((await renew('h3')).secrets.map(({ name }) => name)).toEqual(['db', 'session']);
  });

  test('nothing is renewed for a host that is unknown or has no record, or without arguments', async () => {
    await expect(renew('h9')).rejects.toMatchObject({ code: 'NOT_FOUND' });
    node.formerList.push({ id: node.hostList.pop()!.id, name: 'h5' });
    await expect(renew('h5')).rejects.toThrow('no secrets are recorded for h5');
    await expect(run('secret/renew', {})).rejects.toMatchObject({ code: 'USAGE' });
  });

  test('an operator could read all of them, and a viewer none', () => {
    expect(operatorExposure(node, 'ben')).toEqual([
      'ben could read secrets db and session: run `trellis secret renew db session`',
      expect.stringContaining('`trellis secret put key`'),
    ]);
  });

  test('only a host with a volatile secret checks its memory', async () => {
    expect(hasVolatileSecrets(node)).toBe(false);
    await run('role/add', { roles: ['web'], hosts: ['h1'] });
    expect(hasVolatileSecrets(node)).toBe(true);
  });

  test('a vault host masks only the values that it uses, and those that it used before', async () => {
    const entries = new Map(
      [...node.envView().secrets.values()].map(({ name, version = '' }) => {
        const entry = createEntry(name, Buffer.from(`value of ${name}`), new Uint8Array());
        return [version, { ...entry, id: version }];
      }),
    );
    const masked = new MaskedValues(node, {
      has: (id) => entries.has(id),
      get: (id) => entries.get(id) ?? null,
      ids: () => [...entries.keys()],
    });
    expect(masked.masker()).toBeNull();
    await run('role/add', { roles: ['web'], hosts: ['h1'] });
    expect(masked.masker()?.mask('value of key, value of db')).toBe('***, value of db');
    entries.clear();
    await put('key', 'another');
    expect(masked.masker()?.mask('value of key')).toBe('***');
  });
});
