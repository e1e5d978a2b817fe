/** Implements `trellis import`. The daemon gets the package's exact bytes, and checks the signature itself. */
import { createReadStream, existsSync } from 'node:fs';
import path from 'node:path';
import { ClusterError, invalid } from '../../daemon/base/errors.ts';
import { shippedNames } from './names.ts';
import { Timers } from '../timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';
import { askForConfirmation } from '../../daemon/commands/confirm.ts';
import { callOperation, printAnswer } from '../../daemon/cli/show.ts';
import { makeStyle } from '../../daemon/commands/terminal.ts';
import { unreadable } from '../../daemon/system/unreadable.ts';
import type { Params } from '../../daemon/commands/client.ts';
import { applyFile, printNotes } from '../../daemon/cli/file-call.ts';
import { planLines } from '../../daemon/commands/views/parts.ts';
import type { Run } from '../../daemon/commands/spec.ts';
import type { ApplyAnswer } from '../../daemon/answers/desired.ts';
import { isTemplateName } from './answers.ts';

export async function run(run: Run): Promise<number> {
  const { name: place = '', hints, envFile } = run.params as Readonly<Record<string, string>>;
  const [base = '', query = ''] = place.includes('://') ? place.split(/(\?.*)/) : [place];
  const isInCluster = shippedNames.includes(place) || (isTemplateName(place) && !existsSync(place));
  if (!isInCluster && /^[\w-]+$/.test(place) && !existsSync(place))
    throw invalid(
      `${place} is neither a file nor a shipped package (${shippedNames.join(', ')}); a template is named CATALOG/NAME, as \`trellis project templates ${place}\` shows`,
    );
  const content = isInCluster ? undefined : await read(place);
  const signature = content && (await read(`${base}.sig${query}`, true));
  if (content && !hints && existsSync(path.join(place, '../trellis.hints.yaml')))
    printNotes(run, ['ignoring trellis.hints.yaml, which is not signed: use it with --hints FILE']);
  const files = {
    content,
    signature,
    hints: hints && (await read(hints)),
    envFile: envFile && (await read(envFile)),
  };
  const [params, dry] = await preview(run, {
    ...run.params,
    ...files,
    name: isInCluster ? place : path.basename(base),
  });
  if (params['dryRun'] === true) printAnswer(run, dry);
  else {
    const deleted = dry.pruned.map((object) => `delete ${object}`);
    await askForConfirmation(run, [...planLines(dry.plan!, makeStyle(false)), ...deleted]);
    await applyFile(run, {}, params, run.options.isConfirmed ? undefined : dry.plan?.id);
  }
  return 0;
}

/** Makes a dry run, and asks for a role if the daemon cannot choose one. */
async function preview(run: Run, params: Params): Promise<[Params, ApplyAnswer]> {
  try {
    return [params, await callOperation<'package/import'>(run, { ...params, dryRun: true })];
  } catch (error) {
    const { roles, reason }: Params = error instanceof ClusterError ? error.details : {};
    if (!Array.isArray(roles) || !run.terminal.isInTty || run.options.isConfirmed) throw error;
    printNotes(run, [String(reason)]);
    const role = (await run.terminal.ask(`Role to use (${roles.join(', ')}): `)).trim();
    if (role === '') throw error;
    return await preview(run, { ...params, role });
  }
}

/** Returns the contents of a file or URL in base64, or undefined if it is optional and missing. */
async function read(place: string, isOptional = false): Promise<string | undefined> {
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of place.includes('://') ? await get(place) : createReadStream(place)) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > 1 << 20) throw new Error('it exceeds the limit of 1 MiB');
    }
    return bytes.toString('base64');
  } catch (error) {
    const { code, status } = error as { code?: string; status?: number };
    if (isOptional && (code === 'ENOENT' || status === 403 || status === 404)) return undefined;
    throw unreadable(place, (error as Error).cause ?? error);
  }
}

async function get(url: string, hops = 5): Promise<AsyncIterable<Uint8Array>> {
  if (!/^https:/i.test(url)) throw new Error('packages and their redirects must use HTTPS');
  const signal = new Timers(systemClock).timeout(60_000);
  const { status, headers, body } = await fetch(url, { redirect: 'manual', signal });
  if (status === 200 && body !== null) return body;
  await body?.cancel();
  const next = headers.get('location');
  if (next === null || hops === 0)
    throw Object.assign(new Error(`the server responded with status ${status}`), { status });
  return await get(new URL(next, url).href, hops - 1);
}
