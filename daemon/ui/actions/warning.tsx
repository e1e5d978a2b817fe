/** A warning with a status icon and an optional button that resolves it. */
import type { ComponentChildren } from 'preact';
import { StatusIcon } from '../parts/status-icon.tsx';
import type { Tone } from '../parts/tone.ts';

interface WarningProps {
  readonly tone?: Tone;
  /** The label of the icon for screen readers. */
  readonly word?: string;
  readonly role?: 'alert';
  readonly button?: { readonly word: string; readonly act: () => void };
  readonly children: ComponentChildren;
}

export function Warning({ tone = 'warn', word = 'Warning', role, button, children }: WarningProps) {
  return (
    <p class="warning" role={role}>
      <StatusIcon tone={tone} word={word} />
      <span>{children}</span>
      {button !== undefined && (
        <button type="button" onClick={button.act}>
          {button.word}
        </button>
      )}
    </p>
  );
}
