/** The account page, with the sessions on all hosts, wall displays and browser preferences. */
import { useSignal } from '@preact/signals';
import type { DisplayAnswer, DisplayRow } from '../../answers/cluster.ts';
import { ApiError, callApi } from '../data/api.ts';
import { selectedEnv } from '../data/environment.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../parts/format.ts';
import { useEditableList } from '../data/requests.ts';
import { forget, session } from '../data/session.ts';
import { Clock } from '../parts/age.tsx';
import { CopyButton } from '../parts/copy-button.tsx';
import { Card, Table, PageHead } from '../parts/page.tsx';
import { bound, submitting, Switch, SelectField } from '../parts/forms.tsx';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import { Problem } from '../parts/status.tsx';
import { theme } from '../theme.ts';
import { SecondFactor } from './second-factor.tsx';
import { areKeysOn } from '../keys.ts';
import { hasPermission, hasAccess } from '../data/permissions.ts';
import { Logins } from './logins.tsx';

const themes = [
  ['system', 'System default'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const;

export default function Me() {
  const own = session.value;
  if (own === null) return null;
  return (
    <>
      <PageHead title={own.operator}>
        <span class="muted">
          Session expires in {duration(Date.parse(own.expiresAt) - nowMs.value)}
        </span>
        <Button onClick={() => void logOut()}>Log out</Button>
      </PageHead>
      {hasPermission('viewer') && <Logins />}
      {hasAccess.value && <SecondFactor operator={own.operator} />}
      {hasPermission('viewer') && selectedEnv === null && <Displays />}
      <Preferences />
    </>
  );
}

function Preferences() {
  return (
    <Card id="look" title="Preferences" class="form">
      <SelectField label="Theme" value={theme} choices={themes} />
      <Switch word="Enable single-key shortcuts (press ? to list them)" isOn={areKeysOn} />
    </Card>
  );
}

/** Logs out and clears the browser's state, even if the host is unreachable. In that case the token expires on its own. */
async function logOut(): Promise<void> {
  try {
    await callApi('operator/logout', {});
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
  }
  forget();
}

/**
 * Manages wall displays, which are read-only status screens. Each one has a URL that shows the cluster status without a
 * login until the display is removed.
 */
function Displays() {
  const { list, problem, change } = useEditableList(() => callApi('display/ls', {}));
  const made = useSignal<DisplayAnswer | null>(null);
  const name = useSignal('');
  const add = async (): Promise<void> => {
    made.value = await callApi('display/add', { name: name.value.trim() });
    name.value = '';
  };
  const remove = (row: DisplayRow): void => change(() => callApi('display/rm', { name: row.name }));
  return (
    <Card id="displays" title="Wall displays" class="form">
      <p class="muted">
        Each display gets a read-only link that shows the cluster status without a login.
      </p>
      <Problem text={problem} />
      <Table label="Wall displays" rows={list} by="name">
        {(row) => ({
          Display: <b>{row.name}</b>,
          Added: <Clock of={row.since} />,
          'Added by': row.operator,
          Actions: (
            <OperatorButton aria-label={`Remove ${row.name}`} onClick={() => remove(row)}>
              Remove
            </OperatorButton>
          ),
        })}
      </Table>
      {made.value !== null && <DisplayLink {...made.value} />}
      <form class="buttons" onSubmit={submitting(() => change(add))}>
        <input aria-label="Name of the new display" placeholder="hall" required {...bound(name)} />
        <OperatorButton type="submit">Add display</OperatorButton>
      </form>
    </Card>
  );
}

function DisplayLink({ name, url }: DisplayAnswer) {
  return (
    <div role="status">
      <p>Open this link in the browser of the display {name}. It will not be shown again.</p>
      <pre class="line" tabIndex={0}>
        {url}
      </pre>
      <CopyButton text={url} />
    </div>
  );
}
