/** The build of the current process. A machine without an installed release runs the source. */
import { dirname } from 'node:path';
import type { Build } from '../../../../daemon/base/running-build.ts';
import { version } from '../../../../daemon/base/version.ts';
import { current } from '../kernel.ts';

export function runningBuild(): Build {
  const { machine, execPath } = current();
  const home = dirname(execPath);
  const manifest = machine.files.find(`${home}/bundle.json`)?.data.toString();
  if (manifest === undefined)
    return { version, content: null, home, arch: 'x64', installedBy: 'source' };
  const build = JSON.parse(manifest) as Build;
  return {
    version: build.version,
    content: build.content,
    home,
    arch: 'x64',
    installedBy: 'bundle',
  };
}
