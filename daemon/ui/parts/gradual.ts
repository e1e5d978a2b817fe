/** Renders a long list in batches, so that the page stays responsive while the list grows. */
import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';

/** The batch size: enough rows to fill a screen, but few enough to render in one frame. */
const rowsAtOnce = 80;

/** Returns how many of `count` rows to render in this frame. */
export function useGradual(count: number): number {
  const drawn = useRef(rowsAtOnce);
  const frames = useSignal(0);
  void frames.value;
  // If the list shrinks, render it in batches again when it grows back.
  drawn.current = Math.min(drawn.current, Math.max(count, rowsAtOnce));
  useEffect(() => {
    if (drawn.current >= count) return undefined;
    const frame = requestAnimationFrame(() => {
      drawn.current += rowsAtOnce;
      frames.value++;
    });
    return () => cancelAnimationFrame(frame);
  });
  return Math.min(count, drawn.current);
}
