/** The image registry. It has every image, and all of its tags move when a new build is published. */
import { digestOf } from './container-engine.ts';
import { current } from './kernel.ts';

/** Returns the digest that a reference has now, which is also the ID of its image. */
export function publishedDigest(reference: string, kernel = current().kernel): string {
  const build = '+'.repeat(kernel.imageBuilds);
  return /sha256:\w+$/.exec(reference)?.[0] ?? `sha256:${digestOf(reference + build)}`;
}

/** Returns what `curl --include` prints for a manifest or a list of tags. */
export function registryResponse(url: string): string {
  const [, host, name, tag] = /\/\/(.+)\/v2\/(.+)\/manifests\/(.+)/.exec(url) ?? [];
  if (tag === undefined) return 'HTTP/1.1 200 OK\r\n\r\n{"tags":[]}';
  const digest = publishedDigest(`${host}/${name}:${tag}`);
  return `HTTP/1.1 200 OK\r\nDocker-Content-Digest: ${digest}\r\n\r\n`;
}
