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
import { KeysSwitch } from '../frame/key-list.tsx';
import { Clock } from '../parts/age.tsx';
import { CopyButton } from '../parts/copy-button.tsx';
import { ListTable, Card } from '../parts/page.tsx';
import { bound, submitting, Select } from '../parts/forms.tsx';
import { useLinkTarget } from '../parts/links.tsx';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import { Problem } from '../parts/status.tsx';
import { theme } from '../theme.ts';
import { SecondFactor } from './second-factor.tsx';

const themes = [
  ['system', 'System default'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const;
const loginColumns = ['Operator', 'Host', 'Expires in', 'Details', 'Actions'];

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
    <section class="card form" aria-labelledby="look" ref={useLinkTarget('look')} tabIndex={-1}>
      <h2 id="look">Preferences</h2>
      <label>
        Theme
        <Select value={theme.value} choices={themes} onChange={(one) => (theme.value = one)} />
      </label>
      <KeysSwitch>
        Enable single-key shortcuts (press <kbd>?</kbd> to list them)
      </KeysSwitch>
    </section>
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
      <ListTable label="Sessions" columns={loginColumns} rows={sorted} by={['id', 'host']}>
        {(login) => loginCells(login, (id) => change(() => call('operator/logout', { login: id })))}
      </ListTable>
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
  return [
    <b>{operator}</b>,
    host,
    left,
    isThis ? 'This session' : !isHeard && 'Last known state; the host is unreachable',
    <Button not={not} onClick={() => onEnd(id)}>
      Revoke
    </Button>,
  ];
}

const displayColumns = ['Display', 'Added', 'Added by', 'Actions'];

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
    <section
      class="card form"
      aria-labelledby="displays"
      ref={useLinkTarget('displays')}
      tabIndex={-1}
    >
      <h2 id="displays">Wall displays</h2>
      <p class="muted">
        Each display gets a read-only link that shows the cluster status without a login.
      </p>
      <Problem text={problem} />
      {list !== null && list.length > 0 && (
        <ListTable label="Wall displays" columns={displayColumns} rows={list} by="name">
          {(row) => [
            <b>{row.name}</b>,
            <Clock of={row.since} />,
            row.operator,
            <OperatorButton aria-label={`Remove ${row.name}`} onClick={() => remove(row)}>
              Remove
            </OperatorButton>,
          ]}
        </ListTable>
      )}
      {made.value !== null && <DisplayLink {...made.value} />}
      <form class="buttons" onSubmit={submitting(() => change(add))}>
        <input aria-label="Name of the new display" placeholder="hall" required {...bound(name)} />
        <OperatorButton type="submit">Add display</OperatorButton>
      </form>
    </section>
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
