/** Buttons, including those that require a permission or open an action. */
import type { ButtonHTMLAttributes, ComponentChildren } from 'preact';
import { missingPermission } from '../data/permissions.ts';
import { confirmAction, type Action } from '../actions/action.ts';

/** A button that requires the operator permission. For other users it is disabled, with a tooltip that explains why. */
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

export function AdminButton({
  label,
  onClick,
}: {
  readonly label: string;
  readonly onClick: () => void;
}) {
  const missing = missingPermission('admin');
  return (
    <button type="button" disabled={missing !== undefined} title={missing} onClick={onClick}>
      {label}
    </button>
  );
}

/** A button that opens the confirmation dialog of an action. Its default label is that of the confirm button. */
export function ActionButton(props: {
  readonly of: Action;
  readonly children?: ComponentChildren;
}) {
  const { of: action, children = action.word } = props;
  return <OperatorButton onClick={() => confirmAction(action)}>{children}</OperatorButton>;
}

/** A button for admins that opens the confirmation dialog of an action. */
export function AdminAction(action: Action & { readonly word: string }) {
  return <AdminButton label={action.word} onClick={() => confirmAction(action)} />;
}
