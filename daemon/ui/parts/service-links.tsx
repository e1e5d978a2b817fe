/** A comma-separated list of links to services. */
import { at } from '../route.ts';

export function ServiceLinks({ names }: { readonly names: readonly string[] }) {
  return (
    <>
      {names.map((name, i) => (
        <span key={name}>
          {i > 0 && ', '}
          <a href={at(['services', name])}>{name}</a>
        </span>
      ))}
    </>
  );
}
