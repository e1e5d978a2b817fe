/** Copies the output of a project's builds into the log of its deployment. */
import { definedFields } from '../../base/defined.ts';
import { Masker } from '../../base/masker.ts';
import { reasonOf } from '../../base/errors.ts';
import { BuildLog } from '../../operations/deployments/build-log.ts';
import type { Run } from '../../commands/spec.ts';
import type { Params } from '../../commands/client.ts';

export async function withBuildLog<T>(
  run: Run,
  params: Params,
  build: (run: Run) => Promise<T>,
): Promise<T> {
  // A fork is not a deployment.
  if (params['fork'] !== undefined) return await build(run);
  const env = run.params['env'] as string | undefined;
  const log = new BuildLog(run.client, {
    project: String(params['source']),
    ...definedFields({ env }),
  });
  const secrets = Object.values((params['secrets'] ?? {}) as Readonly<Record<string, string>>);
  const masker = new Masker(secrets.map((value) => Buffer.from(value, 'base64').toString()));
  const note = (line: string): void => {
    run.terminal.note(line);
    log.write(masker.mask(line));
  };
  // For a commit, the daemon has begun the log.
  await log.send({ isNew: run.params['confine'] === undefined });
  try {
    const built = await build({ ...run, terminal: { ...run.terminal, note } });
    await log.close();
    return built;
  } catch (error) {
    await log.close({ error: masker.mask(reasonOf(error)).slice(0, 1_500) });
    throw error;
  }
}
