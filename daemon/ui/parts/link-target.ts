/** Lets a URL link to a section of a view. For example, '?to=log' scrolls to the log and focuses it. */
import type { RefObject } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { route } from '../route.ts';

/** Returns the ref to attach to the section, which must have a `tabIndex`. */
export function useLinkTarget(name: string): RefObject<HTMLElement | null> {
  const element = useRef<HTMLElement>(null);
  const isMeant = route.value.query.get('to') === name;
  useEffect(() => {
    if (!isMeant) return;
    element.current?.scrollIntoView({ block: 'start' });
    element.current?.focus({ preventScroll: true });
  }, [isMeant]);
  return element;
}
