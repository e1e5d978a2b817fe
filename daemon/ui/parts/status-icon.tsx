/** A colored status icon. Each status also has its own shape. */
import circleCheck from 'icon:circle-check';
import circlePause from 'icon:circle-pause';
import circleQuestionMark from 'icon:circle-question-mark';
import octagonX from 'icon:octagon-x';
import refreshCw from 'icon:refresh-cw';
import triangleAlert from 'icon:triangle-alert';
import { Icon } from './icon.tsx';
import type { Tone } from './tone.ts';

const shapes: Readonly<Record<Tone, string>> = {
  ok: circleCheck,
  busy: refreshCw,
  warn: triangleAlert,
  bad: octagonX,
  unknown: circleQuestionMark,
  idle: circlePause,
};

/** `word` is the label for screen readers. Set it when no visible text accompanies the icon. */
export function StatusIcon({ tone, word }: { readonly tone: Tone; readonly word?: string }) {
  return (
    <span class={`sign tone-${tone}`}>
      <Icon shapes={shapes[tone]} {...(word === undefined ? {} : { label: word })} />
    </span>
  );
}
