/** Decides which variables of a Compose project are secret, and replaces their values with markers. */
import { secretBytesMax } from '../../files/secrets.ts';
import type { Variables } from '../variables.ts';
import { hasPassword, isDistinctive, isHarmlessValue, isSecretName } from './guess.ts';
import type { Markers } from './markers.ts';
import type { SecretChoices } from './secret-choices.ts';

interface SecretVariablesParts {
  readonly markers: Markers;
  readonly choices: SecretChoices;
  /** The variables that `x-trellis.secrets` binds to existing secrets. They are always secret. */
  readonly boundVariables: ReadonlySet<string>;
  /** See `SecretOptions.variablesWith`. */
  readonly variablesWith: ((overrides: Variables) => Variables) | undefined;
}

/** Whether text can be stored as a secret and put back into a variable or command. */
export function isStorable(text: string): boolean {
  return !text.includes('\0') && new TextEncoder().encode(text).length <= secretBytesMax;
}

export class SecretVariables {
  readonly #parts: SecretVariablesParts;
  readonly #plainValues = new Set<string>();

  constructor(parts: SecretVariablesParts) {
    this.#parts = parts;
  }

  /** Whether `mark` has seen this value in a variable that the user declared plain. */
  isPlainValue(value: string): boolean {
    return this.#plainValues.has(value);
  }

  /** Replaces the values of secret variables with markers. Also records the variables that the user declared plain. */
  mark(variables: Variables): Variables {
    const entries: [string, string][] = [];
    for (const [name, value] of Object.entries(variables)) {
      this.#recordChoice(name, value);
      entries.push([name, this.#isSecret(name, value) ? this.#markValue(name, value) : value]);
    }
    return Object.fromEntries(entries);
  }

  /** Like `mark`, but also marks the variables that `.env` builds from secret ones. */
  markWithDerived(variables: Variables): Variables {
    const marked = this.#onlyMarked(this.mark(variables));
    return this.mark({ ...variables, ...this.#withDerived(marked) });
  }

  /** Sets the named variables to markers for values that only the cluster has, and updates those built from them. */
  markAsStored(variables: Variables, names: readonly string[]): Variables {
    const { markers } = this.#parts;
    const marked = Object.fromEntries(
      names.map((name) => [name, markers.add(name, null, { isVariable: true })]),
    );
    return { ...variables, ...this.#withDerived(marked) };
  }

  /** Replaces the values of secret variables with `${NAME}` in a message that may quote a field. */
  mask(message: string): string {
    const { markers } = this.#parts;
    let masked = message;
    for (const { name, text, isVariable } of markers.all())
      if (isVariable && (isDistinctive(text) || markers.areIn(text)))
        masked = masked.replaceAll(text, () => `\${${name}}`);
    return masked;
  }

  #recordChoice(name: string, value: string): void {
    const { choices, boundVariables } = this.#parts;
    choices.recordNames([name]);
    if (!boundVariables.has(name) && choices.choiceFor([name]) === 'plain')
      this.#plainValues.add(value);
  }

  #isSecret(name: string, value: string): boolean {
    const { markers, choices, boundVariables } = this.#parts;
    if (boundVariables.has(name)) return true;
    const choice = choices.choiceFor([name]);
    if (choice !== null) return choice === 'secret';
    const looksSecret = (isSecretName(name) && !isHarmlessValue(value)) || hasPassword(value);
    return looksSecret || markers.areIn(value);
  }

  /** Adds and returns a marker for a secret variable. Returns the value itself if it needs none or cannot be stored. */
  #markValue(name: string, value: string): string {
    const { markers } = this.#parts;
    const isAlreadyMarked = markers.get(value)?.name === name;
    const text = markers.resolve(value);
    if (isAlreadyMarked || text === '' || !isStorable(text)) return value;
    return markers.add(name, text, { isVariable: true });
  }

  /** Returns the marked variables together with those that `.env` builds from them. */
  #withDerived(marked: Variables): Variables {
    const { variablesWith } = this.#parts;
    if (variablesWith === undefined || Object.keys(marked).length === 0) return marked;
    return { ...this.#onlyMarked(variablesWith(marked)), ...marked };
  }

  /** Returns the variables whose values contain a marker. */
  #onlyMarked(variables: Variables): Variables {
    const { markers } = this.#parts;
    return Object.fromEntries(
      Object.entries(variables).filter(([, value]) => markers.areIn(value)),
    );
  }
}
