/**
 * Implements `trellis down`, which removes what a file created, like `docker compose down`, after asking for
 * confirmation. Given a project name, it removes the whole project. Given a Compose file, it removes only that file's
 * services, since the project's other services may come from another directory with the same name.
 */
import { ClusterError, refuse } from '../../base/errors.ts';
import { findSources } from '../../operations/projects/find-sources.ts';
import { askForConfirmation } from '../../commands/confirm.ts';
import { desiredInput } from '../desired-input.ts';
import type { DesiredInput } from '../../compose/file-input.ts';
import { applyFile, printNotes } from '../file-call.ts';
import { plainText } from '../../commands/plain-text.ts';
import { progressHooks, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import type { CallParams } from '../../commands/call.ts';
import { notFound } from '../../base/only-match.ts';
import { shellQuote } from '../../../crdt/text.ts';

const replicasNote =
  '. Standbys keep their replicas for now, and delete or quarantine them within a week';

/**
 * An empty configuration file. Applying it with pruning removes every object that was applied from the same file or
 * project.
 */
const emptyFile = 'apiVersion: trellis/v1\n';

interface RemainingState {
  /** A desired-state file that contains the objects to keep. */
  readonly text: string;
  readonly services: readonly string[];
}

export async function run(run: Run): Promise<void> {
  const { file, project } = run.params;
  const named = run.params['source'] ?? (file === undefined ? project : undefined);
  if (typeof named === 'string')
    return await removeSource(run, await resolveSourceName(run, named), null);
  const input = await desiredInput(run, { isNeeded: true });
  return await removeSource(run, String(input.params['source']), input);
}

/**
 * Removes the objects that were applied from one file or project (`source`). `input` is null if the user gave a name
 * instead of a file.
 */
async function removeSource(run: Run, source: string, input: DesiredInput | null): Promise<void> {
  const overwrite = run.params['overwrite'] === true;
  const scope = { env: run.params.env };
  const services = input?.project?.services;
  const left =
    services === undefined
      ? { text: emptyFile, services: [] }
      : await remainingState(run, { ...scope, source }, services);
  const params = { ...scope, source, fileName: source, text: left.text, prune: true, overwrite };
  const dry = await run.client.call('desired/apply', { ...params, dryRun: true });
  const pruned = dry.pruned ?? [];
  const { warning, formerly } = input?.project ?? {};
  if (warning !== undefined) printNotes(run, [warning]);
  const whole = `run \`trellis down ${source}\` to remove the whole project`;
  if (pruned.length === 0 && formerly !== undefined)
    refuse(
      `project ${source} does not exist, but project ${formerly.name} from ${formerly.directory} resembles this file`,
      `if you meant that project, run \`trellis down ${formerly.name}\``,
    );
  if (pruned.length === 0)
    throw left.services.length > 0
      ? new ClusterError('CONFLICT', {
          reason: `no service in this file is deployed, and project ${source} has only services from another file (${left.services.join(', ')})`,
          todo: whole,
        })
      : notFound('project or file', source, 'trellis project ls');
  if (left.services.length > 0)
    printNotes(run, [
      `keeping ${left.services.join(', ')}, which this file does not define: ${whole}`,
    ]);
  if (run.params['dryRun'] === true) return printAnswer(run, dry);
  const rows = await run.client.call('storage/ls', scope);
  const kept = rows.filter(({ name, id }) => id !== '' && pruned.includes(`storage ${name}`));
  const deletions = pruned.map((object) => {
    const storage = kept.find(({ name }) => object === `storage ${name}`);
    return `delete ${object}${storage === undefined ? '' : `; its data is kept in ${storage.driver === 'iscsi' ? 'its pools' : storage.path}`}`;
  });
  const warnings = (dry.plan?.warnings ?? []).map((text) => `warning: ${text}`);
  await askForConfirmation(run, [...deletions, ...warnings]);
  const seen = run.options.isConfirmed ? undefined : dry.plan?.id;
  await applyFile(run, {}, params, seen);
  for (const { name, driver, active, path } of kept)
    run.terminal.note(
      plainText(
        driver === 'iscsi'
          ? `volume ${name} is kept in its pools: \`trellis apply\` reuses it, or run \`trellis pool discard ${name}\` to delete it`
          : `the data in ${path} is kept on ${active ?? 'the host that last used it'}: \`trellis apply\` reuses it, or run \`find ${shellQuote(path)} -mindepth 1 -delete\` on that host to delete it, and then add --empty to the next \`apply\`${driver === 'sync' ? replicasNote : ''}`,
      ),
    );
  // Wait until the containers have stopped, because the user may back up or move the data next. The wait is requested
  // with an empty file so that it does not include the services that remain.
  const ended = { ...params, text: emptyFile, prune: false, wait: true, watchMs: 0 };
  const hooks = progressHooks(run);
  await run.client.call('desired/apply', ended, {
    // The daemon reports that this last call changes nothing, but the command as a whole did.
    onProgress: (text, plan, code) =>
      code === 'no-change'
        ? hooks.onProgress('waiting for the containers to stop', plan, 'change-saved')
        : hooks.onProgress(text, plan, code),
  });
}

/**
 * Resolves a project or file name to the full name under which it was applied, which for a file is its path. Only
 * projects and files that have services are searched, and a name with no match is returned unchanged. Throws AMBIGUOUS
 * if there are several matches.
 */
async function resolveSourceName(run: Run, name: string): Promise<string> {
  const rows = await run.client.call('project/ls', { env: run.params.env });
  const names = rows.map((row) => row.name);
  const choices = findSources(name, names);
  if (choices.length > 1) throw new ClusterError('AMBIGUOUS', { name, kind: 'project', choices });
  return choices[0] ?? name;
}

/** Returns the project's desired state without the given services, or an empty file if no service remains. */
async function remainingState(
  run: Run,
  project: CallParams<'desired/export'>,
  gone: readonly string[],
): Promise<RemainingState> {
  const params = { ...project, format: 'json' } as const;
  const applied = (await run.client.call('desired/export', params)) as { services?: object };
  const others = Object.entries(applied.services ?? {}).filter(([name]) => !gone.includes(name));
  if (others.length === 0) return { text: emptyFile, services: [] };
  const text = JSON.stringify({ ...applied, services: Object.fromEntries(others) });
  return { text, services: others.map(([name]) => name) };
}
