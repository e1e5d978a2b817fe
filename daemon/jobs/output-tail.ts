/** Truncates a failed run's last output lines so that its record is small enough to replicate to every host. */
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import type { OutputLine } from '../../plugins/container-runtime.ts';

export const outputTailLinesMax = 10;
const lineCharsMax = 200;
const timestampCharsMax = 40;
export const outputTailCharsMax = outputTailLinesMax * (lineCharsMax + timestampCharsMax);

/** Validates and truncates output lines from the container engine or from the status that another host published. */
export function readOutputTail(lines: readonly unknown[]): readonly OutputLine[] {
  return lines.slice(-outputTailLinesMax).flatMap((line): OutputLine[] => {
    const { at, stream, text } = fieldsOf(line);
    if (typeof at !== 'string' || typeof text !== 'string') return [];
    return [
      {
        at: at.slice(0, timestampCharsMax),
        stream: stream === 'stderr' ? 'stderr' : 'stdout',
        text: text.length > lineCharsMax ? `${text.slice(0, lineCharsMax - 1)}…` : text,
      },
    ];
  });
}
