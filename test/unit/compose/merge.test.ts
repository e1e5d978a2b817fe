import { expect, test } from 'vitest';
import { read } from './project.ts';

const base = `
services:
  web:
    image: demo/web:1
    command: one two
    ports: ["8080:80"]
    environment: [A=1, B=2]
    volumes: ["data:/data", "./web.conf:/etc/web.conf"]
    depends_on: [db]
  db: { image: demo/db:1 }
volumes: { data: }
`;
const beside = { './web.conf': '1', './own.conf': '2' };
const over = (text: string) =>
  read(base, { beside, more: [{ text, fileName: 'compose.override.yaml' }] });

test('merges a second file into the first as Docker Compose does', () => {
  const made = over(`
services:
  web:
    command: [three]
    ports: ["8080:80", "8443:443"]
    environment: { B: "3", C: "4" }
    volumes: [{ type: bind, source: ./own.conf, target: /etc/web.conf }]
    depends_on: { cache: { condition: service_started } }
  cache: { image: demo/cache:1 }
`);
  expect(made.errors).toEqual([]);
  expect(Object.keys(made.services)).toEqual(['my-shop1-web', 'my-shop1-db', 'my-shop1-cache']);
  expect(made.services['my-shop1-web']).toMatchObject({
    image: 'demo/web:1',
    command: ['three'],
    ports: [{ host: 8080 }, { host: 8443 }],
    env: { A: '1', B: '3', C: '4' },
    mounts: { '/data': 'volumes/data:image' },
    waitFor: { 'my-shop1-db': 'started', 'my-shop1-cache': 'started' },
  });
  expect(made.packed).toEqual(['./own.conf']);
});

test('replaces a value with !override and removes it with !reset', () => {
  const made = over(`
services:
  web:
    ports: !override ["8086:80"]
    environment: { A: !reset null, C: "4" }
    volumes: !reset []
    depends_on: !reset
      - db
  db: !override { image: demo/db:2 }
`);
  expect(made.errors).toEqual([]);
  const { 'my-shop1-web': web, 'my-shop1-db': db } = made.services;
  expect(web).toMatchObject({ ports: [{ host: 8086 }], env: { B: '2', C: '4' } });
  expect(web?.['ports']).toHaveLength(1);
  expect(web?.['env']).not.toHaveProperty('A');
  for (const field of ['mounts', 'carries', 'waitFor']) expect(web).not.toHaveProperty(field);
  expect(db).toMatchObject({ image: 'demo/db:2' });
  expect(over('services: { web: { command: !other x } }').errors[0]).toContain('needs quotes');
});

test('names the file that contains each error', () => {
  const wrong = over('services:\n  web:\n    isolation: x\n    ports: [x]');
  expect(wrong.places).toEqual(['compose.override.yaml:3', 'compose.override.yaml:4']);
  expect(over('services:\n  web: [').places).toEqual(['compose.override.yaml:2']);
});
