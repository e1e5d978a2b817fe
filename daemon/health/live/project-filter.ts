/** Reduces the live stream to what an operator who is limited to projects may see. */
import type { EnvView } from '../../../crdt/model.ts';
import type { Finding } from '../../answers/finding.ts';
import type { LiveMessage } from '../../answers/live.ts';

type Changes = Pick<LiveMessage, 'set' | 'gone'>;
type Filtered = 'services' | 'findings' | 'instances';

export class ProjectFilter {
  readonly #projects: readonly string[];
  /** The IDs that the subscriber has. An ID contains a name, so no other is reported as gone. */
  readonly #sent = {
    services: new Set<string>(),
    findings: new Set<string>(),
    instances: new Set<string>(),
  };

  constructor(projects: readonly string[]) {
    this.#projects = projects;
  }

  apply({ set, gone }: Changes, view: EnvView): Changes {
    const removed: Partial<Record<Filtered, string[]>> = {};
    const keep = <Row>(
      topic: Filtered,
      rows: Readonly<Record<string, Row>> = {},
      isOwn: (row: Row) => boolean,
    ): Record<string, Row> => {
      const sent = this.#sent[topic];
      const { own = [], other = [] } = Object.groupBy(Object.entries(rows), ([, row]) =>
        isOwn(row) ? 'own' : 'other',
      );
      for (const [id] of own) sent.add(id);
      removed[topic] = [...(gone[topic] ?? []), ...other.map(([id]) => id)].filter((id) =>
        sent.delete(id),
      );
      return Object.fromEntries(own);
    };
    const own = {
      cluster: set.cluster ?? {},
      services: keep('services', set.services, ({ source }) => this.#projects.includes(source)),
      findings: keep('findings', set.findings, (finding) => this.#isOwnFinding(view, finding)),
      instances: keep('instances', set.instances, ({ service }) =>
        this.#owns(view, 'service', service),
      ),
    };
    return { set: own, gone: removed };
  }

  /** A finding that also concerns another project would name it. */
  #isOwnFinding(view: EnvView, { objects }: Finding): boolean {
    const named = objects.filter(({ kind }) =>
      ['project', 'service', 'storage', 'site'].includes(kind),
    );
    return named.length > 0 && named.every(({ kind, name }) => this.#owns(view, kind, name));
  }

  #owns(view: EnvView, kind: string, name: string): boolean {
    if (kind === 'site') return this.#owns(view, 'service', view.sites.get(name)?.service ?? '');
    const source = {
      project: name,
      service: view.services.get(name)?.source,
      storage: view.storage.get(name)?.source,
    }[kind];
    return source !== undefined && this.#projects.includes(source);
  }
}
