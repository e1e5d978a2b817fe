/**
 * Tracks whether a component is still mounted. A long request continues after the user leaves, and must then report its
 * result elsewhere.
 */
import { useEffect, useRef } from 'preact/hooks';

export function useIsShown(): { readonly current: boolean } {
  const isShown = useRef(true);
  useEffect(
    () => () => {
      isShown.current = false;
    },
    [],
  );
  return isShown;
}
