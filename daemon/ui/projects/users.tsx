/** Lists the projects that use a project, and those that it uses. */
import type { ProjectRow } from '../../answers/project.ts';
import { NameLink } from '../parts/links.tsx';
import { Card, Table } from '../parts/page.tsx';
import { at } from '../route.ts';
import { projectName, projectOf } from '../services/list-order.ts';

export function ProjectUsers({ users = [], uses = [] }: ProjectRow) {
  const rows = [
    ...users.map(({ project, services }) => ({
      project,
      relation: `Uses this project from ${services.join(', ')}`,
    })),
    ...uses.map((project) => ({ project, relation: 'Is used by this project' })),
  ];
  if (rows.length === 0) return null;
  return (
    <Card title="Related projects">
      <Table label="Related projects" rows={rows}>
        {({ project, relation }) => ({
          Project: <ProjectLink source={project} />,
          Relation: relation,
        })}
      </Table>
    </Card>
  );
}

function ProjectLink({ source }: { readonly source: string }) {
  const project = projectOf({ source });
  const href = at(project === '' ? ['services'] : ['projects', project]);
  return <NameLink href={href}>{projectName(project)}</NameLink>;
}
