/**
 * Shows one small status marker per instance, service or host. If there are too many, it shows a proportional bar
 * instead.
 */
import type { Tone } from './tone.ts';

export interface Mark {
  readonly id: string;
  readonly tone: Tone;
  /** The tooltip, such as 'mail-1 on h2: failing'. */
  readonly text: string;
}

const order: readonly Tone[] = ['ok', 'idle', 'busy', 'unknown', 'warn', 'bad'];

interface MarksProps {
  readonly marks: readonly Mark[];
  readonly label: string;
  /** With more markers than this, a proportional bar is easier to read. */
  readonly marksMax?: number;
}

export function Marks({ marks, label, marksMax = 24 }: MarksProps) {
  if (marks.length <= marksMax) {
    return (
      <span class="marks" role="img" aria-label={label}>
        {marks.map(({ id, tone, text }) => (
          <i key={id} class={`mark tone-${tone}`} title={text} />
        ))}
      </span>
    );
  }
  const parts = order
    .map((tone) => ({ tone, count: marks.filter((mark) => mark.tone === tone).length }))
    .filter(({ count }) => count > 0);
  return (
    <span class="marks bar" role="img" aria-label={label}>
      {parts.map(({ tone, count }) => (
        <i key={tone} class={`mark tone-${tone}`} title={`${count}`} style={{ flexGrow: count }} />
      ))}
    </span>
  );
}
