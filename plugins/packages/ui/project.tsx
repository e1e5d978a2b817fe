/** Names the template that a project was made from, below its deployment. */
import layoutTemplate from 'icon:layout-template';
import { hasPermission } from '../../../daemon/ui/data/permissions.ts';
import { useAnswer } from '../../../daemon/ui/data/requests.ts';
import { Icon } from '../../../daemon/ui/parts/icon.tsx';
import { ButtonLink } from '../../../daemon/ui/parts/links.tsx';
import type { ProjectProps } from '../../../daemon/ui/plugin-page.ts';
import { at } from '../../../daemon/ui/route.ts';

export default function TemplateOfProject({ project }: ProjectProps) {
  const { answer } = useAnswer(
    'project/template-of',
    hasPermission('operator') ? { project } : null,
  );
  const template = answer.value?.template;
  if (!template) return null;
  return (
    <div class="origin">
      <Icon shapes={layoutTemplate} />
      <span class="clipped">
        <span class="muted">From template</span> <b>{template}</b>
      </span>
      <ButtonLink href={at(['services', 'new'], { by: 'template', template, update: project })}>
        Update from template
      </ButtonLink>
    </div>
  );
}
