/** Tests what the plan of a Compose project says about its data, failover and differences from Docker Compose. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { PageWorld } from '../../page/world.ts';
import { runLine } from './simulated-cli.ts';

const root = mkdtempSync(path.join(tmpdir(), 'trellis-plan-'));
let world: PageWorld;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
});
afterAll(async () => {
  await world.close();
  rmSync(root, { recursive: true, force: true });
});

function project(name: string, files: Readonly<Record<string, string>>): string {
  for (const [file, text] of Object.entries(files)) {
    const target = path.join(root, name, file);
    mkdirSync(path.dirname(target), { recursive: true });
    writeFileSync(target, text);
  }
  return path.join(root, name);
}

async function answerOf(line: string, on = world): Promise<Record<string, any>> {
  const { exit, output } = await runLine(on, `${line} --json`);
  expect(exit, output).toBe(0);
  return JSON.parse(output.trim().split('\n').at(-1) ?? '');
}

describe('differences from Docker Compose', () => {
  test.each(['plan', 'apply --dry-run'])(
    'are in the JSON of %s, and pass --strict',
    async (verb) => {
      const directory = project('mail', {
        'compose.yaml': `services:
  inbox: { image: demo/a, volumes: ['./consume:/consume'] }
  smtp: { image: demo/a, ports: ['25:25'] }
  admin: { image: demo/a, ports: ['127.0.0.1:81:80'] }
  direct: { image: demo/a, ports: [{ target: 80, published: 82, mode: host }] }
  lan: { image: demo/a, network_mode: host }`,
      });
      const { differences } = await answerOf(`${verb} -f ${directory} --strict`);
      expect(differences).toEqual(
        expect.arrayContaining([
          expect.objectContaining({ code: 'directory-copied-once', services: ['inbox'] }),
          expect.objectContaining({ code: 'port-moves', services: ['admin', 'direct', 'lan'] }),
          expect.objectContaining({ code: 'client-address', services: ['smtp'] }),
        ]),
      );
    },
  );
});
