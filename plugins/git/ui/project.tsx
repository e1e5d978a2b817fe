/** Shows the deployed commit in the summary of a project that comes from Git. */
import { repositoryCells } from './page.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Problem } from '../../../daemon/ui/parts/status.tsx';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';

export default function Commit({ project }: ProjectProps) {
  const { data, problem } = usePolled('git/ls', {}, 5_000);
  const rows = data?.filter((row) => row.project === project);
  if (problem !== null || !rows?.length) return <Problem text={problem} />;
  return (
    <Card title="Git">
      <Table label="Repositories" rows={rows}>
        {repositoryCells}
      </Table>
    </Card>
  );
}
