/** Tests which modules the CLI loads at startup for every command, including `--help` and `status`. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { root } from '../house/repository.ts';

/** Lists the files and packages that a source file imports statically, excluding type-only imports. */
function loadedBy(file: string): string[] {
  const text = readFileSync(path.join(root, file), 'utf8');
  const statements = text.matchAll(/^(?:import|export)\s(?!type\s)[^;]*?from '([^']+)'/gm);
  return [...statements].map(([, name = '']) =>
    name.startsWith('.') ? path.join(path.dirname(file), name) : name,
  );
}

test('the CLI starts without loading the Compose reader, schemas or networking code', () => {
  const loaded = new Set(['daemon/cli/main.ts']);
  for (const file of loaded)
    if (file.endsWith('.ts')) for (const next of loadedBy(file)) loaded.add(next);
  expect(loaded).toContain('daemon/commands/core/desired.ts');
  const others = [...loaded].filter((name) => !name.endsWith('.ts') && !name.startsWith('node:'));
  expect(others).toEqual([]);
  // The command definitions include their views, which share these formatters with the daemon.
  expect([...loaded].filter((name) => name.startsWith('crdt/')).toSorted()).toEqual([
    'crdt/durations.ts',
    'crdt/listed.ts',
    'crdt/older-reasons.ts',
    'crdt/placement-reasons.ts',
    'crdt/projects/user-names.ts',
    'crdt/reason.ts',
    'crdt/text.ts',
  ]);
});
