/** Finds the services and files that use each secret. */
import { memoized } from '../../crdt/memoized.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { givenToHosts } from '../../daemon/plan/files/render-files.ts';

/** Returns the sorted names of the services, followed by the files on hosts as 'file NAME', by secret. */
export const usersBySecret = memoized(
  (inputs: PlanInputs): ReadonlyMap<string, readonly string[]> => {
    const files = [...givenToHosts(inputs)].flatMap(([name, given]) =>
      'lack' in given ? [] : { name: `file ${name}`, given },
    );
    const services = inputs.services.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const uses = [...services, ...files].flatMap(({ name, given }) =>
      (given?.secrets ?? []).map((secret) => ({ secret: secret.name, name })),
    );
    const groups = Map.groupBy(uses, ({ secret }) => secret);
    return new Map([...groups].map(([secret, all]) => [secret, all.map(({ name }) => name)]));
  },
);
