/** Stores secrets in the vault, and delivers them to the hosts that need them. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { secretSource } from '../api.ts';
import { secretOperations } from './operations/secrets.ts';
import { vaultOperations } from './operations/vault.ts';
import { SecretStore, secretStoreKey } from './vault/secret-store.ts';
import { secretsTopic } from './vault/status.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

export default definePlugin({
  operations: (tools) => [...secretOperations, ...vaultOperations(tools)],
  host: (context) => {
    const store = new SecretStore(context);
    return {
      startsBeforeDocker: true,
      services: { [secretSource]: store.source, [secretStoreKey]: store },
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: backgroundPlugin(secretsTopic, store),
    };
  },
});
