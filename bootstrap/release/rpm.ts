/** Builds the RPM package, with the same programs and systemd units as the Debian package. */
import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { archiveAt, type Archive, type Bundle } from './archive.ts';
import { addPrograms, buildSeconds, template } from './debian.ts';

/** Builds `<outDir>/trellis-<version>-1.<architecture>.rpm`. */
export async function buildRpmPackage(bundle: Bundle, outDir: string): Promise<Archive> {
  using work = mkdtempDisposableSync(path.join(os.tmpdir(), 'trellis-rpm-'));
  const values = {
    VERSION: bundle.version.replaceAll('-', '~'),
    UNITS: addPrograms(`${work.path}/tree`, bundle).join(' '),
    PREINST: template('debian/preinst.sh', {}),
  };
  writeFileSync(`${work.path}/trellis.spec`, template('trellis.spec', values));
  const arch = bundle.arch === 'x64' ? 'x86_64' : 'aarch64';
  const name = `trellis-${bundle.version}-1.${arch}.rpm`;
  const macros = [`-D_topdir ${work.path}`, `-D_rpmdir ${outDir}`, `-D_rpmfilename ${name}`];
  execFileSync('rpmbuild', ['-bb', '--quiet', `--target=${arch}`, ...macros, 'trellis.spec'], {
    cwd: work.path,
    env: { ...process.env, SOURCE_DATE_EPOCH: String(buildSeconds()) },
  });
  return await archiveAt(path.join(outDir, name));
}
