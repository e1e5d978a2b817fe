/**
 * Tracks whether a component is still mounted. A long request can finish after the user has left the page, and its
 * result must then be shown as a notification instead.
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
