/**
 * Warns about templates such as `{{.Node.Hostname}}` and `{{.Task.Slot}}`, which only Docker Swarm expands, and only in
 * some fields. Templates in other fields or with other names, such as `{{.Names}}`, are meant for the application.
 */
import type { EnvLine } from './env-text.ts';
import { warnAt, type ComposeWarning } from './warnings.ts';
import type { ServiceReading } from './reading.ts';
import { scalarsIn } from './nodes.ts';

const template = /\{\{[^{}]*\.(?:Node|Service|Task)\.[A-Z][^{}]*\}\}/;

/** Returns the first Docker Swarm template in a string, or null. */
export function swarmTemplate(text: string): string | null {
  return template.exec(text)?.[0] ?? null;
}

/** The fields to check for templates. `hostname` has a separate warning, because a host name cannot contain braces. */
const filled = ['environment', 'volumes'] as const;

export function warnOfTemplates(service: ServiceReading): void {
  for (const field of filled)
    for (const node of scalarsIn(service.node(field))) {
      const found = swarmTemplate(node.text);
      const path = service.pathOf(field);
      if (found !== null)
        warnAt(service.project.warnings, node, path, `${path}: ${templateWarning(found)}`);
    }
}

export function templatesIn(lines: readonly EnvLine[], file: string): ComposeWarning[] {
  return lines.flatMap(({ name, value, line }) => {
    const found = swarmTemplate(value ?? '');
    return found === null
      ? []
      : [{ file, line, path: name, message: `${name}: ${templateWarning(found)}` }];
  });
}

function templateWarning(found: string): string {
  return `${found} stays as it is: only Docker Swarm expands this template`;
}
