/** Detects dependency cycles between services, across all fields that affect start order. */
import type { FileNode, Place } from '../file/file-tree.ts';
import { describeCycle, startCycles } from '../containers/start-cycles.ts';
import { sharedFields, sharedService } from './namespaces.ts';
import { entryOf, itemsOf, textIn, scalarText, nodeAt } from './nodes.ts';
import type { Project } from './reading.ts';

interface Need {
  /** The service name as written in the Compose file. */
  readonly name: string;
  readonly field: string;
  readonly at: Place;
}

export function checkDependencyCycles(project: Project): void {
  const needs = new Map(
    project.active.map(({ key, value }) => [
      key,
      // A service with zero replicas is never waited for, so it cannot be part of a dependency cycle.
      project.off.has(key)
        ? []
        : needsOf(value, project).filter(({ name }) => !project.off.has(name)),
    ]),
  );
  const needOf = (name: string, next: string): Need | undefined =>
    needs.get(name)?.find((one) => one.name === next);
  const report = (cycle: readonly string[]): void => {
    const [first = '', second = first] = cycle;
    const need = needOf(first, second);
    if (need === undefined) return;
    const path = `services.${first}.${need.field}`;
    const words = describeCycle(cycle, (name, next) => {
      const { field = '' } = needOf(name, next) ?? {};
      return field === 'depends_on' ? '' : ` via \`${field}\``;
    });
    project.errors.add(need.at, path, `${path}: ${words}`);
  };
  for (const name of needs.keys()) if (needOf(name, name) !== undefined) report([name]);
  const edges = new Map([...needs].map(([key, all]) => [key, all.map(({ name }) => name)]));
  for (const cycle of startCycles(edges, new Set(needs.keys()))) report(cycle);
}

function needsOf(service: FileNode, { containers }: Project): readonly Need[] {
  const listed = (field: string, nameIn: (text: string) => string | undefined): Need[] =>
    itemsOf(nodeAt(service, field)).flatMap((item) => {
      const name = nameIn(scalarText(item) ?? '');
      return name === undefined ? [] : [{ name, field, at: item }];
    });
  const declared = nodeAt(service, 'depends_on');
  return [
    ...(declared?.kind === 'map'
      ? declared.entries.map(({ key, at }) => ({ name: key, field: 'depends_on', at }))
      : listed('depends_on', (text) => text)),
    ...listed('links', (text) => text.split(':')[0]),
    ...listed('volumes_from', (text) => {
      const [first = '', second = ''] = text.split(':');
      return first === 'container' ? containers.get(second) : first;
    }),
    ...sharedFields.flatMap((field) => {
      const name = sharedService(textIn(service, field), containers);
      const at = entryOf(service, field)?.at;
      return name === undefined || at === undefined ? [] : [{ name, field, at }];
    }),
  ];
}
