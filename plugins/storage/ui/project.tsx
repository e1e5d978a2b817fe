/** The replicas of a project's data, on its page. */
import { StorageCard } from './page.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { isStorageOf } from '../../../daemon/ui/projects/summary.tsx';
import { Problem } from '../../../daemon/ui/parts/status.tsx';

export default function ProjectStorage({ project }: ProjectProps) {
  const { data, problem } = usePolled('storage/ls', {}, 5_000);
  const rows = data?.filter((row) => isStorageOf(project, row));
  return (
    <>
      <Problem text={problem} />
      {rows?.length === 0 && <p class="muted">This project stores no data.</p>}
      {problem === null && rows?.map((row) => <StorageCard key={row.id} row={row} />)}
    </>
  );
}
