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
