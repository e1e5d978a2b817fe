/** Tests that the bundled programs include every module that they load at startup. */
import { readFileSync, rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { builtinModules } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';
import { buildProgram } from '../../../bootstrap/release/build.ts';

test.each(['cli', 'daemon', 'reader'] as const)(
  '%s imports only built-in Node modules',
  async (name) => {
    const dir = await mkdtemp(path.join(tmpdir(), 'trellis-program-'));
    try {
      const file = path.join(dir, `${name}.mjs`);
      await buildProgram(name, file);
      const found = readFileSync(file, 'utf8').matchAll(/\bfrom ?"([^"\n]+)";/g);
      const modules = [
        ...new Set([...found].map(([, module = '']) => module.replace('node:', ''))),
      ];
      expect(modules.filter((module) => !builtinModules.includes(module))).toEqual([]);
      // That import would load a second HTTP client.
      expect(modules).not.toContain('http');
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
