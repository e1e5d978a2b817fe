/** Extracts the commands of the README tour, exactly as a user would type them. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repoDir } from '../../bootstrap/local-cluster/local-host.ts';

export function tourLines(): string[] {
  const text = readFileSync(path.join(repoDir, 'README.md'), 'utf8');
  const block = /<!-- tour[^>]*-->\n```sh\n([\s\S]*?)```\n<!-- \/tour -->/.exec(text)?.[1] ?? '';
  return block.split('\n').filter((line) => line.trim() !== '');
}
