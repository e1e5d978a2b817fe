/** A text field that filters a list. Its value is stored in the URL. */
import { route, setQuery } from '../route.ts';

export function Filter({ label, hint }: { readonly label: string; readonly hint: string }) {
  return (
    <input
      type="search"
      class="filter"
      aria-label={label}
      placeholder={`Filter by ${hint}`}
      value={route.value.query.get('find') ?? ''}
      onInput={(event) => setQuery({ find: event.currentTarget.value })}
    />
  );
}
