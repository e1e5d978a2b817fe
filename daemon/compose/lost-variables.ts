/** Refuses to apply a Compose file if variables that had values at the last apply are no longer set. */
import type { ComposeProject, readCompose } from '../../crdt/compose/read.ts';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import type { Variables } from '../../crdt/compose/variables.ts';
import { ClusterError } from '../errors.ts';

export interface Tried {
  readonly variables: Variables;
  readonly files: ProjectFiles;
}

type Unset = Pick<ComposeProject, 'name' | 'unset' | 'unpassed'>;

export function mayMiss({ unset, unpassed }: Omit<Unset, 'name'>): boolean {
  return unset.length + unpassed.length > 0;
}

/** Throws CONFLICT with the names of all variables that have lost their value. */
export async function refuseLost(
  made: Unset,
  { services }: { readonly services?: object },
  reading: {
    readonly files: ProjectFiles;
    readonly read: (tried: Tried) => ReturnType<typeof readCompose>;
  },
): Promise<void> {
  if (!mayMiss(made) || services === undefined) return;
  const { filesWithout, lostValues } = await import('../../crdt/compose/lost-values.ts');
  const files = filesWithout(reading.files);
  const unset = [...new Set([...made.unset, ...made.unpassed])];
  const readWith = (variables: Variables): string | null => {
    const tried = reading.read({ variables, files });
    return 'errors' in tried ? null : tried.ok.text;
  };
  const lost = lostValues({ unset, services, readWith });
  if (lost.length === 0) return;
  throw new ClusterError('CONFLICT', {
    reason: `variables that had a value when ${made.name} was last applied are not set: ${lost.join(', ')}`,
    todo: `set ${lost.length === 1 ? 'it' : 'them'} in .env; write \`${lost[0]}=\` there if the value should be empty`,
  });
}
