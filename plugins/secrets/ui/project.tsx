/** The secrets that a project uses, including those inside other values and in files. */
import { secretCells } from './page.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { servicesIn } from '../../../daemon/ui/projects/summary.tsx';
import { PageOrCard, Table } from '../../../daemon/ui/parts/page.tsx';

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
