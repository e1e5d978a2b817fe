/** The versions of each system, their package differences, and the progress of an update. */
import { formatBytes } from '../../../daemon/base/sizes.ts';
import type { SystemList } from '../answers.ts';
import { capitalize } from '../../../daemon/ui/parts/format.ts';
import type { Signal } from '@preact/signals';
import { useAnswer, usePolled } from '../../../daemon/ui/data/requests.ts';
import type { Params } from '../../../daemon/ui/client/api.ts';
import { AdminAction, ExpandButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Age } from '../../../daemon/ui/parts/age.tsx';
import { Badge, MessageText, Paragraph, Problem } from '../../../daemon/ui/parts/status.tsx';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';

export function Systems() {
  const { data, problem } = usePolled('system/ls', {}, 2_000);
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
      <Table label="Versions" rows={versions} by="builtAt">
        {versionCells}
      </Table>
      <Table label="Systems of hosts" rows={hosts} by="name">
        {hostCells}
      </Table>
    </Card>
  );
}

function versionCells(version: SystemList['versions'][number], isOpen: Signal<boolean>) {
  const title = `${version.system}:${version.number}`;
  const params = { name: version.system, to: version.number };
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
  return {
    Version: title,
    Debian: version.release,
    Age: <Age of={version.builtAt} />,
    Size: formatBytes(version.sizeBytes),
    Hosts: version.hosts,
    Actions: actions,
    expanded: <Differences params={params} />,
  };
}

function Differences({ params }: { readonly params: Params<'system/diff'> }) {
  const { answer, problem } = useAnswer('system/diff', params);
  if (answer.value === null) return <Problem text={problem.value} />;
  if (answer.value.length === 0)
    return <p>The packages are the same as in the previous version.</p>;
  return (
    <Table label="Package changes" rows={answer.value} by="name">
      {({ name, from, to }) => ({ Package: name, Before: from, After: to })}
    </Table>
  );
}

function hostCells(one: SystemList['hosts'][number]) {
  const hasFailed = ['failed', 'rolled-back'].includes(one.state);
  const tone = one.state === 'current' ? 'ok' : hasFailed ? 'bad' : 'warn';
  return {
    Host: one.name,
    Status: <Badge tone={tone} label={capitalize(one.state.replace('-', ' '))} />,
    Running: one.running,
    'Other partition': one.other,
    Details: <MessageText text={capitalize(one.details)} />,
  };
}
