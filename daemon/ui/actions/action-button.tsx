/** A button that opens the confirmation dialog of an action. Its default label is that of the confirm button. */
import type { ComponentChildren } from 'preact';
import { OperatorButton } from '../parts/operator-button.tsx';
import { confirmAction, type Action } from './action.ts';

export function ActionButton(props: {
  readonly of: Action;
  readonly children?: ComponentChildren;
}) {
  const { of: action, children = action.word } = props;
  return <OperatorButton onClick={() => confirmAction(action)}>{children}</OperatorButton>;
}
