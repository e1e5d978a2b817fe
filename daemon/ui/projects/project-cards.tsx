/** Shows projects as cards, each with its domain, health, protection and last deployment. */
import { count } from '../../../crdt/listed.ts';
import { Age } from '../parts/age.tsx';
import { NameLink } from '../parts/links.tsx';
import { StatusIcon } from '../parts/status.tsx';
import { at } from '../route.ts';
import { projectName } from '../services/list-order.ts';
import { deploymentStates, deploymentUrl, personOf, titleOf } from './deployment-parts.tsx';
import { Address, hostsOf, ProjectBadge, ProtectionBadge, type Summary } from './summary.tsx';

export function ProjectCards({ projects }: { readonly projects: readonly Summary[] }) {
  return (
    <ul class="tiles projects" aria-label="Projects">
      {projects.map((one) => (
        <ProjectCard key={one.name} {...one} />
      ))}
    </ul>
  );
}

function ProjectCard(project: Summary) {
  const { name, row, sites, services } = project;
  const [last, hosts] = [row?.deployment, hostsOf(project)];
  return (
    <li class="card">
      <div class="tile-head">
        <NameLink href={at(['projects', name])}>{projectName(name)}</NameLink>
        <ProjectBadge {...project} />
      </div>
      <p class="clipped muted">
        {sites?.some(({ url }) => url !== null) ? (
          <Address {...project} />
        ) : (
          count(services.length, 'service')
        )}
      </p>
      {last && (
        <div class="last">
          <StatusIcon tone={deploymentStates[last.state].tone} />
          <a class="clipped" href={deploymentUrl(name, last.number)}>
            {titleOf(last)}
          </a>
          <small class="clipped">
            {deploymentStates[last.state].label} · {personOf(last)} · <Age of={last.at} /> ago
          </small>
        </div>
      )}
      <div class="tile-foot">
        <ProtectionBadge protection={row?.protection} />
        <small class="clipped">{hosts && `On ${hosts}`}</small>
      </div>
    </li>
  );
}
