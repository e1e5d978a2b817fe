/** Offers to import the host directories that pin a project. */
import { AdminAction } from '../../../daemon/ui/parts/buttons.tsx';
import { hasPermission } from '../../../daemon/ui/data/permissions.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { Card, Table } from '../../../daemon/ui/parts/page.tsx';

export default function HostDirectories({ project }: ProjectProps) {
  return hasPermission('admin') ? <Directories project={project} /> : null;
}

function Directories({ project }: ProjectProps) {
  const { pinning = [], imported = [] } =
    usePolled('project/host-dirs', { project }, 10_000).data ?? {};
  const rows = [...pinning, ...imported].map((path) => ({ path, undo: imported.includes(path) }));
  if (rows.length === 0) return null;
  return (
    <Card title="Host directories">
      <Table label="Host directories" rows={rows} by="path">
        {({ path, undo }) => ({
          Directory: <code>{path}</code>,
          State: undo ? 'Imported' : 'Pins the project to its host',
          Actions: (
            <AdminAction
              label={undo ? 'Undo import…' : 'Import…'}
              title={`${undo ? 'Undo the import of' : 'Import'} ${path}`}
              call="project/import-dir"
              params={{ project, paths: [path], undo }}
              about={['Keep this page open until the services have restarted.']}
              word={undo ? 'Undo import' : 'Import'}
              done={`${project} now mounts ${undo ? 'the original' : 'its own copy of'} ${path}`}
            />
          ),
        })}
      </Table>
    </Card>
  );
}
