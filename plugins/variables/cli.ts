/** Implements `trellis project set-variables`. */
import { readAllVariables } from '../../crdt/compose/env-text.ts';
import { invalid } from '../../daemon/sdk/basics.ts';
import {
  readFileText,
  callOperation,
  printAnswer,
  usageError,
  type Run,
} from '../../daemon/sdk/cli.ts';

export async function run(run: Run): Promise<number> {
  const { assignments, fromFile, unset, service, secret, plain, ...params } = run.params;
  const list = (given: unknown): readonly string[] => (given ?? []) as readonly string[];
  const values = new Map<string, string | null>(
    typeof fromFile === 'string' ? await readValues(run, fromFile) : [],
  );
  for (const text of list(assignments)) {
    const at = text.indexOf('=');
    // The argument is not repeated, because it may be a password.
    if (at < 1) throw invalid('each variable must have the form NAME=VALUE');
    values.set(text.slice(0, at), text.slice(at + 1));
  }
  for (const name of list(unset)) values.set(name, null);
  if (values.size === 0)
    throw usageError('give NAME=VALUE, --from-file or --unset', 'project set-variables');
  if ([...list(secret), ...list(plain)].some((name) => (values.get(name) ?? null) === null))
    throw invalid('--secret and --plain take the name of a variable that this command sets');
  const variables = [...values].map(([name, value]) => ({
    service,
    name,
    value,
    ...(list(plain).includes(name) && { origin: 'local' }),
    ...(list(secret).includes(name) && { origin: 'secret' }),
  }));
  // `.env` needs no record, because it stands for all variables of the project.
  const isRecorded = typeof fromFile === 'string' && (service !== undefined || fromFile !== '.env');
  const file = isRecorded && { envFile: fromFile };
  printAnswer(run, await callOperation(run, { ...params, ...file, variables }));
  return 0;
}

async function readValues(run: Run, path: string): Promise<readonly [string, string][]> {
  const file = await readFileText(run, path);
  const { ok, errors, warnings } = readAllVariables([file], {});
  // A warning means that a value would be stored differently from how it is written.
  const [fault] = [...errors, ...warnings];
  if (fault !== undefined) throw invalid(`${file.fileName}, line ${fault.line}: ${fault.message}`);
  return Object.entries(ok);
}
