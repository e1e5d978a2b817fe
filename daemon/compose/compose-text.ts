/** Whether text looks like a Compose file: it has `services` or `include`, and no `apiVersion`. */
export function isComposeText(text: string): boolean {
  // In JSON, a key can follow others on the same line.
  const start = /^\s*\{/.test(text) ? '(?:^|[{,])' : String.raw`^\s*\{?`;
  const hasKey = (key: string, flags: string): boolean =>
    new RegExp(String.raw`${start}\s*["']?(${key})["']?\s*:`, flags).test(text);
  return hasKey('services|include', 'm') && !hasKey('apiVersion', 'im');
}

/** The names under which a directory's Compose file is found, in order of precedence. */
export const composeNames = [
  'compose.yaml',
  'compose.yml',
  'docker-compose.yml',
  'docker-compose.yaml',
];
