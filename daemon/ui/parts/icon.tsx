/**
 * Renders an icon that was imported like `import copy from 'icon:copy'`. Without a label, it is hidden from screen
 * readers.
 */
export function Icon({ shapes, label }: { readonly shapes: string; readonly label?: string }) {
  return (
    <svg
      class="icon"
      viewBox="0 0 24 24"
      {...(label === undefined ? { 'aria-hidden': 'true' } : { role: 'img', 'aria-label': label })}
      // The markup is bundled at build time and never comes from user input. See `bootstrap/web-ui/page-build.ts`.
      dangerouslySetInnerHTML={{ __html: shapes }}
    />
  );
}
