/** Keeps the generated OpenAPI document and client types up to date in a source checkout. They are not in git. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, globSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { readText } from '../../daemon/system/atomic-file.ts';

const root = path.resolve(import.meta.dirname, '../..');
export const documentFile = path.join(root, 'daemon/api/openapi.json');
export const typesFile = path.join(root, 'daemon/answers/api-types.ts');

/** Returns the first line of the types file, which identifies the source that it was generated from. */
export async function sourceStamp(): Promise<string> {
  const hash = createHash('sha256');
  const files = globSync('{crdt,daemon,plugins,bootstrap/generate/api-description}/**/*.ts', {
    cwd: root,
  });
  // The types file holds the stamp, so it would never be up to date if it were hashed too.
  const sources = files.filter(
    (file) => !file.includes('/ui/') && path.join(root, file) !== typesFile,
  );
  for (const file of sources.toSorted()) hash.update(await readFile(path.join(root, file)));
  return `// Source: ${hash.digest('hex')}\n`;
}

export async function updateApiFiles(): Promise<void> {
  const types = existsSync(documentFile) ? await readText(typesFile) : null;
  if (types?.startsWith(await sourceStamp()) === true) return;
  await promisify(execFile)(process.execPath, [
    path.join(root, 'bootstrap/generate/describe-api.ts'),
  ]);
}

if (import.meta.main) await updateApiFiles();
