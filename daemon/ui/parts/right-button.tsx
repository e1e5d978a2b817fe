/** A button that requires the operator permission. For other users it is disabled, with a tooltip that explains why. */
import type { ButtonHTMLAttributes } from 'preact';
import { whyNot } from '../data/rights.ts';

export function RightButton({ disabled = false, ...rest }: ButtonHTMLAttributes) {
  const not = whyNot('operator');
  return (
    <button
      type="button"
      {...rest}
      disabled={disabled || not !== undefined}
      {...(not === undefined ? {} : { title: not })}
    />
  );
}
