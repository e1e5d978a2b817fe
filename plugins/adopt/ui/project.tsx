/** Shows on a project's page where it was adopted from, and how to move it out. */
import { Card, Problem } from '../../../daemon/sdk/ui-parts.ts';
import {
  type ProjectProps,
  useAnswer,
  hasPermission,
  selectedEnv,
} from '../../../daemon/sdk/ui-data.ts';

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
