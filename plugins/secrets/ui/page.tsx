/** The Secrets view. It shows the state of the vault and the secrets' versions and users, but never a value. */
import { shortVersion } from '../../../crdt/files/secrets.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { SecretRow, VaultAnswer } from '../operations/answers.ts';
import { formerHostNote, secretType, vaultStates } from '../wording.ts';
import { PutDialog } from './put-dialog.tsx';
import { capitalize, capitalizeMessage } from '../../../daemon/ui/parts/format.ts';
import { Button } from '../../../daemon/ui/parts/buttons.tsx';
import { confirmAction, type Action } from '../../../daemon/ui/actions/action.ts';
import { at } from '../../../daemon/ui/route.ts';
import { missingPermission } from '../../../daemon/ui/data/permissions.ts';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import type { Operation } from '../../../daemon/ui/data/api.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { ago } from '../../../daemon/ui/parts/age.tsx';
import { Badge, Paragraph } from '../../../daemon/ui/parts/status.tsx';
import { Card, Empty, PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Filter, filtered } from '../../../daemon/ui/parts/filters.tsx';
import { ServiceLinks } from '../../../daemon/ui/parts/links.tsx';

/** The polling interval. The live stream does not include secrets. */
const pollIntervalMs = 3_000;

export default function Secrets() {
  const secrets = usePolled('secret/ls', {}, pollIntervalMs);
  const vault = useAnswer('secret/vault', {}, secrets.refresh);
  const mayChange = missingPermission('operator') === undefined;
  const all = secrets.data ?? [];
  const shown = filtered(all, (row) => [row.name, row.description, ...row.usedBy]);
  const problem = secrets.problem ?? vault.problem.value;
  return (
    <>
      <PageHead title="Secrets" of={{ data: secrets.data, problem }}>
        {all.length > 0 && <Filter label="Filter secrets" hint="name, service" />}
        {mayChange && (
          <Button class="main" opens={<PutDialog secret={null} />}>
            Add secret
          </Button>
        )}
      </PageHead>
      {secrets.data?.length === 0 && (
        <Empty title="No secrets yet">
          Secrets are passwords and keys. They are stored encrypted, and services receive them as
          files or variables.
        </Empty>
      )}
      <Table label="Secrets" isCard rows={shown} by="name">
        {secretCells}
      </Table>
      {all.length > 0 && shown.length === 0 && <p class="muted">No secrets match the filter.</p>}
      {all.length > 0 && vault.answer.value !== null && <Vault vault={vault.answer.value} />}
    </>
  );
}

export function secretCells(row: SecretRow) {
  const { name, description, version, setBy, usedBy } = row;
  // Users other than services start with their kind, as in 'file NAME'.
  const others = usedBy.filter((user) => user.includes(' '));
  return {
    Name: withNote(<b>{name}</b>, description),
    Status: <Status row={row} />,
    Type: capitalize(secretType(row)),
    Version:
      version !== null &&
      withNote(
        <code>{shortVersion(version)}</code>,
        setBy && ago(`Set by ${setBy.operator}`, setBy.at),
      ),
    'Used by': (
      <>
        {usedBy.length === 0 && 'Not used'}
        <ServiceLinks names={usedBy.filter((user) => !others.includes(user))} />
        {others.length > 0 && <small>{others.join(', ')}</small>}
      </>
    ),
    ...(missingPermission('operator') === undefined && { Actions: <Actions row={row} /> }),
  };
}

function Actions({ row }: { readonly row: SecretRow }) {
  const { name, usedBy } = row;
  const isOfRepository = usedBy.some((user) => user.startsWith('repository '));
  const dialog = <PutDialog secret={name} isOfRepository={isOfRepository} />;
  return (
    <div class="buttons">
      {!row.isPerHost && (
        <Button aria-label={`Set ${name}`} opens={dialog}>
          Set
        </Button>
      )}
      {actionsFor(row).map(([label, action]) => (
        <Button key={label} aria-label={action.title} onClick={() => confirmAction(action)}>
          {label}
        </Button>
      ))}
    </div>
  );
}

function Status({ row: { version, waitingHosts, storedOn } }: { readonly row: SecretRow }) {
  if (version === null) return <Badge tone="warn" label="No value" />;
  if (storedOn.length === 0) return <Badge tone="unknown" label="Not in the vault" />;
  if (waitingHosts.length === 0) return <Badge tone="ok" label="Stored" />;
  return withNote(<Badge tone="warn" label="Waiting" />, `Not yet on ${firstOf(waitingHosts)}`);
}

function actionsFor(row: SecretRow): readonly (readonly [string, Action])[] {
  const { name, generate, previous, source, usedBy } = row;
  const action = <Name extends Operation>(
    word: string,
    call: Name,
    params: Params<Name>,
    done: string,
  ) => [[word, { title: `${word} ${name}`, call, params, word, done: `${done} ${name}` }]] as const;
  // A secret that a file declares is removed by editing the file.
  const isRemovable = source === 'command' && usedBy.length === 0;
  return [
    ...(generate === null ? [] : action('Renew', 'secret/renew', { names: [name] }, 'Renewed')),
    ...(previous === null ? [] : action('Roll back', 'secret/rollback', { name }, 'Rolled back')),
    ...(isRemovable ? action('Remove', 'secret/rm', { names: [name] }, 'Removed') : []),
  ];
}

const tones = {
  open: 'ok',
  closed: 'bad',
  offline: 'bad',
  incomplete: 'warn',
  empty: 'idle',
} as const;

function Vault({ vault: { state, hosts } }: { readonly vault: VaultAnswer }) {
  return (
    <Card id="vault" title="Vault" beside={<Badge tone={tones[state]} label={capitalize(state)} />}>
      {state !== 'open' && <Paragraph text={vaultStates[state]} />}
      <Table label="Vault hosts" rows={hosts} by="name">
        {(host) => ({
          Host: <a href={at(['hosts', host.name])}>{host.name}</a>,
          Status: <Badge tone={tones[host.state]} label={capitalize(host.state)} />,
          Versions: host.stored,
          Details: capitalizeMessage(host.isFormer ? formerHostNote : host.reason),
        })}
      </Table>
    </Card>
  );
}
