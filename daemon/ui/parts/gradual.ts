/** Renders a long list in batches, to keep the page responsive. */
import { useEffect, useState } from 'preact/hooks';

/** Returns how many of `count` items to render in this frame. */
export function useGradual(count: number, batch: number): number {
  const [drawn, setDrawn] = useState(batch);
  useEffect(() => {
    // If the list shrinks, render it in batches again when it grows back.
    const next = Math.min(drawn + batch, Math.max(count, batch));
    const frame = requestAnimationFrame(() => setDrawn(next));
    return () => cancelAnimationFrame(frame);
  }, [drawn, count]);
  return drawn;
}
