/** Whether text looks like a Compose file: it has `services` or `include`, and no `apiVersion`. */
export function isComposeText(text: string): boolean {
  return (
    /^\s*\{?\s*["']?(services|include)["']?\s*:/m.test(text) &&
    !/^\s*\{?\s*["']?apiVersion["']?\s*:/im.test(text)
  );
}
