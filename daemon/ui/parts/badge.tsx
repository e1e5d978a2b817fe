/** A status badge, which combines a color, an icon and a label. */
import { Sign } from './sign.tsx';
import type { Tone } from './tone.ts';

export function Badge({ tone, label }: { readonly tone: Tone; readonly label: string }) {
  return (
    <span class={`badge tone-${tone}`}>
      <Sign tone={tone} />
      {label}
    </span>
  );
}
