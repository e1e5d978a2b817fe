/** Shows on a project's page where it was adopted from, and how to move it out. */
import { Card } from '../../../daemon/ui/parts/page.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import { hasPermission } from '../../../daemon/ui/data/permissions.ts';
import { selectedEnv } from '../../../daemon/ui/data/environment.ts';

export default function Adoption({ project }: ProjectProps) {
  const { answer, problem } = useAnswer(
    'project/adoptable',
    hasPermission('admin') && selectedEnv === null ? {} : null,
  );
  const original = answer.value?.find(({ name, isAdopted }) => name === project && isAdopted);
  return (
    <Card title="Docker Compose" class="about">
      <Problem text={problem.value} />
      {original && (
        <p>
          Adopted from <code>{original.directory}</code> on this host.
        </p>
      )}
      <p class="muted">
        To move out with the data, an admin runs <code>trellis eject {project} DIRECTORY</code> on a
        host.
      </p>
    </Card>
  );
}
