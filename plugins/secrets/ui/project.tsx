/** The secrets that a project uses, including those inside other values and in files. */
import { Actions, secretCells } from './page.tsx';
import {
  type ProjectProps,
  usePolled,
  servicesIn,
  missingPermission,
} from '../../../daemon/sdk/ui-data.ts';
import { PageOrCard, Table } from '../../../daemon/sdk/ui-parts.ts';

export default function ProjectSecrets({ project }: ProjectProps) {
  const { data, problem } = usePolled('secret/ls', {}, 10_000);
  const names = servicesIn(project).map(({ name }) => name);
  const rows = data?.filter(({ usedBy }) => usedBy.some((user) => names.includes(user)));
  const mayChange = missingPermission('operator') === undefined;
  return (
    <PageOrCard title="Secrets" project={project} of={{ data, problem }}>
      <Table label="Secrets" rows={rows} by="name" empty="This project uses no secrets.">
        {(row) => ({ ...secretCells(row), ...(mayChange && { Actions: <Actions row={row} /> }) })}
      </Table>
    </PageOrCard>
  );
}
