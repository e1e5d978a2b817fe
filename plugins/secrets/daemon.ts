/** Stores secrets in the vault, and delivers them to the hosts that need them. */
import { join } from 'node:path';
import { hex } from '../../crdt/ids.ts';
import { systemCrypto } from '../../daemon/sdk/codes.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { readHostSeed } from '../../daemon/sdk/store.ts';
import { secretSource } from '../api.ts';
import { secretOperations } from './operations/secrets.ts';
import { vaultOperations } from './operations/vault.ts';
import { BootCopies } from './vault/boot-copies.ts';
import { Memory } from './vault/memory.ts';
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
  restoreAtBoot: ({ state, run }) => {
    const seed = readHostSeed(state);
    const memory = new Memory(run, hex(systemCrypto.keyPair(seed).publicKey));
    return new BootCopies(join(state, 'plugins', secretsTopic), seed, memory).restore();
  },
});
