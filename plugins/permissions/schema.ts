/** Adds the directories that operators may use, and the grants of projects, to the configuration. */
import { defineSchema } from '../../crdt/plugin-schema.ts';
import { allowedPathsPointer, readAllowedPaths } from '../../crdt/privileges/host-paths.ts';

declare module '../../crdt/plugin-schema.ts' {
  interface PluginSettings {
    /** The directories that every operator may use, besides those of projects. */
    readonly allowedPaths?: readonly string[];
  }
}

export default defineSchema({
  settings: {
    level: 8,
    privileges: {
      [allowedPathsPointer]: 'paths.allow opens directories to all operators',
      '/grants': 'lets a project use a domain, port, network, image, secret or service',
    },
    read: (leaves) => {
      const allowedPaths = readAllowedPaths(leaves.get(allowedPathsPointer));
      return allowedPaths.length === 0 ? {} : { allowedPaths };
    },
  },
});
