import { at } from '../route.ts';

export function NotFound() {
  return (
    <section class="card empty">
      <h1>Page not found</h1>
      <p>Check the URL. The page may require a newer version of Trellis than this host runs.</p>
      <a href={at([])}>Go to the overview</a>
    </section>
  );
}
