/** Refuses to apply a Compose project if variables that had a value at the last apply are no longer set. */
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import type { ComposeProject } from '../../crdt/compose/read.ts';
import { withoutProject } from '../../crdt/compose/secrets/project-secrets.ts';
import { secretsUsedBy } from '../../crdt/compose/secrets/uses.ts';
import type { Variables } from '../../crdt/compose/variables.ts';
import { ClusterError } from '../base/errors.ts';
import type { DiffAnswer } from '../answers/desired.ts';
import type { Desired } from './file-input.ts';
import { warningNotes } from './file-messages.ts';
import { secretsParam } from './project-secrets.ts';
import type { CallParams } from '../commands/call.ts';

/** What a trial conversion overrides. */
export interface Trial {
  readonly variables?: Variables;
  readonly files?: ProjectFiles;
  /** More names to treat as if they were given with `--plain`. */
  readonly plain?: readonly string[];
}

interface Checking {
  readonly made: ComposeProject;
  readonly fileName: string;
  readonly applied: Desired;
  readonly files: ProjectFiles;
  readonly variables: Variables;
  /** Whether `--keep-secrets` was given. */
  readonly isKeeping: boolean;
  /** Converts the project again. Returns null if the result is invalid. */
  read(trial: Trial): ComposeProject | null;
  diff(params: CallParams<'desired/diff'>): Promise<DiffAnswer>;
}

/** Throws CONFLICT. */
export async function refuseLost(checking: Checking): Promise<void> {
  const { made, applied, variables } = checking;
  const { services } = applied;
  const used = secretsUsedBy(services);
  const missing = used.filter(
    (name) => name.startsWith(`${made.name}.`) && !made.secrets.values.has(name),
  );
  // A variable with a default is not reported as unset, but its default must not replace a stored secret.
  const dropped = missing
    .map(withoutProject)
    .filter((name) => /^\w+$/.test(name) && !Object.hasOwn(variables, name))
    .filter((name) => !made.secrets.matched.has(name));
  const unset = [...new Set([...made.unset, ...made.unpassed, ...dropped])];
  if (unset.length === 0 || services === undefined) return;
  const { filesWithout, lostValues } = await import('../../crdt/compose/lost-values.ts');
  const files = filesWithout(checking.files);
  // The placeholders for unset variables must stay visible, and so must all values if the applied ones are.
  const plain = used.length === 0 ? ['*'] : unset;
  const readWith = (tried: Variables): string | null =>
    checking.read({ variables: tried, files, plain })?.text ?? null;
  const lost = lostValues({ unset, services, readWith });
  if (lost.length > 0)
    throw lostError(
      checking,
      `variables that had a value when ${made.name} was last applied are not set`,
      lost,
      missing.length > 0 && !checking.isKeeping,
    );
  await refusePartlyLost({ ...checking, files }, used);
}

/** Handles a secret such as `Bearer ${KEY}`, whose reference looks the same with and without the variable. */
async function refusePartlyLost(checking: Checking, used: readonly string[]): Promise<void> {
  const { made, files } = checking;
  const { values } = made.secrets;
  if (made.unset.length === 0 || !used.some((name) => values.get(name) != null)) return;
  const secrets = Object.fromEntries([...values.keys()].map((name) => [name, {}]));
  const text = JSON.stringify({ apiVersion: 'trellis/v1', secrets });
  const answer = await checking.diff({ source: made.name, text, ...secretsParam(made) });
  const changed = (answer.secrets ?? []).filter((name) => used.includes(name));
  const affected = new Set<string>();
  const lost = (changed.length === 0 ? [] : made.unset).filter((variable) => {
    const tried = checking.read({ variables: { [variable]: 'x' }, files })?.secrets.values;
    const names = changed.filter(
      (name) => tried?.has(name) === true && tried.get(name)?.length !== values.get(name)?.length,
    );
    for (const name of names) affected.add(name);
    return names.length > 0;
  });
  if (lost.length === 0) return;
  const reason = `the value of secret ${[...affected].join(', ')} would change, and uses variables that are not set`;
  throw lostError(checking, reason, lost, false);
}

function lostError(
  { made, fileName }: Checking,
  reason: string,
  all: readonly string[],
  canKeep: boolean,
): ClusterError {
  const warningsWith = (name: string | null): ComposeProject['warnings'] =>
    made.warnings.filter(({ unset }) => unset === name);
  // The warnings do not name a variable that may be part of a password.
  const lost = all.filter((name) => !made.unset.includes(name) || warningsWith(name).length > 0);
  if (lost.length === 0)
    return new ClusterError('CONFLICT', {
      reason,
      todo: ['set them, or fix these lines:', ...warningNotes(fileName, warningsWith(null))].join(
        '\n  ',
      ),
    });
  const keep = canKeep ? ', or keep the stored values of secrets with --keep-secrets' : '';
  return new ClusterError('CONFLICT', {
    reason: `${reason}: ${lost.join(', ')}`,
    todo: `set ${lost.length === 1 ? 'it' : 'them'} in .env${keep}; write \`${lost[0]}=\` there if the value should be empty`,
  });
}
