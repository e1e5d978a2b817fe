/** Support for pages that poll their data, because the live stream does not include it. */
import { useComputed } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useAnswer } from '../data/answer.ts';
import { nowMs } from '../data/clock.ts';
import { Problem } from '../parts/problem.tsx';

export interface Polled<Data> {
  /** The response, or null until it arrives. */
  readonly data: Data | null;
  readonly problem: string | null;
  /** Changes with every refresh, so that related requests can be repeated at the same time. */
  readonly refresh: string;
}

/** Calls an operation at a fixed interval, and also whenever `because` changes. */
export function usePolled<Data>(
  name: string,
  params: object,
  intervalMs: number,
  because = '',
): Polled<Data> {
  const period = useComputed(() => Math.floor(nowMs.value / intervalMs));
  const refresh = `${period.value} ${because}`;
  const { answer, problem } = useAnswer<Data>(name, params, refresh);
  return { data: answer.value, problem: problem.value, refresh };
}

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
