/** The web UI's buttons, forms and confirmed actions. */
export {
  confirmAction,
  current,
  notice,
  type Action,
  type ActionCall,
} from '../ui/actions/action.ts';
export { isStale } from '../ui/actions/execute.ts';
export {
  ActionButton,
  AdminAction,
  AdminButton,
  Button,
  ExpandButton,
  OperatorButton,
} from '../ui/parts/buttons.tsx';
export { Dialog, type Closable } from '../ui/parts/dialog.tsx';
export {
  ActionForm,
  Check,
  Field,
  FormDialog,
  optional,
  RequestForm,
  SelectField,
  showOnce,
  Switch,
  wordsOf,
} from '../ui/parts/forms.tsx';
export { Menu } from '../ui/parts/menu.tsx';
export { closeDialog, openDialog } from '../ui/parts/open-dialog.ts';
