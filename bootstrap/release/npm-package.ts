/**
 * Builds the npm package in `dist/package`. It contains the bundled programs without the Node runtime, which is a
 * separate package. The sources cannot be published directly, because Node does not run TypeScript under
 * `node_modules`.
 */
import { mkdir, rename, rm } from 'node:fs/promises';
import path from 'node:path';
import { buildVersion } from './build-version.ts';
import { layOutPrograms } from './build.ts';

const dir = path.join(import.meta.dirname, '../../dist/package');
const draft = `${dir}.${process.pid}`;
await mkdir(draft, { recursive: true });
try {
  await layOutPrograms(draft, buildVersion());
  await rm(dir, { recursive: true, force: true });
  await rename(draft, dir);
} finally {
  await rm(draft, { recursive: true, force: true });
}
