import type { Plugin } from '../api.ts';

/** Creates a plugin for work that does not depend on the host's desired state. */
export function backgroundPlugin(
  name: string,
  work: { start?(): unknown; onReconcile?(): void; stop?(): unknown; purge?(): unknown } = {},
): Plugin {
  return {
    name,
    async start() {
      await work.start?.();
      return {
        reconcile: () => {
          work.onReconcile?.();
          return Promise.resolve({ changes: [], failures: [] });
        },
        stop: async () => {
          await work.stop?.();
        },
        purge: async () => {
          await work.purge?.();
        },
      };
    },
  };
}
