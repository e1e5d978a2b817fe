/** The filter controls of the activity list. Their values are stored in the URL. */
import { store } from '../data/store.ts';
import { Choice, choicesOf, Filter } from '../parts/filters.tsx';
import { setQuery } from '../route.ts';
import type { ActivityFilter } from './minutes.ts';
import { Check } from '../parts/forms.tsx';

export function filterIn(query: URLSearchParams): ActivityFilter {
  return {
    words: query.get('find') ?? '',
    host: query.get('host') ?? '',
    service: query.get('service') ?? '',
    isPeople: query.has('people'),
  };
}

export function ActivityFilters({ filter }: { readonly filter: ActivityFilter }) {
  const names = (rows: readonly { readonly name: string }[]) =>
    choicesOf(rows.map(({ name }) => name));
  return (
    <search class="filters">
      <Filter label="Search activity" hint="text, operator, value" />
      <Choice name="host" all="All hosts" choices={names(store.hosts.all())} />
      <Choice name="service" all="All services" choices={names(store.services.all())} />
      <Check
        word="Operator changes only"
        isOn={filter.isPeople}
        onChange={(isOn) => setQuery({ people: isOn ? '1' : null })}
      />
    </search>
  );
}
