/** Derives from the plugins which source folders a feature has, and how to recognize a test that uses it. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { root } from '../../bootstrap/checkout/setup.mjs';
import { plugins } from '../../plugins/list.ts';

export interface Feature {
  /** Tests with this word in their file name use the feature. */
  readonly name: string;
  readonly dirs: readonly string[];
  /** Its commands and the keys that it adds to a desired-state file, such as 'storage ls' and 'sites:'. */
  readonly phrases: readonly string[];
}

/** Features of the core that tests use without a command of their own. */
const coreFeatures: readonly Feature[] = [
  {
    name: 'lease',
    dirs: ['lease', 'guard', 'exclusive', 'operations/leases', 'plan/leases'].map(
      (dir) => `daemon/${dir}`,
    ),
    phrases: ['lease', 'guard', 'voters', 'exclusive:', 'follows:'],
  },
  { name: 'compose', dirs: ['crdt/compose', 'daemon/compose'], phrases: ['compose'] },
  { name: 'web-ui', dirs: ['daemon/ui', 'daemon/health/live'], phrases: ['openPage'] },
  { name: 'install', dirs: ['bootstrap'], phrases: ['install.sh', 'uninstall'] },
];

interface Schema {
  readonly kinds?: Readonly<Record<string, { readonly section: string }>>;
}

export async function loadFeatures(): Promise<Feature[]> {
  return [...coreFeatures, ...(await Promise.all(plugins.map(featureOf)))];
}

async function featureOf(name: string): Promise<Feature> {
  const dir = `plugins/${name}`;
  const commands = Object.keys((await entryOf<object>(dir, 'commands.ts')) ?? {});
  const kinds = Object.values((await entryOf<Schema>(dir, 'schema.ts'))?.kinds ?? {});
  const keys = [name, ...kinds.map(({ section }) => section)];
  return {
    name,
    dirs: [dir],
    phrases: [...commands.flatMap(phrasesOf), ...keys.map((key) => `${key}:`)],
  };
}

/** A command of one word, such as `import`, counts only where it is clearly a command. */
function phrasesOf(command: string): string[] {
  return command.includes(' ') ? [command] : [`trellis ${command}`, `'${command}`];
}

async function entryOf<Entry>(dir: string, name: string): Promise<Entry | undefined> {
  const file = path.join(root, dir, name);
  return existsSync(file) ? ((await import(file)) as { default: Entry }).default : undefined;
}
