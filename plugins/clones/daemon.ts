/** Finds machines that were started from a copy of a member's disk, and keeps them out of the cluster. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { cloneOperations } from './operations.ts';
import { renewRandomPool } from './random-pool.ts';
import { startReporting } from './reporter.ts';
import { clonesTopic } from './sightings.ts';
import { Witness, witnessKey } from './witness.ts';
import { backgroundPlugin } from '../shared/background-plugin.ts';

export default definePlugin({
  operations: cloneOperations,
  onStart: ({ state }, log) => renewRandomPool(state, log),
  whileQuarantined: startReporting,
  host: (context) => {
    const witness = new Witness(context);
    return {
      services: { [witnessKey]: witness },
      background: witness,
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: backgroundPlugin(clonesTopic),
    };
  },
});
