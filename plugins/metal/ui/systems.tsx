/** The versions of each system, their package differences, and the progress of an update. */
import { useSignal } from '@preact/signals';
import { useAnswer, usePolled, type Params } from '../../../daemon/sdk/ui-data.ts';
import { AdminAction, ExpandButton, notice } from '../../../daemon/sdk/ui-actions.ts';
import {
  Age,
  Badge,
  Card,
  DataTable,
  ListTable,
  MessageText,
  Paragraph,
  Problem,
  Row,
} from '../../../daemon/sdk/ui-parts.ts';
import { formatBytes } from '../../shared/sizes.ts';
import type { SystemList } from '../answers.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';

export function Systems() {
  const { data, problem } = usePolled('system/ls', {}, 2_000, notice.value?.text ?? '');
  if (data === null) return <Problem text={problem} />;
  const { names, versions, hosts, state, summary } = data;
  return (
    <Card title="Systems">
      <Paragraph
        text={
          versions.length === 0
            ? 'A system is the Debian image that machines get. None has been built.'
            : capitalize(summary)
        }
      />
      <div class="buttons">
        {(names.length === 0 ? ['default'] : names).map((name) => (
          <AdminAction
            key={name}
            word={`Build ${name}`}
            title={`Build the next version of ${name}`}
            call="system/build"
            params={{ name }}
            hasNoPlan
            about={['This takes a few minutes. Keep this page open. No host reboots.']}
            done={`Built ${name}`}
          />
        ))}
        {['running', 'failed'].includes(state) && (
          <AdminAction
            word="Stop update"
            title="Stop the update"
            call="system/cancel"
            params={{}}
            hasNoPlan
            about={['Hosts that are done keep their new version.']}
            done="The update is canceled"
          />
        )}
      </div>
      {versions.length > 0 && (
        <DataTable
          label="Versions"
          columns={['Version', 'Debian', 'Age', 'Size', 'Hosts', 'Actions']}
        >
          {versions.map((one) => (
            <Version key={one.builtAt} version={one} />
          ))}
        </DataTable>
      )}
      {hosts.length > 0 && <HostSystems hosts={hosts} />}
    </Card>
  );
}

function Version({ version }: { readonly version: SystemList['versions'][number] }) {
  const isOpen = useSignal(false);
  const [title, params] = [
    `${version.system}:${version.number}`,
    { name: version.system, to: version.number },
  ];
  const actions = (
    <div class="buttons">
      <ExpandButton isOpen={isOpen}>Package changes</ExpandButton>
      <AdminAction
        word="Roll out"
        title={`Update hosts to ${title}`}
        call="system/update"
        params={params}
        about={['Hosts that already run this version are skipped.']}
        done={`Requested ${title}`}
      />
    </div>
  );
  return (
    <Row
      cells={[
        title,
        version.release,
        <Age of={version.builtAt} />,
        formatBytes(version.sizeBytes),
        version.hosts,
        actions,
      ]}
      expanded={isOpen.value ? <Differences params={params} /> : undefined}
    />
  );
}

function Differences({ params }: { readonly params: Params<'system/diff'> }) {
  const { answer, problem } = useAnswer('system/diff', params);
  if (answer.value === null) return <Problem text={problem.value} />;
  if (answer.value.length === 0)
    return <p>The packages are the same as in the previous version.</p>;
  return (
    <ListTable
      label="Package changes"
      columns={['Package', 'Before', 'After']}
      rows={answer.value}
      by="name"
    >
      {({ name, from, to }) => [name, from, to]}
    </ListTable>
  );
}

function HostSystems({ hosts }: Pick<SystemList, 'hosts'>) {
  return (
    <ListTable
      label="Systems of hosts"
      columns={['Host', 'Status', 'Running', 'Other partition', 'Details']}
      rows={hosts}
      by="name"
    >
      {(one) => {
        const tone =
          one.state === 'current'
            ? 'ok'
            : ['failed', 'rolled-back'].includes(one.state)
              ? 'bad'
              : 'warn';
        return [
          one.name,
          <Badge tone={tone} label={capitalize(one.state.replace('-', ' '))} />,
          one.running,
          one.other,
          <MessageText text={capitalize(one.details)} />,
        ];
      }}
    </ListTable>
  );
}
