/** The account page, with the sessions on all hosts, wall displays and browser preferences. */
import { useSignal } from '@preact/signals';
import type { DisplayAnswer, DisplayRow } from '../../operations/cluster/cluster-answers.ts';
import type { LoginRow } from '../../operations/operators/operator-answers.ts';
import { ApiError, call } from '../data/api.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../parts/format.ts';
import { missingPermission } from '../data/permissions.ts';
import { useEditableList } from '../data/requests.ts';
import { forget, session } from '../data/session.ts';
import { Clock } from '../parts/age.tsx';
import { CopyButton } from '../parts/copy-button.tsx';
import { Card, Table } from '../parts/page.tsx';
import { bound, Select, submitting, Switch } from '../parts/forms.tsx';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import { Problem } from '../parts/status.tsx';
import { theme } from '../theme.ts';
import { SecondFactor } from './second-factor.tsx';
import { areKeysOn } from '../keys.ts';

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
      <div class="over-list">
        <h1>{own.operator}</h1>
        <span class="muted">
          Session expires in {duration(Date.parse(own.expiresAt) - nowMs.value)}
        </span>
        <Button onClick={() => void logOut()}>Log out</Button>
      </div>
      <Logins />
      <SecondFactor operator={own.operator} />
      <Displays />
      <Preferences />
    </>
  );
}

function Preferences() {
  return (
    <Card id="look" title="Preferences" class="form">
      <label>
        Theme
        <Select value={theme.value} choices={themes} onChange={(one) => (theme.value = one)} />
      </label>
      <Switch word="Enable single-key shortcuts (press ? to list them)" isOn={areKeysOn} />
    </Card>
  );
}

/** Logs out and clears the browser's state, even if the host is unreachable. In that case the token expires on its own. */
async function logOut(): Promise<void> {
  try {
    await call('operator/logout', {});
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
  }
  forget();
}

function Logins() {
  const { list, problem, change } = useEditableList(() => call('operator/logins', {}));
  const { logins = [], unheard = [] } = list ?? {};
  const sorted = logins.toSorted((a, b) => Number(isThisPage(b)) - Number(isThisPage(a)));
  return (
    <Card id="logins" title="Active sessions">
      <p class="muted">Revoking a session also closes its shells and log streams.</p>
      <Problem text={problem} />
      {list === null && problem === null && <p class="muted">Loading…</p>}
      <Table label="Sessions" rows={sorted} by={['id', 'host']}>
        {(login) => loginCells(login, (id) => change(() => call('operator/logout', { login: id })))}
      </Table>
      {unheard.map(({ host, reason }) => (
        <p key={host} class="muted">
          {host} {reason}, so its sessions may not be listed.
        </p>
      ))}
    </Card>
  );
}

function isThisPage({ id }: Pick<LoginRow, 'id'>): boolean {
  return session.value?.session.startsWith(id) === true;
}

function loginCells({ id, operator, host, until, isHeard }: LoginRow, onEnd: (id: string) => void) {
  const isThis = isThisPage({ id });
  const isOwn = operator === session.value?.operator;
  const notAllowed = isOwn ? undefined : missingPermission('admin');
  const not = isThis ? 'Use Log out to end this session' : notAllowed;
  const left = duration(Date.parse(until) - nowMs.value);
  return {
    Operator: <b>{operator}</b>,
    Host: host,
    'Expires in': left,
    Details: isThis ? 'This session' : !isHeard && 'Last known state; the host is unreachable',
    Actions: (
      <Button not={not} onClick={() => onEnd(id)}>
        Revoke
      </Button>
    ),
  };
}

/**
 * Manages wall displays, which are read-only status screens. Each one has a URL that shows the cluster status without a
 * login until the display is removed.
 */
function Displays() {
  const { list, problem, change } = useEditableList(() => call('display/ls', {}));
  const made = useSignal<DisplayAnswer | null>(null);
  const name = useSignal('');
  const add = async (): Promise<void> => {
    made.value = await call('display/add', { name: name.value.trim() });
    name.value = '';
  };
  const remove = (row: DisplayRow): void => change(() => call('display/rm', { name: row.name }));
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
