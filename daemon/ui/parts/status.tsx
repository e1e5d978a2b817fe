/** Status icons and badges. Each status has its own shape as well as a color. */
import circleCheck from 'icon:circle-check';
import circlePause from 'icon:circle-pause';
import circleQuestionMark from 'icon:circle-question-mark';
import octagonX from 'icon:octagon-x';
import refreshCw from 'icon:refresh-cw';
import triangleAlert from 'icon:triangle-alert';
import { Icon } from './icon.tsx';
import { statusLabel, toneOfWork, type Tone } from './tone.ts';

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

/** A status badge, which combines a color, an icon and a label. */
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
