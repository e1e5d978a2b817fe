/**
 * The Files view. It shows configuration values and their sources, which services and hosts use each file, and how a
 * file is rendered for a host.
 */
import { useSignal } from '@preact/signals';
import type { FileRow, ValueRow } from '../operations/files-answers.ts';
import { store } from '../../../daemon/ui/data/store.ts';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton, OperatorButton } from '../../../daemon/ui/parts/buttons.tsx';
import { ActionForm, SelectField } from '../../../daemon/ui/parts/forms.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { Badge, Problem } from '../../../daemon/ui/parts/status.tsx';
import { Card, Empty, PageHead, Table, withNote } from '../../../daemon/ui/parts/page.tsx';
import { Filter, filtered } from '../../../daemon/ui/parts/filters.tsx';
import { ServiceLinks } from '../../../daemon/ui/parts/links.tsx';

/** The polling interval. The live stream does not include values or files. */
const pollIntervalMs = 10_000;

export default function Files() {
  const values = usePolled('config/ls', {}, pollIntervalMs);
  const files = useAnswer('file/ls', {}, values.refresh);
  const problem = values.problem ?? files.problem.value;
  const data = values.data === null ? null : files.answer.value;
  const count = (values.data?.length ?? 0) + (files.answer.value?.length ?? 0);
  const shownValues = filtered(values.data, (row) => [row.name, row.description, ...row.usedBy]);
  const shownFiles = filtered(files.answer.value, (row) => [
    row.name,
    ...row.mounts.flatMap(({ service, mount }) => [service, mount]),
  ]);
  return (
    <>
      <PageHead title="Values and files" of={{ data, problem }}>
        {count > 0 && <Filter label="Filter values and files" hint="name, service, path" />}
      </PageHead>
      {data !== null && count === 0 && (
        <Empty title="No values or files yet">
          Declare values under <code>config</code> and files under <code>files</code> in a
          desired-state file. Each environment can set its own values, which are substituted into
          the files that services receive.
        </Empty>
      )}
      {shownValues.length > 0 && (
        <Card id="values" title="Values">
          <Table label="Values" rows={shownValues} by="name">
            {valueCells}
          </Table>
        </Card>
      )}
      {shownFiles.map((row) => (
        <File key={row.name} row={row} turn={values.refresh} />
      ))}
      {count > 0 && shownValues.length + shownFiles.length === 0 && (
        <p class="muted">No values or files match the filter.</p>
      )}
    </>
  );
}

const origins = {
  environment: 'Environment',
  default: 'Default',
  missing: 'Not set (required)',
  unset: 'Not set (optional)',
} as const;

function valueCells(row: ValueRow) {
  const { name, value, from, setBy, usedBy, description } = row;
  const unset: Action = {
    title: `Reset ${name} to its default`,
    call: 'config/unset',
    params: { name },
    word: 'Reset to default',
    done: `Reset ${name} to its default`,
  };
  const origin = from === 'missing' ? <Badge tone="warn" label={origins[from]} /> : origins[from];
  return {
    Name: withNote(<b>{name}</b>, description),
    Value: value !== null && <code>{value}</code>,
    Source: withNote(origin, setBy && `Set by ${setBy.operator}`),
    'Used by': usedBy.join(', ') || 'Not used',
    Actions: (
      <div class="buttons">
        <OperatorButton aria-label={`Set ${name}`} opens={<SetDialog row={row} />}>
          Set
        </OperatorButton>
        {from === 'environment' && row.default !== null && (
          <ActionButton of={unset}>Reset</ActionButton>
        )}
      </div>
    ),
  };
}

function SetDialog({ row }: { readonly row: ValueRow }) {
  const { name, value } = row;
  const text = useSignal(value ?? '');
  const action: Action = {
    title: `Set ${name}`,
    call: 'config/set',
    params: { name, text: text.value },
    word: 'Set value',
    done: `Updated ${name}`,
  };
  // Use a text area for multi-line values, because a single-line input would drop the line breaks.
  const Field = value?.includes('\n') === true ? 'textarea' : 'input';
  return (
    <ActionForm action={action} disabled={false}>
      <label>
        Value
        <Field
          autofocus
          value={text.value}
          onInput={(event: Event) => (text.value = (event.target as HTMLInputElement).value)}
        />
      </label>
      <p class="muted">Values are not secret: every host and every viewer can read them.</p>
    </ActionForm>
  );
}

const changes = {
  restart: 'Changes recreate the containers',
  reload: 'Changes trigger a reload',
  none: 'Services are not notified of changes',
} as const;

function File({ row, turn }: { readonly row: FileRow; readonly turn: string }) {
  const { name, mode, owner, onChange, mounts, onHosts } = row;
  const isOpen = useSignal(false);
  const about = `Mode ${mode} · Owner ${owner} · ${changes[onChange]}`;
  const paths = [
    ...mounts.map(({ service, mount }) => [mount, <ServiceLinks names={[service]} />]),
    ...(onHosts === null ? [] : [[onHosts.path, `Hosts with role ${onHosts.role}`]]),
  ];
  return (
    <Card title={name} beside={<span class="muted">{about}</span>}>
      <Table label={`Paths of ${name}`} rows={paths} empty="Not used by any service or host.">
        {([path, user]) => ({ Path: <code>{path}</code>, 'Used by': user })}
      </Table>
      <details onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
        <summary>Contents of {name}</summary>
        {isOpen.value && <Texts name={name} turn={turn} />}
      </details>
    </Card>
  );
}

function Texts({ name, turn }: { readonly name: string; readonly turn: string }) {
  const host = useSignal('');
  const params = host.value === '' ? { name } : { name, host: host.value };
  const { answer, problem } = useAnswer('file/show', params, turn);
  const { texts = [], filled } = answer.value ?? {};
  const shown = filled === undefined ? texts : [{ ...filled, when: null }];
  const hosts = store.hosts.all().map((one) => [one.name, `As rendered for ${one.name}`] as const);
  const choices = [['', 'Template source'] as const, ...hosts];
  return (
    <>
      <SelectField label="Show" value={host} choices={choices} />
      <Problem text={problem.value} />
      {shown.map(({ when, text }, index) => (
        <div key={index}>
          {shown.length > 1 && <p class="muted">{variantLabel(when)}</p>}
          {text === null ? (
            <p>The file is binary or too large to display.</p>
          ) : (
            <pre tabIndex={0}>{text}</pre>
          )}
        </div>
      ))}
    </>
  );
}

function variantLabel(when: Readonly<Record<string, string>> | null): string {
  if (when === null) return 'For all other hosts';
  const pairs = Object.entries(when).map(([key, text]) => `${key}=${text}`);
  return `For hosts with ${pairs.join(', ')}`;
}
