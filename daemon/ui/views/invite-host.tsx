/** Creates the command that joins a new host to the cluster, and shows that host's progress. */
import { useSignal } from '@preact/signals';
import { formatInviteProgress } from '../../commands/views/format-invite-progress.ts';
import type { InviteAnswer, InvitedHost } from '../../answers/invite.ts';
import { Problem, StatusIcon, Warning, Warnings } from '../parts/status.tsx';
import { Field, bound, submitting, splitItems, Switch } from '../parts/forms.tsx';
import { useAnswer, useEditableList, usePolled, useRequest } from '../data/requests.ts';
import { callApi } from '../data/api.ts';
import { nowMs } from '../data/clock.ts';
import { draft } from '../data/drafts.ts';
import { duration, capitalizeMessage } from '../parts/format.ts';
import { firstRole } from '../data/first-role.ts';
import { CopyButton } from '../parts/copy-button.tsx';
import { OperatorButton, Button } from '../parts/buttons.tsx';
import type { Tone } from '../parts/tone.ts';
import { Card, PageHead, Table } from '../parts/page.tsx';
import { knownSites, siteHint } from './host-site.tsx';

const pollIntervalMs = 1_500;

export default function InviteHost() {
  const made = useSignal<InviteAnswer | null>(null);
  return (
    <>
      <PageHead under="Hosts" title="Invite host" />
      {made.value === null ? (
        <InviteForm onMade={(invitation) => (made.value = invitation)} />
      ) : (
        <JoinCommand invitation={made.value} onAgain={() => (made.value = null)} />
      )}
      <Invitations newest={made.value?.id ?? null} />
    </>
  );
}

function InviteForm({ onMade }: { readonly onMade: (invitation: InviteAnswer) => void }) {
  const roles = draft('invite.roles');
  const site = draft('invite.site');
  const uses = draft('invite.uses', '1');
  const isHeld = useSignal(false);
  const isWitness = useSignal(false);
  const { problem, isBusy, attempt } = useRequest();
  const { answer } = useAnswer('role/ls', {});
  const known = (answer.value ?? []).filter(({ exists }) => exists).map(({ name }) => name);
  const make = async (): Promise<void> => {
    const given = { roles: splitItems(roles), uses: Number(uses.value) };
    const hold = isHeld.value && { hold: true };
    const witness = isWitness.value && { witness: true, roles: [] };
    const meta = site.value.trim() !== '' && { meta: { dc: site.value.trim() } };
    onMade(await callApi('invite/create', { ...given, ...hold, ...witness, ...meta }));
  };
  return (
    <form class="card form" onSubmit={submitting(() => attempt(make))}>
      <p>The new host needs Debian 12 or 13. Missing packages are installed automatically.</p>
      <Switch word="Witness: the host only votes, and needs no Docker" isOn={isWitness} />
      {!isWitness.value && (
        <Field
          label="Roles"
          hint={
            known.join() === firstRole
              ? `Leave empty to use ${firstRole}, like all other hosts`
              : `${known.length === 0 ? '' : `Existing roles: ${known.join(', ')}. `}A host without a role runs no services.`
          }
          choices={known}
          text={roles}
        />
      )}
      <Field label="Site (optional)" hint={siteHint} choices={knownSites()} text={site} />
      <label>
        Number of hosts
        <input type="number" min="1" max="1000" required {...bound(uses)} />
      </label>
      <Switch
        word="Hold the host without roles or secrets until an operator accepts it"
        isOn={isHeld}
      />
      <Problem text={problem.value} />
      <div class="buttons">
        <OperatorButton type="submit" class="main" disabled={isBusy.value}>
          {isBusy.value ? 'Creating…' : 'Create join command'}
        </OperatorButton>
      </div>
    </form>
  );
}

interface JoinCommandProps {
  readonly invitation: InviteAnswer;
  readonly onAgain: () => void;
}

function JoinCommand({ invitation, onAgain }: JoinCommandProps) {
  const { id, command, expiresAt, roles, notes = [] } = invitation;
  // API errors are not shown, and the last known join progress stays. The connection bar already reports that the host
  // is not responding.
  const { data } = usePolled('invite/ls', {}, pollIntervalMs);
  const progress = data?.find((row) => row.id === id)?.progress ?? [];
  const leftMs = Date.parse(expiresAt) - nowMs.value;
  return (
    <section class="card form">
      {leftMs > 0 ? (
        <p>Run this command as root on the new host. It expires in {duration(leftMs)}.</p>
      ) : (
        <Warning>This join command has expired. Create a new one.</Warning>
      )}
      <pre class="line" tabIndex={0}>
        {command}
      </pre>
      {invitation.shortCommand !== undefined && (
        <p>
          Or run <code>{invitation.shortCommand}</code> and enter <code>{invitation.code}</code>.
        </p>
      )}
      <p class="muted">
        {roles.length === 0
          ? 'The host will join without a role.'
          : `Roles of the new host: ${roles.join(', ')}`}
      </p>
      <Warnings texts={notes.map(capitalizeMessage)} />
      <div class="buttons">
        <Button onClick={onAgain}>Create another</Button>
        <CopyButton text={command} />
      </div>
      <ul aria-live="polite" class="progress">
        {progress.length === 0 && (
          <li>
            <StatusIcon tone="busy" /> <span>Waiting for the new host…</span>
          </li>
        )}
        {progress.map((host) => (
          <li key={`${host.host} ${host.address}`}>
            <StatusIcon tone={tones[host.step]} /> <span>{formatInviteProgress(host)}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}

const tones: Readonly<Record<InvitedHost['step'], Tone>> = {
  asked: 'busy',
  checked: 'busy',
  refused: 'bad',
  joined: 'busy',
  ready: 'ok',
};

/** Lists the active invitations. The list reloads when `newest`, the ID of the most recently created one, changes. */
function Invitations({ newest }: { readonly newest: string | null }) {
  const { list, problem, change } = useEditableList(() => callApi('invite/ls', {}), newest);
  const open = (list ?? []).filter(
    ({ state, expiresAt }) => state === 'open' && Date.parse(expiresAt) > nowMs.value,
  );
  if (open.length === 0 && problem === null) return null;
  return (
    <Card id="invitations" title="Active invitations" class="form">
      <Problem text={problem} />
      <Table label="Invitations" rows={open} by="id">
        {(row) => ({
          ID: <code>{row.id.slice(0, 8)}</code>,
          Roles: row.roles.join(', ') || 'None',
          Uses: `${row.used} of ${row.uses}`,
          'Expires in': duration(Date.parse(row.expiresAt) - nowMs.value),
          'Created by': row.madeBy,
          Actions: (
            <OperatorButton
              aria-label={`Revoke ${row.id.slice(0, 8)}`}
              onClick={() => change(() => callApi('invite/revoke', { id: row.id }))}
            >
              Revoke
            </OperatorButton>
          ),
        })}
      </Table>
    </Card>
  );
}
