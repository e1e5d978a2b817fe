import { type Action, confirmAction } from '../../../daemon/ui/actions/action.ts';
import { AdminButton } from '../../../daemon/ui/parts/admin-button.tsx';

/** A button for admins that opens the confirmation dialog of an action. */
export function AdminAction(action: Action & { readonly word: string }) {
  return <AdminButton label={action.word} onClick={() => confirmAction(action)} />;
}
