/** The difference between two configurations, with one block of YAML for each object. */
import type { ObjectDiff } from '../../../crdt/compose/export/definition.ts';

export function Diff({ of = [] }: { readonly of: readonly ObjectDiff[] | undefined }) {
  return of.map(({ object, action, lines }) => (
    <figure key={object} class="object-diff">
      <figcaption>
        <strong>{object}</strong> ({action})
      </figcaption>
      <pre>
        {lines.map((line, i) => (
          <span key={i} data-sign={line[0]}>{`${line}\n`}</span>
        ))}
      </pre>
    </figure>
  ));
}
