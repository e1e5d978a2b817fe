/** Masks the values of secrets in everything that the engine reports about a container, before anything shortens it. */
import type { ContainerInspectInfo } from 'dockerode';
import type { Masker } from '../../../daemon/base/masker.ts';
import type { LogPiece } from './output-lines.ts';
import type { OutputLine } from '../../container-runtime.ts';

/** The engine cuts the output of a health check at this size, and appends three dots. */
const healthBytesMax = 4_096;

/** Masks a stream, in which a value may span several pieces. `masker` is called for each, because values can change. */
export async function* maskPieces(
  pieces: AsyncIterable<LogPiece>,
  masker: () => Masker | null,
): AsyncGenerator<LogPiece> {
  const rests = new Map<LogPiece['stream'], Uint8Array>();
  for await (const piece of pieces) {
    const { stream } = piece;
    const current = masker();
    if (current === null) {
      yield piece;
      continue;
    }
    const bytes = Buffer.concat([rests.get(stream) ?? new Uint8Array(), piece.bytes]);
    const { masked, rest } = current.maskBytes(bytes, false);
    rests.set(stream, rest);
    if (masked.length > 0) yield { stream, bytes: masked };
  }
  for (const [stream, rest] of rests)
    if (rest.length > 0)
      yield { stream, bytes: masker()!.maskBytes(Buffer.from(rest), true).masked };
}

/** Masks saved lines, which may be from a time when their values were not secrets yet. */
export function maskLines(
  lines: readonly OutputLine[],
  masker: Masker | null,
): readonly OutputLine[] {
  return masker === null ? lines : lines.map((line) => ({ ...line, text: masker.mask(line.text) }));
}

export function maskState({ State: state }: ContainerInspectInfo, masker: Masker): void {
  state.Error = masker.mask(state.Error ?? '');
  for (const check of state.Health?.Log ?? []) {
    const output = Buffer.from(check.Output);
    check.Output =
      output.length > healthBytesMax && check.Output.endsWith('...')
        ? `${masker.maskBytes(output.subarray(0, -3), false).masked.toString()}...`
        : masker.mask(check.Output);
  }
}

/** Masks an engine error in place, because it may quote a container's command or variables. */
export function maskError(error: unknown, masker: Masker | null): void {
  if (masker === null || !(error instanceof Error)) return;
  for (const part of [error, (error as { json?: { message?: unknown } | null }).json]) {
    const message = typeof part?.message === 'string' ? masker.mask(part.message) : part?.message;
    // Some errors, such as that of a timeout, have a read-only message.
    if (part != null && message !== part.message) part.message = message;
  }
}
