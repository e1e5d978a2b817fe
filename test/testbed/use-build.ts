/**
 * The setup file for end-to-end tests. It makes `trellis` on the testbed hosts run a build of the work tree. Set the
 * variable to an empty string to run from source instead.
 */
import { workTreeCommand } from './work-tree-build.ts';

process.env['TRELLIS_LOCAL_COMMAND'] ??= await workTreeCommand();
