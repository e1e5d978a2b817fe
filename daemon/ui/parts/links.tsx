/** Links to other views, and to sections of a view. */
import { at, route } from '../route.ts';
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { hasPermission, ownProjects } from '../data/permissions.ts';

export function ServiceLinks({ names }: { readonly names: readonly string[] }) {
  return names.map((name, i) => (
    <span key={name}>
      {i > 0 && ', '}
      <a href={at(['services', name])}>{name}</a>
    </span>
  ));
}

/** Makes a URL such as '?to=log' focus a section. Returns the attributes for the section. */
export function useLinkTarget(name: string | undefined) {
  const element = useRef<HTMLElement>(null);
  const isMeant = route.value.query.get('to') === name;
  useEffect(() => {
    if (!isMeant) return;
    element.current?.scrollIntoView({ block: 'start' });
    element.current?.focus({ preventScroll: true });
  }, [isMeant]);
  return { ref: element, tabIndex: isMeant ? -1 : undefined };
}

export function ButtonLink(props: { readonly href: string; readonly children: ComponentChildren }) {
  return <a class="button" {...props} />;
}

export function NameLink(props: { readonly href: string; readonly children: string }) {
  return <a class="name" {...props} />;
}

export function ExternalLink({
  href,
  isShort,
}: {
  readonly href: string;
  readonly isShort?: true;
}) {
  const text = href.replace(/\/$/, '');
  return (
    <a href={href} target="_blank" rel="noreferrer">
      {isShort ? text.replace(/^https?:\/\//, '') : text}
    </a>
  );
}

interface TabsProps {
  readonly label: string;
  /** Pairs of a URL and its label. */
  readonly links: readonly (readonly [string, string])[];
  readonly current: string;
}

export function Tabs({ label, links, current }: TabsProps) {
  const row = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const { offsetLeft = 0 } = row.current?.querySelector<HTMLElement>('[aria-current]') ?? {};
    row.current?.scrollTo({ left: offsetLeft - row.current.clientWidth / 3 });
  }, [current]);
  return (
    <div ref={row} class="tabs" role="navigation" aria-label={label}>
      {links.map(([href, title]) => (
        <a key={href} href={href} aria-current={href === current ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </div>
  );
}

/** Renders nothing for an operator who cannot create a project. */
export function NewProjectLink() {
  if (!hasPermission('operator') && ownProjects().length === 0) return null;
  return (
    <a class="button main" href={at(['services', 'new'])}>
      New project
    </a>
  );
}
