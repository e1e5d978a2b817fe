/** Adds the settings of projects to the view. They are stored under `/deployments`, which the core declares. */
import { projectSettingsLevel, readProjectSettings } from '../../crdt/file/project-settings.ts';
import { defineSchema } from '../../crdt/plugin-schema.ts';

export default defineSchema({
  settings: {
    level: projectSettingsLevel,
    privileges: {},
    read: (leaves) => {
      const projectSettings = readProjectSettings(leaves);
      return projectSettings.size === 0 ? {} : { projectSettings };
    },
  },
});
