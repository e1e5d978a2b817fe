/** Buttons, including those that require a permission or open an action. */
import x from 'icon:x';
import type { ButtonHTMLAttributes, VNode } from 'preact';
import { missingPermission } from '../data/permissions.ts';
import { Icon } from './icon.tsx';
import { confirmAction, type Action } from '../actions/action.ts';
import type { Signal } from '@preact/signals';
import { openDialog } from './open-dialog.ts';

interface ButtonProps extends Omit<ButtonHTMLAttributes, 'title'> {
  /** If set, the button is disabled and shows this reason as a tooltip. */
  readonly not?: string | undefined;
  readonly opens?: VNode;
}

export function Button({ not, opens, disabled = false, ...rest }: ButtonProps) {
  if (opens !== undefined) rest.onClick = () => (openDialog.value = opens);
  return <button type="button" {...rest} disabled={disabled || not !== undefined} title={not} />;
}

/** A button that is disabled for users without the operator permission. */
export function OperatorButton(props: ButtonProps) {
  return <Button {...props} not={missingPermission('operator') ?? props.not} />;
}

export function AdminButton({ label, ...rest }: ButtonProps & { readonly label: string }) {
  return (
    <Button {...rest} not={missingPermission('admin')}>
      {label}
    </Button>
  );
}

/** A button that opens the confirmation dialog of an action. Its default label is that of the confirm button. */
export function ActionButton({ of, children = of.word, ...rest }: ButtonProps & { of: Action }) {
  return (
    <OperatorButton {...rest} onClick={() => confirmAction(of)}>
      {children}
    </OperatorButton>
  );
}

export function AdminAction({ label, ...action }: Action & { readonly label?: string }) {
  return <AdminButton label={label ?? action.word ?? ''} onClick={() => confirmAction(action)} />;
}

export function ExpandButton({ isOpen, ...rest }: ButtonProps & { isOpen: Signal<boolean> }) {
  const toggle = (): void => void (isOpen.value = !isOpen.value);
  return <Button {...rest} aria-expanded={isOpen.value} onClick={toggle} />;
}

export function CloseButton({ onClick }: { readonly onClick: () => void }) {
  return (
    <Button class="plain" aria-label="Close" onClick={onClick}>
      <Icon shapes={x} />
    </Button>
  );
}
