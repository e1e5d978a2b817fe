import type { Signal } from '@preact/signals';

/** Returns the attributes that keep a text field and a signal in sync. */
export function bound(text: Signal<string>) {
  const onInput = (event: { readonly currentTarget: HTMLInputElement }): void =>
    void (text.value = event.currentTarget.value);
  return { value: text, onInput };
}

/** Returns a submit handler that runs `work` instead of loading another page. */
export function submitting(work: () => unknown): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    void work();
  };
}
