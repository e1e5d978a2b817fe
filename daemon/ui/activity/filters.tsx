/** The filter controls of the activity list. Their values are stored in the URL. */
import { Filter, NameChoice } from '../parts/filters.tsx';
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
  return (
    <search class="filters">
      <Filter label="Search activity" hint="text, operator, value" />
      <NameChoice of="host" />
      <NameChoice of="service" />
      <Check
        word="Operator changes only"
        isOn={filter.isPeople}
        onChange={(isOn) => setQuery({ people: isOn ? '1' : null })}
      />
    </search>
  );
}
