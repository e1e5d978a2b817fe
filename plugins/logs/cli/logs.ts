/** Implements `trellis logs` for the stored log, and passes requests for a service's containers on to the core. */
import { stripVTControlCharacters } from 'node:util';
import { formatTable, when } from '../../../daemon/commands/layout.ts';
import type { StoredLogLine } from '../answers.ts';
import { searchFlags } from './flags.ts';
import { Timers } from '../../timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';
import { plainText } from '../../../daemon/commands/plain-text.ts';
import { run as readContainers } from '../../../daemon/cli/handlers/logs.ts';
import { printAnswer } from '../../../daemon/cli/show.ts';
import { usageError } from '../../../daemon/commands/lookup.ts';
import { withProject } from '../../../daemon/cli/project-hint.ts';
import type { Params } from '../../../daemon/commands/client.ts';
import type { Style } from '../../../daemon/commands/terminal.ts';
import type { Run } from '../../../daemon/commands/spec.ts';

const pollMs = 1_000;
/** How far each poll looks back, because lines reach the log with a delay and the hosts' clocks differ. */
const overlapMs = 10_000;

export async function run(run: Run): Promise<number> {
  const has = (...names: string[]): boolean => names.some((one) => run.params[one] !== undefined);
  const isSearch = has('stored', ...searchFlags.map(({ name }) => name));
  if (!isSearch && has('service', 'project')) return await readContainers(run);
  if (!isSearch && !has('host')) {
    // In a project's directory, users expect what `docker compose logs` shows.
    const none = usageError('', 'logs');
    const hint = await withProject(none, ['logs'], run.terminal);
    if (hint !== none) throw hint;
  }
  if (has('attempt', 'ends'))
    throw usageError(
      '--attempt and --exits need a SERVICE, and do not search the stored log',
      'logs',
    );
  if (has('follow') && has('before', 'cursor', 'boots'))
    throw usageError('--follow cannot be combined with --before, --cursor or --boots', 'logs');
  const { stored: _stored, timestamps: _timestamps, follow, ...params } = run.params;
  if (follow === true) return await followLog(run, params);
  const answer = await run.client.call('log/search', params);
  const { terminal, options } = run;
  const { lines, notices, cursor } = answer;
  for (const { text } of notices) terminal.note(plainText(text));
  if (options.isJson) printAnswer(run, answer);
  else {
    if (cursor !== null)
      terminal.note(`for older lines, raise --tail or add --cursor ${plainText(cursor)}`);
    if (lines.length === 0) terminal.note('no matching lines');
    else if (has('boots')) {
      const rows = lines.map(({ host, boot, text }) => [host, boot, text].map(plainText));
      terminal.out(`${formatTable(['HOST', 'BOOT', 'DETAILS'], rows, terminal.style)}\n`);
    } else terminal.out(lines.map((line) => formatLine(line, terminal.style)).join(''));
  }
  return notices.every(({ kind }) => kind === 'copy') ? 0 : 1;
}

async function followLog(run: Run, params: Params): Promise<never> {
  const { terminal, options } = run;
  const isNewOnly = params['tail'] === 0;
  let askedMs = performance.now();
  let answer = await run.client.call('log/search', isNewOnly ? { ...params, tail: 1 } : params);
  const oldest = answer.cursor ?? '';
  const shown = new Map(isNewOnly ? answer.lines.map(({ id }) => [id, askedMs]) : []);
  const noted = new Set<string>();
  for (;;) {
    for (const { host, kind, text } of answer.notices) {
      if (!noted.has(host + kind)) terminal.note(plainText(text));
      noted.add(host + kind);
    }
    for (const line of answer.lines) {
      if (line.id >= oldest && !shown.has(line.id))
        terminal.out(
          options.isJson ? `${JSON.stringify(line)}\n` : formatLine(line, terminal.style),
        );
      shown.set(line.id, askedMs);
    }
    for (const [id, seenMs] of shown) if (askedMs - seenMs > 6 * overlapMs) shown.delete(id);
    await new Timers(systemClock).pause(pollMs);
    const sinceMs = Math.ceil(performance.now() - askedMs) + overlapMs;
    askedMs = performance.now();
    answer = await run.client.call('log/search', { ...params, sinceMs, tail: 10_000 });
    if (answer.cursor !== null && answer.cursor > oldest && !shown.has(answer.cursor))
      terminal.note('too many lines to follow, so some are not shown; narrow the search');
  }
}

/** Further lines of a message are indented, so that they cannot pass for messages of their own. */
export function formatLine(line: StoredLogLine, style: Style): string {
  const { at, host, boot, source, level } = line;
  const prefix = plainText(`${when(at)} ${host} ${boot} ${source}`).replaceAll('\n', '?');
  const text = plainText(stripVTControlCharacters(line.text)).replaceAll('\n', '\n    ');
  const colored = level === 'error' ? style.bad(text) : level === 'warn' ? style.warn(text) : text;
  return `${style.dim(prefix)}  ${colored}\n`;
}
