/** A button that requires the operator permission. For other users it is disabled, with a tooltip that explains why. */
import type { ButtonHTMLAttributes } from 'preact';
import { missingPermission } from '../data/permissions.ts';

export function OperatorButton({ disabled = false, ...rest }: ButtonHTMLAttributes) {
  const not = missingPermission('operator');
  return (
    <button
      type="button"
      {...rest}
      disabled={disabled || not !== undefined}
      {...(not === undefined ? {} : { title: not })}
    />
  );
}
