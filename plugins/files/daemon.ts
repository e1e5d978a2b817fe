import { definePlugin } from '../../daemon/process/plugin.ts';
import { filesPlugin } from './host/plugin.ts';
import { filesOperations } from './operations/files.ts';

export default definePlugin({
  operations: () => filesOperations,
  host: () => ({ plugin: filesPlugin() }),
});
