/** A status badge, which combines a color, an icon and a label. */
import { StatusIcon } from './status-icon.tsx';
import { statusLabel, toneOfWork, type Tone } from './tone.ts';

export function Badge({ tone, label }: { readonly tone: Tone; readonly label: string }) {
  return (
    <span class={`badge tone-${tone}`}>
      <StatusIcon tone={tone} />
      {label}
    </span>
  );
}

/** The status badge of a service or instance. */
export function WorkBadge({ condition }: { readonly condition: string }) {
  return <Badge tone={toneOfWork(condition)} label={statusLabel(condition)} />;
}
