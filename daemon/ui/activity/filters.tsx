/** The filter controls of the activity list. Their values are stored in the URL. */
import { store } from '../data/store.ts';
import { Choice, choicesOf } from '../parts/choice.tsx';
import { Filter } from '../parts/filter.tsx';
import { setQuery } from '../route.ts';
import type { ActivityFilter } from './minutes.ts';

export function filterIn(query: URLSearchParams): ActivityFilter {
  return {
    words: query.get('find') ?? '',
    host: query.get('host') ?? '',
    service: query.get('service') ?? '',
    isPeople: query.has('people'),
  };
}

export function ActivityFilters({ filter }: { readonly filter: ActivityFilter }) {
  const { isPeople } = filter;
  const names = (rows: readonly { readonly name: string }[]) =>
    choicesOf(rows.map(({ name }) => name));
  return (
    <search class="filters">
      <Filter label="Search activity" hint="text, operator, value" />
      <Choice name="host" all="All hosts" choices={names(store.hosts.all())} />
      <Choice name="service" all="All services" choices={names(store.services.all())} />
      <label class="check">
        <input
          type="checkbox"
          checked={isPeople}
          onChange={(event) => setQuery({ people: event.currentTarget.checked ? '1' : null })}
        />
        Operator changes only
      </label>
    </search>
  );
}
