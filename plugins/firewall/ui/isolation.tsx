/** Offers to isolate a project from before feature level 10, in its settings. */
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import { Card } from '../../../daemon/ui/parts/page.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';

export default function Isolation({ project }: ProjectProps) {
  const { data } = usePolled('project/show', { project }, 5_000);
  if (data?.awaitsIsolation !== true) return null;
  const isolate: Action = {
    title: `Isolate ${project}`,
    call: 'project/isolate',
    params: { project },
    isToldInLines: true,
    word: 'Isolate',
    done: `Isolated ${project}`,
  };
  return (
    <Card title="Isolation" class="about">
      <p>
        This project is not isolated: every container can reach its services, and every host opens
        its published ports. Before anything changes, you see which connections would end.
      </p>
      <div class="buttons">
        <ActionButton of={isolate} />
      </div>
    </Card>
  );
}
