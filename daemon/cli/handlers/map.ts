/**
 * Implements `trellis map [-o FILE]`, which prints an overview of the cluster as text or saves it as a diagram. The
 * file is written by the CLI, not by the daemon.
 */
import { writeFileSync } from 'node:fs';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { MapFile } from '../../answers/map.ts';
import { printAnswer, callOperation } from '../show.ts';
import type { Run } from '../../commands/spec.ts';
import { count } from '../../../crdt/listed.ts';
import { mapText } from '../../commands/views/map.ts';

export async function run(run: Run): Promise<void> {
  const { output, ...params } = run.params;
  const format = formatOf(run);
  const data = await callOperation(run, { ...params, format }).catch((error: unknown) => {
    throw explainOlderDaemon(error);
  });
  if (typeof output !== 'string') return printAnswer(run, data, mapText);
  const file = data as MapFile;
  const bytes = file.format === 'svg' ? Buffer.from(file.text) : Buffer.from(file.base64, 'base64');
  try {
    writeFileSync(output, bytes);
  } catch (error) {
    const reason = `cannot write ${output}: ${reasonOf(error)}`;
    throw new ClusterError('INVALID', { reason }, error);
  }
  const pages = file.format === 'svg' ? 1 : file.pages;
  if (run.options.isJson) printAnswer(run, { file: output, bytes: bytes.length, pages });
  else run.terminal.out(`${output}: ${count(pages, 'page')}\n`);
}

/** Derives the output format from the file extension. Returns 'json' if no output file was given. */
function formatOf({ params, options }: Run): MapFile['format'] | 'json' {
  const { output } = params;
  const refuse = (reason: string): never => {
    throw new ClusterError('USAGE', { reason, command: 'map' });
  };
  const ending =
    typeof output === 'string' ? /\.(svg|pdf)$/i.exec(output)?.[1]?.toLowerCase() : 'json';
  if (params['theme'] !== undefined && ending !== 'svg') refuse('--theme requires -o FILE.svg');
  if (params['paper'] !== undefined && ending !== 'pdf') refuse('--paper requires -o FILE.pdf');
  const isDrawn = ending === 'svg' || (ending === 'json' && options.isJson);
  if (params['select'] !== undefined && !isDrawn) refuse('--select requires -o FILE.svg or --json');
  if (ending === 'json' || ending === 'svg' || ending === 'pdf') return ending;
  return refuse(`the output file ${String(output)} must end in .svg or .pdf`);
}

/**
 * Explains the "unknown operation" error that occurs when Trellis was upgraded but the daemon has not been restarted
 * yet.
 */
function explainOlderDaemon(error: unknown): unknown {
  if (!(error instanceof ClusterError) || error.details['kind'] !== 'operation') return error;
  const older = new ClusterError('NOT_FOUND', error.details, error);
  older.message =
    'the daemon on this host runs an older release that does not support maps; upgrade and restart it';
  return older;
}
