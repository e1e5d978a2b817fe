/** The versions of a project that has no recorded deployments, with the difference that each one made and a rollback to it. */
import { useSignal } from '@preact/signals';
import type { Action } from '../actions/action.ts';
import { useAnswer, usePolled } from '../data/requests.ts';
import { Clock } from '../parts/age.tsx';
import { ActionButton, Button, ExpandButton } from '../parts/buttons.tsx';
import { Diff } from '../parts/diff.tsx';
import { Card, Table, withNote } from '../parts/page.tsx';
import { Problem } from '../parts/status.tsx';

const pollIntervalMs = 15_000;

export default function Versions({ project }: { readonly project: string }) {
  const max = useSignal(20);
  const { data, problem } = usePolled(
    'project/versions',
    { project, max: max.value },
    pollIntervalMs,
  );
  return (
    <Card title="Versions">
      <Problem text={problem} />
      {data === null && problem === null && <p class="muted">Loading…</p>}
      <Table label="Versions" rows={data} by="version" empty="No versions">
        {({ version, at, operator, commit, message, isCurrent }, isOpen) => ({
          Version: withNote(
            <code>{version}</code>,
            isCurrent && (version === data?.[0]?.version ? 'Current' : 'Same as current'),
          ),
          Time: <Clock of={at} />,
          Author: operator,
          Commit: commit && <code title={commit}>{commit.slice(0, 8)}</code>,
          Details: message,
          Actions: (
            <>
              <ExpandButton isOpen={isOpen}>Difference</ExpandButton>{' '}
              {!isCurrent && (
                <ActionButton of={rollback(project, version)}>Roll back…</ActionButton>
              )}
            </>
          ),
          expanded: <VersionDiff project={project} version={version} />,
        })}
      </Table>
      {data?.length === max.value && (
        <Button onClick={() => (max.value *= 2)}>Show older versions</Button>
      )}
    </Card>
  );
}

function VersionDiff({ project, version }: { readonly project: string; readonly version: string }) {
  const { answer, problem } = useAnswer('project/versions', { project, version });
  return answer.value === null ? (
    <Problem text={problem.value} />
  ) : (
    <Diff of={answer.value[0]?.diff} />
  );
}

function rollback(project: string, to: string): Action {
  return {
    title: `Roll back ${project} to version ${to}`,
    call: 'project/rollback',
    params: { project, to },
    about: ['The data in volumes is not rolled back.'],
    word: 'Roll back',
    done: `Rolling back ${project} to version ${to}`,
  };
}
