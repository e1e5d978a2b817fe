import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { waitForHostFiles } from './service.ts';

export default defineHooks({
  waitUntilReady: (context, file, timeoutMs) =>
    waitForHostFiles(context, file.configFiles, timeoutMs),
});
