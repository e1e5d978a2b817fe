/** Set-up file of end-to-end tests: `trellis` on their hosts runs a build of the work tree. An empty value selects the sources. */
import { workTreeCommand } from './work-tree-build.ts';

process.env['TRELLIS_LOCAL_COMMAND'] ??= await workTreeCommand();
