/** Creates the command that joins a new host to the cluster, and shows that host's progress. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { RoleRow } from '../../operations/hosts/host-answers.ts';
import type { InvitedHost, InviteRow } from '../../operations/cluster/invite-answers.ts';
import { formatInviteProgress } from '../../operations/cluster/format-invite-progress.ts';
import { Field } from '../add/field.tsx';
import { useAnswer } from '../data/answer.ts';
import { ApiError, call } from '../data/api.ts';
import { isPageActive } from '../data/visibility.ts';
import { nowMs } from '../data/clock.ts';
import { duration } from '../data/duration.ts';
import { draft } from '../data/drafts.ts';
import { firstRole } from '../data/first-role.ts';
import { CopyButton } from '../parts/copy-button.tsx';
import { Problem } from '../parts/problem.tsx';
import { OperatorButton } from '../parts/operator-button.tsx';
import { capitalizeMessage } from '../parts/sentence.ts';
import { StatusIcon } from '../parts/status-icon.tsx';
import type { Tone } from '../parts/tone.ts';
import { at } from '../route.ts';
import { Invitations } from './invitations.tsx';

interface Invitation {
  readonly id: string;
  readonly command: string;
  readonly expiresAt: string;
  readonly roles: readonly string[];
  readonly notes?: readonly string[];
}

const pollIntervalMs = 1_500;

export function InviteHost() {
  const made = useSignal<Invitation | null>(null);
  return (
    <>
      <h1>
        <a href={at(['hosts'])}>Hosts</a> / Invite host
      </h1>
      {made.value === null ? (
        <InviteForm onMade={(invitation) => (made.value = invitation)} />
      ) : (
        <JoinCommand invitation={made.value} onAgain={() => (made.value = null)} />
      )}
      <Invitations newest={made.value?.id ?? null} />
    </>
  );
}

function InviteForm({ onMade }: { readonly onMade: (invitation: Invitation) => void }) {
  const roles = draft('invite.roles');
  const uses = draft('invite.uses', '1');
  const problem = useSignal<string | null>(null);
  const isBusy = useSignal(false);
  const { answer } = useAnswer<readonly RoleRow[]>('role/ls', {});
  const known = (answer.value ?? []).filter(({ exists }) => exists).map(({ name }) => name);
  const make = async (event: Event): Promise<void> => {
    event.preventDefault();
    isBusy.value = true;
    try {
      const given = {
        roles: roles.value.split(/[\s,]+/).filter(Boolean),
        uses: Number(uses.value),
      };
      onMade(await call<Invitation>('invite/create', given));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      problem.value = error.message;
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <form class="card form" onSubmit={(event) => void make(event)}>
      <p>The new host needs Debian 12 or 13. Missing packages are installed automatically.</p>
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
      <label>
        Number of hosts
        <input
          type="number"
          min="1"
          max="1000"
          required
          value={uses}
          onInput={(event) => (uses.value = event.currentTarget.value)}
        />
      </label>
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
  readonly invitation: Invitation;
  readonly onAgain: () => void;
}

function JoinCommand({ invitation, onAgain }: JoinCommandProps) {
  const { id, command, expiresAt, roles, notes = [] } = invitation;
  const progress = useSignal<readonly InvitedHost[]>([]);
  const isSeen = isPageActive.value;
  useEffect(() => {
    if (!isSeen) return undefined;
    const poll = async (): Promise<void> => {
      try {
        const rows = await call<readonly InviteRow[]>('invite/ls');
        progress.value = rows.find((row) => row.id === id)?.progress ?? [];
      } catch (error) {
        // Ignore API errors and keep showing the last known join progress. The connection bar already reports that the
        // host is not responding.
        if (!(error instanceof ApiError)) throw error;
      }
    };
    void poll();
    const timer = setInterval(() => void poll(), pollIntervalMs);
    return () => clearInterval(timer);
  }, [id, isSeen]);
  const leftMs = Date.parse(expiresAt) - nowMs.value;
  return (
    <section class="card form">
      {leftMs > 0 ? (
        <p>Run this command as root on the new host. It expires in {duration(leftMs)}.</p>
      ) : (
        <p class="warning">
          <StatusIcon tone="warn" word="Warning" />{' '}
          <span>This join command has expired. Create a new one.</span>
        </p>
      )}
      <pre class="line" tabIndex={0}>
        {command}
      </pre>
      <p class="muted">
        {roles.length === 0
          ? 'The host will join without a role.'
          : `Roles of the new host: ${roles.join(', ')}`}
      </p>
      {notes.map((note) => (
        <p key={note} class="warning">
          <StatusIcon tone="warn" /> <span>{capitalizeMessage(note)}</span>
        </p>
      ))}
      <div class="buttons">
        <button type="button" onClick={onAgain}>
          Create another
        </button>
        <CopyButton text={command} />
      </div>
      <ul aria-live="polite" class="progress">
        {progress.value.length === 0 && (
          <li>
            <StatusIcon tone="busy" /> <span>Waiting for the new host…</span>
          </li>
        )}
        {progress.value.map((host) => (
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
