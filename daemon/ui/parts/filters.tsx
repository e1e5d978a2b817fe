/** The filters of a list. */
import { route, setQuery } from '../route.ts';
import { matches } from './matches.ts';
import { Select } from './forms.tsx';
import { namesOf } from '../data/store.ts';

/** A text field that filters a list. Its value is stored in the URL. */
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

interface ChoiceProps {
  /** The name of the URL parameter, such as 'host'. */
  readonly name: string;
  /** The label of the option that disables the filter, such as 'All hosts'. */
  readonly all: string;
  /** The options, as pairs of URL value and label. */
  readonly choices: readonly (readonly [string, string])[];
}

/**
 * A drop-down filter for a list, such as by host or role. Its value is stored in the URL, and it is hidden if there is
 * nothing to choose from.
 */
export function Choice({ name, all, choices }: ChoiceProps) {
  const value = route.value.query.get(name) ?? '';
  if (choices.length < 2 && value === '') return null;
  // The URL may select a value that no longer exists. Add it as an option so that the active filter stays visible.
  const isKnown = value === '' || choices.some(([one]) => one === value);
  const shown = isKnown ? choices : [...choices, [value, value] as const];
  return (
    <Select
      label={`Filter by ${name}`}
      value={value}
      choices={[['', all], ...shown]}
      onChange={(one) => setQuery({ [name]: one })}
    />
  );
}

/** Filters by one of the cluster's hosts or services. */
export function NameChoice({ of, all = `All ${of}s` }: { of: 'host' | 'service'; all?: string }) {
  return <Choice name={of} all={all} choices={choicesOf(namesOf(`${of}s`))} />;
}

/** Builds sorted, unique options. By default, their labels equal their values. */
export function choicesOf(
  values: readonly string[],
  labelOf = (value: string): string => value,
): readonly (readonly [string, string])[] {
  return [...new Set(values)].toSorted().map((value) => [value, labelOf(value)]);
}

export function filtered<Item>(
  rows: readonly Item[] | null,
  termsOf: (row: Item) => readonly string[],
): readonly Item[] {
  const wanted = route.value.query.get('find') ?? '';
  return (rows ?? []).filter((row) => matches(wanted, termsOf(row)));
}
