import { expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { findService, serviceNamed } from '../../../daemon/operations/services/named-service.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { FakeNode, runOperation } from './fake-node.ts';

const project = (name: string, services: readonly string[]) => {
  const all = services.map(
    (one) =>
      `  ${name}-${one}: { role: web, image: x, follows: ${name}, networks: { ${name}.default: [${one}, my.${one}] } }`,
  );
  const storage = `storage: { ${name}: { role: web, path: /srv/trellis/${name} } }`;
  return `apiVersion: trellis/v1\nservices:\n${all.join('\n')}\n${storage}\n`;
};

async function withProjects(): Promise<FakeNode> {
  const node = new FakeNode(['h1']);
  const apply = (source: string, text: string) =>
    runOperation(applyOperations, 'desired/apply', { text, source }, { node });
  await apply('shop', project('shop', ['db', 'web']));
  await apply('blog', project('blog', ['db', 'page']));
  return node;
}

function refusal(node: FakeNode, name: string): string {
  try {
    return findService(node, name).name;
  } catch (error) {
    return error instanceof ClusterError ? `${error.code} ${error.message}` : 'a bug';
  }
}

test('finds a Compose service by its short name or alias if only one project has it', async () => {
  const node = await withProjects();
  expect(findService(node, 'web').name).toBe('shop-web');
  expect(findService(node, 'my.page').name).toBe('blog-page');
  expect(findService(node, 'shop-db').name).toBe('shop-db');
  expect(refusal(node, 'db')).toBe(
    'CONFLICT several projects have a service named db: blog-db, shop-db; use one of these full names',
  );
  expect(serviceNamed(node, 'page')).toBe('blog-page');
  // An unknown name is returned unchanged, because instances of a deleted service may still exist.
  expect(serviceNamed(node, 'gone')).toBe('gone');
});

test('finds a host-network service by its name in the Compose file', async () => {
  const node = await withProjects();
  const text =
    'apiVersion: trellis/v1\nstorage: { home: { role: web, path: /srv/trellis/home } }\n' +
    'services: { home-hub-a: { role: web, image: x, follows: home, networkMode: host } }';
  await runOperation(applyOperations, 'desired/apply', { text, source: 'home' }, { node });
  expect(findService(node, 'hub_a').name).toBe('home-hub-a');
});

test('suggests a similar name for an unknown service', async () => {
  const node = await withProjects();
  expect(refusal(node, 'shop')).toContain(
    'NOT_FOUND shop is a project with the services shop-db, shop-web; specify one of them',
  );
  expect(refusal(node, 'shop-wbe')).toBe(
    'NOT_FOUND no service named shop-wbe (did you mean shop-web?); list them with `trellis service ls`',
  );
  expect(refusal(node, 'mailserver')).toBe(
    'NOT_FOUND no service named mailserver; list them with `trellis service ls`',
  );
});

test("applies an action to the service's full name when given its short name", async () => {
  const node = await withProjects();
  await runOperation(serviceOperations, 'service/stop', { service: 'web' }, { node });
  expect(node.envView().services.get('shop-web')?.isEnabled).toBe(false);
  expect(node.envView().services.get('blog-page')?.isEnabled).toBe(true);
});
