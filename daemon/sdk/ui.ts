/** The requests and components of a plugin's page. */

/** Calls an operation. */
export { callApi } from '../ui/data/api.ts';
/** The parameters of an operation, by its name. */
export type { Params } from '../ui/client/api.ts';
/** Calls an operation when the component appears. */
export { useAnswer } from '../ui/data/requests.ts';
/** Calls an operation at an interval, and after each action. */
export { usePolled } from '../ui/data/requests.ts';
/** Runs a request on demand, and keeps its error. */
export { useRequest } from '../ui/data/requests.ts';
/** Returns a signal that is aborted when the component is removed. */
export { useLifetime } from '../ui/data/requests.ts';
/** Lists the roles that hosts have. */
export { currentRoles } from '../ui/data/store.ts';
/** A change that shows its plan and asks first. */
export type { Action } from '../ui/actions/action.ts';
/** The operation and parameters of an action. */
export type { ActionCall } from '../ui/actions/action.ts';
/** The message about the most recent action. */
export { actionNotice } from '../ui/actions/action.ts';
/** A button that starts an action. */
export { ActionButton } from '../ui/parts/buttons.tsx';
/** Such a button, for admins only. */
export { AdminAction } from '../ui/parts/buttons.tsx';
/** A button that is enabled for admins. */
export { AdminButton } from '../ui/parts/buttons.tsx';
/** A button that is enabled for operators. */
export { OperatorButton } from '../ui/parts/buttons.tsx';
/** A form that collects the parameters of an action. */
export { ActionForm } from '../ui/parts/forms.tsx';
/** A form that makes its own requests, and shows why they fail. */
export { RequestForm } from '../ui/parts/forms.tsx';
/** The dialog around a form. */
export { FormDialog } from '../ui/parts/forms.tsx';
/** The dialog that is open. Assign one to show it. */
export { openDialog } from '../ui/parts/open-dialog.ts';
/** Closes it. */
export { closeDialog } from '../ui/parts/open-dialog.ts';
/** A text field with a label. */
export { Field } from '../ui/parts/forms.tsx';
/** A selection with a label. */
export { SelectField } from '../ui/parts/forms.tsx';
/** A checkbox with a label. */
export { Switch } from '../ui/parts/forms.tsx';
/** Returns the text of a field, or undefined if it is empty. */
export { optionalText } from '../ui/parts/forms.tsx';
/** Splits the text of a field at spaces and commas. */
export { splitItems } from '../ui/parts/forms.tsx';
/** The title of a page, with its loading state or error. */
export { PageHead } from '../ui/parts/page.tsx';
/** A section with a heading. */
export { Card } from '../ui/parts/page.tsx';
/** Explains an empty list. */
export { Empty } from '../ui/parts/page.tsx';
/** A table whose headings come from its rows. */
export { Table } from '../ui/parts/page.tsx';
/** A table with declared columns. */
export { DataTable } from '../ui/parts/page.tsx';
/** A row of a `DataTable`. */
export { Row } from '../ui/parts/page.tsx';
/** A cell with a smaller line below it. */
export { withNote } from '../ui/parts/page.tsx';
/** A colored label for a state. */
export { Badge } from '../ui/parts/status.tsx';
/** Returns the label for a state. */
export { statusLabel } from '../ui/parts/tone.ts';
/** The explanation of a state, which can be expanded. */
export { Reason } from '../ui/parts/status.tsx';
/** An error message. */
export { Problem } from '../ui/parts/status.tsx';
/** A message of the API, with its commands shown as code. */
export { MessageText } from '../ui/parts/status.tsx';
/** The time since an event. */
export { Age } from '../ui/parts/age.tsx';
/** The connections between hosts. */
export { Connections } from '../ui/parts/connections.tsx';
/** Capitalizes a text. */
export { capitalize } from '../ui/parts/format.ts';
