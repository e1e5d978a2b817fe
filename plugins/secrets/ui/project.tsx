/** The secrets that a project uses, including those inside other values and in files. */
import { secretCells } from './page.tsx';
import { type ProjectProps, usePolled, servicesIn } from '../../../daemon/sdk/ui-data.ts';
import { PageOrCard, Table } from '../../../daemon/sdk/ui-parts.ts';

export default function ProjectSecrets({ project }: ProjectProps) {
  const { data, problem } = usePolled('secret/ls', {}, 10_000);
  const names = servicesIn(project).map(({ name }) => name);
  const rows = data?.filter(({ usedBy }) => usedBy.some((user) => names.includes(user)));
  return (
    <PageOrCard title="Secrets" project={project} of={{ data, problem }}>
      <Table label="Secrets" rows={rows} by="name" empty="This project uses no secrets.">
        {secretCells}
      </Table>
    </PageOrCard>
  );
}
