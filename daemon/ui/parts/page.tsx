/** The layout that pages share. */
import type { ComponentChildren } from 'preact';
import type { Polled } from '../data/requests.ts';
import { Problem } from './messages.tsx';

interface PageHeadProps {
  readonly title: string;
  readonly of: Pick<Polled<unknown>, 'data' | 'problem'>;
  /** The filters and buttons next to the title. */
  readonly children?: ComponentChildren;
}

/** The title of a page, followed by the error or the loading message of its request. */
export function PageHead({ title, of: { data, problem }, children }: PageHeadProps) {
  return (
    <>
      <div class="over-list">
        <h1>{title}</h1>
        {children}
      </div>
      <Problem text={problem} />
      {data === null && problem === null && <p class="muted">Loading…</p>}
    </>
  );
}

interface CardProps {
  readonly title: string;
  /** The ID of the heading. */
  readonly id?: string;
  readonly class?: string;
  /** Content to show next to the heading. */
  readonly beside?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A section that is named after its heading. */
export function Card({ title, id, class: kind, beside, children }: CardProps) {
  const heading = <h2 id={id}>{title}</h2>;
  const name = id === undefined ? { 'aria-label': title } : { 'aria-labelledby': id };
  return (
    <section class={kind === undefined ? 'card' : `card ${kind}`} {...name}>
      {beside === undefined ? (
        heading
      ) : (
        <div class="over-list">
          {heading}
          {beside}
        </div>
      )}
      {children}
    </section>
  );
}

/** Takes the place of an empty list, and explains in one paragraph what it would contain. */
export function Empty({ title, children }: Pick<CardProps, 'title' | 'children'>) {
  return (
    <section class="card empty">
      <h2>{title}</h2>
      <p>{children}</p>
    </section>
  );
}
