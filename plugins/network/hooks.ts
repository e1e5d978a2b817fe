import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { allocatePorts } from './operations/public-ports.ts';
import { networkSettings } from './operations/settings.ts';
import { networkProblems, tunnelChecks, waitForTunnels } from './operations/status.ts';
import { distantVoters } from './distant-voters.ts';

const unfinished = {
  subject: 'network.encrypt',
  text: 'a switch of the encryption between hosts has not finished, so hosts accept plain text',
  todo: 'run `trellis env set network.encrypt on`, or `off`',
};

export default defineHooks({
  settings: networkSettings,
  adjustFile: (file, _, node) => allocatePorts(file, node),
  waitUntilReady: (context, _, timeoutMs) => waitForTunnels(context, timeoutMs),
  doctorChecks: tunnelChecks,
  checks: [
    { code: 'tunnel', find: networkProblems },
    { code: 'distant-voters', find: distantVoters },
    {
      code: 'encryption-switch',
      find: (node) =>
        ['on', 'off', undefined].includes(node.envView().encryption) ? [] : [unfinished],
    },
  ],
});
