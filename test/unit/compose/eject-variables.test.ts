/** Tests the variables that `eject` writes to `.env`. */
import { expect, test } from 'vitest';
import { objectsIn } from '../../../crdt/compose/export/objects.ts';
import { standalone } from '../../../plugins/adopt/standalone.ts';
import { read } from './project.ts';

test('no secret becomes a variable that Docker Compose or its environment defines', () => {
  const names = ['COMPOSE_FILE', 'DOCKER_HOST', 'compose-profiles', 'https_proxy', 'PATH'];
  const made = read('services: { a: { image: "demo/a:1" } }', { projectName: 'shop' });
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services: made.services });
  const [service] = objectsIn(text).services;
  const command = names.map((name) => `{{secret.shop.${name}}}`);
  const { variables, compose } = standalone('shop', [{ ...service!, command }], new Map());
  expect([...variables.values()]).toEqual(names.map((name) => `shop.${name}`));
  expect([...variables.keys()].filter((name) => !name.startsWith('SECRET_'))).toEqual([]);
  expect(compose).toContain('${SECRET_COMPOSE_FILE}');
});
