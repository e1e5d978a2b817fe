/** The command that prints the Grafana dashboard. */
import { section } from '../../daemon/commands/command.ts';

export default section('looking', {
  'metrics dashboard': {
    summary: 'Print a Grafana dashboard for the Prometheus metrics',
    about:
      'Import the JSON in Grafana. To connect Prometheus, run `trellis display add NAME --metrics`.',
    examples: ['trellis metrics dashboard'],
    handler: () => import('./cli/dashboard.ts'),
  },
});
